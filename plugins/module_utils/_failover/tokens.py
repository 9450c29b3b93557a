# Private to this collection.
"""Replace the operator's tokens that are overdue or revoked, before a failover or a failback restarts the operator.

The CronJob renews a token with that token itself. So it fails for good if a cluster was away until the token expired,
and the operator would not start again. ``site`` cannot help while another cluster is dead and not marked.
"""

from __future__ import annotations

from collections.abc import Mapping

from .._contexts import Contexts
from .._kube.errors import ModuleError, get_reason
from .._kube.parallel import query_all
from .._kubeblocks.operator_secret import create_operator_token, get_token_lifetimes, is_refused, write_tokens
from .._kubeblocks.rules.operator import token_key
from .._kubeblocks.rules.tokens import is_overdue
from .plan import FailoverPlan

_TEST_SECONDS, _CREATE_SECONDS = 6.0, 30.0  # for all clusters, which are asked at once
_SHORTEST_LIFETIME = 600  # seconds; API servers refuse to create shorter tokens


def create_new_tokens(plan: FailoverPlan) -> dict[str, str]:
    """Create and return a token for each available context in which the operator's token is overdue or refused.

    The tokens are keyed by context, and are not stored yet. A context is available if it responds, is the recorded
    cluster, and will not be marked after this run. A new token gets the lifetime of the old one, but only ten minutes
    in check mode, where it serves to test the operator's rights.

    Raises ModuleError if a token that no longer works cannot be replaced, because the operator would not start. That is
    only a warning for a token that still works, and for a returning context, which failback refuses by itself.
    """
    module = plan.module
    contexts = Contexts(plan.module.spec)
    lifetimes = get_token_lifetimes(plan.state.secret)
    available = [context for context in _list_available(plan) if context in lifetimes]
    invalid = {context for context in available if lifetimes[context]["left"] <= 0} | _find_refused(plan, available)
    due = [context for context in available if context in invalid or is_overdue(lifetimes[context])]

    def create(context: str) -> str:
        desired = 0 if module.check_mode else int(lifetimes[context]["lifetime"])
        seconds = max(desired, _SHORTEST_LIFETIME)
        return create_operator_token(
            module, plan.clients[context], contexts[context], plan.state.uids[context], seconds
        )

    tokens, problems = query_all(due, create, _CREATE_SECONDS)
    lines = {
        context: f"{context}: cannot renew the operator's token: {get_reason(problem).rstrip('.')}."
        for context, problem in problems.items()
    }
    if fatal := [line for context, line in lines.items() if context in invalid and context not in plan.to_unmark]:
        namespace = module.spec.operator_namespace
        account = module.spec.service_account
        raise ModuleError(
            f"{' '.join(fatal)} The old token is no longer valid, so the operator would not start again, and no mark "
            f"was changed. Create ServiceAccount {namespace}/{account} there if it is missing, or get the right to "
            "create its tokens. Then run again."
        )
    for line in lines.values():
        module.warn(f"{line} Run site afterwards.")
    return tokens


def _list_available(plan: FailoverPlan) -> list[str]:
    """Return the data planes that will not be marked after this run, respond, and are the recorded clusters."""
    state = plan.state
    responding = [name for name in Contexts(plan.module.spec).data if name in state.uids]
    recorded = [name for name in responding if state.uids[name] == state.record.get(name, {}).get("uid")]
    return [name for name in recorded if name not in plan.marked_after]


def _find_refused(plan: FailoverPlan, names: list[str]) -> set[str]:
    """Return those of these contexts whose API server says that the operator's token is not valid.

    A context is not asked if the operator uses another address, because a proxy may refuse all tokens but its own. Such
    a context is left out, and so is one that does not answer.
    """
    contexts = Contexts(plan.module.spec)

    def ask(context: str) -> bool:
        return is_refused(plan.clients[context], plan.state.secret[token_key(context)])

    answers, _problems = query_all([name for name in names if not contexts[name].server], ask, _TEST_SECONDS)
    return {context for context, answer in answers.items() if answer}


def store_new_tokens(plan: FailoverPlan, tokens: Mapping[str, str]) -> bool:
    """Write these tokens, by context, into the operator's Secret, and return whether there were any.

    A line is displayed for each token. Check mode writes nothing. Raises ApiError.
    """
    module = plan.module
    verb = "would renew" if module.check_mode else "renew"
    module.display(*(f"{context}: {verb} the operator's token, which is overdue or revoked" for context in tokens))
    if tokens and not module.check_mode:
        write_tokens(plan.control_plane, module.spec.operator_namespace, module.spec.secret, tokens)
    return bool(tokens)
