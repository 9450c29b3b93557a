# Private to this collection.
"""Manage the users and keys that other databases have in an etcd that is their coordinator."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kubeblocks.coordinator import Coordinator
from .._kubeblocks.credentials import Credentials
from .._kubeblocks.rules.database import Database
from .member_pods import find_member_pods
from .rules.etcdctl import find_reason, parse_output, suggest_cure

_SECONDS = 40.0
_FUNCTIONS = r"""
# tolerate TEXT WORD...: an error with this text means that an earlier run has done it.
tolerate() {
  local output
  output=$(ask_etcd 5 "${@:2}" 2>&1) || [[ $output == *"$1"* ]] || { echo "$output"; return 1; }
}
"""


@dataclass(frozen=True)
class EtcdCoordinator(Coordinator):
    """Add, change and delete the users of a coordinator, with etcdctl in the Pod of any member that works.

    ``admin`` is None if etcd has no authentication. All methods raise ModuleError if they succeed in no member.
    """

    clients: Mapping[str, Client]
    database: Database
    marked: Collection[str]  # members in these contexts are not used: they may have formed an etcd of their own

    def has_user(self, user: Credentials) -> bool:
        """Check whether a user exists and has the role of the same name, which is the last step of ``add_user``.

        It asks as that user, so a password that etcd refuses also gives False.
        """
        is_unknown = '[[ $output == *"not found"* || $output == *"authentication failed"* ]]'
        command = (
            f'output=$(ask_etcd 5 user get "$ETCDCTL_USER" 2>&1); code=$?; echo "$output"; {is_unknown} || exit $code'
        )
        lines = self._run(user, f"read user {user.name}", command).splitlines()  # etcdctl's log lines are among them
        return any(user.name in (parse_output(line) or {}).get("roles", []) for line in lines)

    def add_user(self, admin: Credentials | None, user: Credentials, prefix: str) -> None:
        """Create a user and a role of the same name that may read and write the keys with this prefix.

        ``admin`` is the user as whom etcdctl runs, or None if etcd has no authentication. An existing user with the
        name of ``user`` is deleted first. Raises ModuleError if it succeeds in no member.
        """
        name = shlex.quote(user.name)
        commands = [
            "read -r password",
            f"tolerate 'already exists' role add {name}",
            f"ask_etcd 5 role grant-permission {name} --prefix readwrite {shlex.quote(prefix)}",
            f"tolerate 'not found' user delete {name}",
            f'echo "$password" | ask_etcd 5 user add {name} --interactive=false',
            f"ask_etcd 5 user grant-role {name} {name}",
        ]
        self._run(admin, f"add user {user.name}", " && ".join(commands), f"{user.password}\n")

    def set_password(self, admin: Credentials | None, user: Credentials) -> None:
        """Give an existing user of etcd the password in ``user``, in one step.

        ``admin`` is the user as whom etcdctl runs, or None if etcd has no authentication. Raises ModuleError if it
        succeeds in no member.
        """
        name = shlex.quote(user.name)
        command = f'read -r password && echo "$password" | ask_etcd 5 user passwd {name} --interactive=false'
        self._run(admin, f"change the password of user {user.name}", command, f"{user.password}\n")

    def delete_user(self, admin: Credentials | None, name: str, prefix: str) -> None:
        """Delete a user, the role of the same name, and all keys with this prefix, as far as they exist.

        ``admin`` is the user as whom etcdctl runs, or None if etcd has no authentication. Raises ModuleError if it
        succeeds in no member.
        """
        commands = [f"tolerate 'not found' {kind} delete {shlex.quote(name)}" for kind in ("user", "role")]
        self._run(admin, f"delete {prefix}", " && ".join([*commands, f"ask_etcd 5 del --prefix {shlex.quote(prefix)}"]))

    def _run(self, user: Credentials | None, purpose: str, command: str, stdin: str = "") -> str:
        """Try a Bash command in one member's Pod after the other until it succeeds, and return that output.

        ``command`` can call the functions ``ask_etcd`` and ``tolerate``, which run etcdctl as the etcd user ``user``.
        Members in marked clusters are skipped. ``purpose``, such as "add user x", names the command in the ModuleError
        that is raised if it succeeds in no member.
        """
        found = find_member_pods(self.clients, self.database, self.marked, user)
        reasons = dict(found.problems)
        for name, pod in found.reachable.items():
            try:
                ((code, output),) = pod.run_commands("etcdctl", _FUNCTIONS + command, timeout=_SECONDS, stdin=stdin)
            except ApiError as problem:
                code = 1
                output = problem.reason
            if not code:
                return output
            reasons[name] = find_reason(output)
        text = "; ".join(f"{name}: {reason}" for name, reason in reasons.items())
        raise ModuleError(f"{self.database.key}: cannot {purpose}: {text}. {suggest_cure(text) or 'Run status.'}")
