"""Test the text of a finding, and how long errors are shortened for tables."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import remember_secrets, shorten


def test_text_of_a_finding() -> None:
    finding = Finding(
        "token.expires", "k8s-1", "a token expires today", "then the operator stops", "Renew it", severity=Severity.WARN
    )
    assert str(finding) == "k8s-1: a token expires today. Then the operator stops. Renew it. [token.expires]"
    question = Finding("token.expires", "k8s-1", "is this intended?", "it expires", "Renew it", severity=Severity.WARN)
    assert str(question) == "k8s-1: is this intended? It expires. Renew it. [token.expires]"


def test_long_errors_for_tables() -> None:
    assert shorten("no response") == "no response"
    assert len(shorten("x" * 500)) == 60
    remember_secrets([10 * "long-token"])
    assert shorten(f"bad {10 * 'long-token'}") == "bad *** hidden ***"
