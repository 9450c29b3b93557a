"""Test the structure of the admission policy and its binding.

tests/integration/test_admission_policy.py tests which requests are denied.
"""

import itertools
import json
import re
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.admission_policy import is_supported
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.admission_policy import (
    ALLOW_ANNOTATION,
    POLICY_NAME,
    make_policy,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import OWN_LABELS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import (
    PLACEMENT_ANNOTATION,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.former_members import (
    NAME_ACCEPTED_ANNOTATION,
)

API = "/apis/admissionregistration.k8s.io/v1"
POLICY, BINDING = make_policy(["k8s-2"], ["etcd/etcd"])
VALIDATIONS = POLICY["spec"]["validations"]
# Denied actions, in the words and the order of the messages.
DENIED_ACTIONS = [
    "delete",
    "create",
    "create",
    "create",
    "place",
    "change the placement of",
    "remove members from",
    "add members to",
    "change the instances of",
    "take members offline or online in",
    "change the definition of",
    "change the version of",
    "stop",
    "run this OpsRequest for",
]


def read_names(marked: list[str], affected: list[str]) -> tuple[Any, Any]:
    """Make a policy, and return the marked contexts and the affected Clusters that its variables list."""
    policy, _binding = make_policy(marked, affected, affected[::-1])
    expressions = {variable["name"]: variable["expression"] for variable in policy["spec"]["variables"]}
    assert expressions["former"] == expressions["affected"]
    return json.loads(expressions["marked"]), json.loads(expressions["affected"])


def test_policy_and_binding() -> None:
    assert object_path(POLICY) == f"{API}/validatingadmissionpolicies/{POLICY_NAME}"
    assert object_path(BINDING) == f"{API}/validatingadmissionpolicybindings/{POLICY_NAME}"
    assert BINDING["spec"] == {"policyName": POLICY_NAME, "validationActions": ["Deny"]}
    assert POLICY["spec"]["failurePolicy"] == "Fail"
    assert all(body["metadata"] == {"name": POLICY_NAME, "labels": OWN_LABELS} for body in (POLICY, BINDING))


def test_matched_resources() -> None:
    rules = POLICY["spec"]["matchConstraints"]["resourceRules"]
    matched = {
        rule["resources"][0]: (rule["apiGroups"], rule["apiVersions"], set(rule["operations"])) for rule in rules
    }
    assert matched == {
        "clusters": (["apps.kubeblocks.io"], ["v1"], {"CREATE", "UPDATE", "DELETE"}),
        "opsrequests": (["operations.kubeblocks.io"], ["v1alpha1"], {"CREATE"}),
    }
    assert all(len(rule["resources"]) == 1 for rule in rules)


# Name → marked contexts, affected Clusters, both lists in the policy.
NAMES: dict[str, tuple[list[str], list[str], tuple[list[str], list[str]]]] = {
    "one": (["k8s-2"], ["etcd/etcd"], (["k8s-2"], ["etcd/etcd"])),
    "no affected Cluster": (["k8s-2"], [], (["k8s-2"], [])),
    "unsorted": (["k8s-3", "k8s-2"], ["b/a", "a/b"], (["k8s-2", "k8s-3"], ["a/b", "b/a"])),
    "duplicates": (["k8s-2", "k8s-2"], ["a/b", "a/b"], (["k8s-2"], ["a/b"])),
    "empty names": (["", "k8s-2"], [""], (["k8s-2"], [])),
    "special characters": (['a"b\\', "c'd"], [], (['a"b\\', "c'd"], [])),
}


@pytest.mark.parametrize("name", NAMES)
def test_lists_of_names(name: str) -> None:
    marked, affected, expected = NAMES[name]
    assert read_names(marked, affected) == expected


def test_long_lists_consist_of_several_variables() -> None:
    """Check that a long list of names is split, because CEL accepts up to 100,000 characters in an expression."""
    names = sorted(f"{'n' * 63}/{number:063}" for number in range(1001))
    variables = make_policy(["k8s-2"], names)[0]["spec"]["variables"]
    assert max(len(variable["expression"]) for variable in variables) < 100_000
    by_name = {variable["name"]: variable["expression"] for variable in variables}
    assert [*by_name][:6] == ["marked", "affected_0", "affected_1", "affected_2", "affected", "former"]
    assert by_name["affected"] == "variables.affected_0 + variables.affected_1 + variables.affected_2"
    assert [name for number in range(3) for name in json.loads(by_name[f"affected_{number}"])] == names


def test_unicode_is_not_escaped() -> None:
    """Check that names are not escaped, because CEL does not support JSON's escapes of characters beyond 16 bits."""
    expression = make_policy(["büro-😀"], [])[0]["spec"]["variables"][0]["expression"]
    assert expression == '["büro-😀"]'


def find_variables(*expressions: str) -> set[str]:
    """Return the names of the policy's variables that these CEL expressions use."""
    return {name for expression in expressions for name in re.findall(r"\bvariables\.(\w+)", expression)}


def test_variables_are_defined_before_use() -> None:
    defined: set[str] = set()
    for variable in POLICY["spec"]["variables"]:
        assert find_variables(variable["expression"]) <= defined, variable
        defined.add(variable["name"])
    for validation in VALIDATIONS:
        assert find_variables(*validation.values()) <= defined, validation
    (condition,) = POLICY["spec"]["matchConditions"]
    assert "variables." not in condition["expression"]
    assert ALLOW_ANNOTATION in condition["expression"]


MESSAGE = re.compile(
    r'variables\.cannot \+ "([a-zA-Z ]+)" \+ variables\.while_marked \+ "([^"]+\. [A-Z][^"]+)" \+ variables\.or_allow'
)


@pytest.mark.parametrize(
    "index", range(len(DENIED_ACTIONS)), ids=[f"{index} {action}" for index, action in enumerate(DENIED_ACTIONS)]
)
def test_messages_have_action_reason_and_remedy(index: int) -> None:
    expression = VALIDATIONS[index]["messageExpression"].replace('" + "', "")
    match = MESSAGE.fullmatch(expression)
    assert match, expression
    assert match[1] == DENIED_ACTIONS[index]


def test_annotations_match_the_constants() -> None:
    # An apiVersion has the same form, but its name starts with v and a number.
    names = re.findall(r"[a-z0-9.]+\.[a-z]+/(?!v\d)[a-z0-9-]+", json.dumps(POLICY))
    assert {name for name in names if "app.kubernetes.io" not in name} == {
        ALLOW_ANNOTATION,
        NAME_ACCEPTED_ANNOTATION,
        PLACEMENT_ANNOTATION,
    }


def test_validations_differ_and_need_a_marked_context() -> None:
    assert len(VALIDATIONS) == len(DENIED_ACTIONS)
    expressions = [validation["expression"] for validation in VALIDATIONS]
    condition = re.compile(r"variables\.contexts\.size\(\) == 0 \|\| !(\(.*\)|variables\.\w+)")
    assert all(condition.fullmatch(expression) for expression in expressions)
    assert all(one != other for one, other in itertools.combinations(expressions, 2))
    assert 'in ["Backup"]' in expressions[-1]  # the integration tests try every type


class ApiServer:
    """Simulate an API server with these kinds in the API group of admission policies, or with None without it."""

    read_kinds = Client.read_kinds

    def __init__(self, names: list[str] | None) -> None:
        self.names = names

    def get(self, path: str) -> Any:
        """Return the resources of the API group, or None if the server does not have the group."""
        assert path == API
        return None if self.names is None else {"resources": [{"kind": name} for name in self.names]}


# Name → kinds in the API group, whether the admission policy is supported.
SERVERS: dict[str, tuple[list[str] | None, bool]] = {
    "no group": (None, False),
    "only webhooks": (["ValidatingWebhookConfiguration"], False),
    "no binding": (["ValidatingAdmissionPolicy"], False),
    "both": (["ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding", "x"], True),
}


@pytest.mark.parametrize("name", SERVERS)
def test_is_supported(name: str) -> None:
    names, expected = SERVERS[name]
    assert is_supported(ApiServer(names)) is expected  # type: ignore[arg-type]
