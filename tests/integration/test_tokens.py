"""Test that the renewal of the operator's tokens shows none of them, and gives no other access."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.credentials import is_allowed
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.permissions import (
    EXCESSIVE_PERMISSIONS,
    get_renewal_permission,
)
from helpers.kubeblocks import make_client
from helpers.tokens import (
    DATA_PLANES,
    NAME,
    RENEWED,
    is_accepted,
    read_secret,
    run_cron_job,
    update_secret,
)
from lab.settings import Lab


def test_tokens_are_renewed_at_half_of_their_lifetime(token_lab: Lab, token_files: Path) -> None:
    before = read_secret(token_lab)
    assert run_cron_job(token_lab, token_files, minutes=15) == (0, "")
    assert read_secret(token_lab) == before
    code, output = run_cron_job(token_lab, token_files)
    assert code == 0
    assert output.startswith("".join(map(RENEWED.format, DATA_PLANES)))
    after = read_secret(token_lab)
    assert after["kubeconfig"] == before["kubeconfig"]
    for context in DATA_PLANES:
        assert after[f"token-{context}"] != before[f"token-{context}"]
        assert is_accepted(make_client(token_lab, context), after[f"token-{context}"])
    assert update_secret(token_lab)["changed"] is False


@contextmanager
def endless_answers() -> Iterator[str]:
    """Simulate a hostile API server that returns a token of 20 MB, and yield its URL.

    A real API server never gives such a response.
    """

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            kind = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest"}
            body = json.dumps({**kind, "status": {"token": 20_000_000 * "x"}}).encode()
            self.send_response(201)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            with suppress(OSError):
                self.wfile.write(body)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_one_cluster_does_not_stop_the_renewal_of_others(token_lab: Lab, token_files: Path) -> None:
    kubeconfig = json.loads(read_secret(token_lab)["kubeconfig"])
    with endless_answers() as server:
        kubeconfig["clusters"][0]["cluster"] = {"server": server}
        (token_files / "kubeconfig").write_text(json.dumps(kubeconfig))
        code, output = run_cron_job(token_lab, token_files)
    assert code == 1
    assert "k8s-1: cannot replace the operator's token" in output
    assert all(RENEWED.format(context) in output for context in DATA_PLANES[1:]), output


def test_removed_context_has_no_token(token_lab: Lab, token_files: Path) -> None:
    """Check that the token of a removed context is deleted, even if the CronJob has written the Secret last."""
    run_cron_job(token_lab, token_files)
    assert update_secret(token_lab, data_planes=2)["changed"]
    assert set(read_secret(token_lab)) == {"kubeconfig", "token-k8s-1", "token-k8s-2"}
    assert update_secret(token_lab, data_planes=2)["changed"] is False


def test_operator_may_only_renew_its_own_token(token_lab: Lab, token_files: Path) -> None:
    operator = make_client(token_lab, "k8s-1").with_token(read_secret(token_lab)["token-k8s-1"])
    assert is_allowed(operator, get_renewal_permission(NAME, NAME))
    assert not is_allowed(operator, get_renewal_permission(NAME, "default"))
    assert not is_allowed(operator, get_renewal_permission("default", NAME))
    assert [str(permission) for permission in EXCESSIVE_PERMISSIONS if is_allowed(operator, permission)] == []
