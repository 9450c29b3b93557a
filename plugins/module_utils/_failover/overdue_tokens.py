# Private to this collection.
"""Replace the operator's tokens that the CronJob has missed, before a failover or a failback restarts the operator.

The CronJob renews a token with that token itself. So it fails for good if a cluster was away until the token expired,
and the operator would not start again. ``site`` cannot help while another cluster is dead and not marked.
"""

from __future__ import annotations

from collections.abc import Mapping

from .._contexts import Contexts
from .._kube.errors import get_reason
from .._kube.parallel import query_all
from .._kubeblocks.operator_secret import create_operator_token, write_tokens
from .._kubeblocks.rules.tokens import is_overdue
from .._kubeblocks.tokens import get_token_lifetimes
from .plan import FailoverPlan

_DEADLINE = 30.0  # seconds for all clusters, which are asked at once
_SHORTEST_LIFETIME = 600  # seconds; API servers refuse to create shorter tokens


def create_new_tokens(plan: FailoverPlan) -> dict[str, str]:
    """Return a new token for each context that has an overdue one, responds, and will not be marked after this run.

    Kubernetes does not store a token, so this changes nothing. A new token gets the lifetime of the old one. In check
    mode, it only serves to test the operator's rights, and lasts ten minutes. A failure in a cluster is a warning.
    """
    module, state = plan.module, plan.state
    contexts = Contexts(module.params)
    lifetimes = get_token_lifetimes(state.secret)
    available = [name for name in contexts.data if name in state.uids and name not in plan.marked_after]
    overdue = [name for name in available if name in state.record and name in lifetimes and is_overdue(lifetimes[name])]

    def create(context: str) -> str:
        desired = 0 if module.check_mode else int(lifetimes[context]["lifetime"])
        seconds = max(desired, _SHORTEST_LIFETIME)
        uid = state.record[context]["uid"]
        return create_operator_token(module, plan.clients[context], contexts[context], uid, seconds)

    tokens, problems = query_all(overdue, create, _DEADLINE)
    for context, problem in problems.items():
        module.warn(
            f"{context}: cannot renew the operator's token: {get_reason(problem).rstrip('.')}. The operator does not "
            "start with a token that has expired. Remove the cause, and run again."
        )
    return tokens


def store_new_tokens(plan: FailoverPlan, tokens: Mapping[str, str]) -> bool:
    """Write these tokens, by context, into the operator's Secret, and return whether there were any.

    Check mode writes nothing. Raises ApiError.
    """
    module = plan.module
    verb = "would renew" if module.check_mode else "renew"
    module.display(*(f"{context}: {verb} the operator's token, which the CronJob has missed" for context in tokens))
    if tokens and not module.check_mode:
        write_tokens(plan.control_plane, module.params["operator_namespace"], module.params["secret"], tokens)
    return bool(tokens)
