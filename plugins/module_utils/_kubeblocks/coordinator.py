# Private to this collection.
"""Define how a database gets a user in its coordinator, as the Patroni of a PostgreSQL does in etcd."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable

from .credentials import Credentials


class Coordinator(ABC):
    """Manage the users of a coordinator.

    The argument ``admin`` is the user who makes a change, or None if the coordinator has no authentication. All methods
    raise ModuleError if they fail.
    """

    @abstractmethod
    def has_user(self, user: Credentials) -> bool:
        """Return whether the coordinator has this user with its rights, so that ``add_user`` was completed."""

    @abstractmethod
    def add_user(self, admin: Credentials | None, user: Credentials, prefix: str) -> None:
        """Create a user in the coordinator that may read and write only the keys with this prefix."""

    @abstractmethod
    def set_password(self, admin: Credentials | None, user: Credentials) -> None:
        """Change the password of a user in one step, so that either the old or the new password always works."""

    @abstractmethod
    def delete_user(self, admin: Credentials | None, name: str, prefix: str) -> None:
        """Delete a user of the coordinator and the keys with this prefix. It is no error if they do not exist."""


OpenCoordinator = Callable[
    [str], "Coordinator | None"
]  # namespace/name → that coordinator, or None if it does not exist
