# Private to this collection.
"""Define how a database gets a user in its coordinator, as the Patroni of a PostgreSQL does in etcd."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable

from .credentials import Credentials


class Coordinator(ABC):
    """Define the abstract methods that manage the users of a coordinator, which a subclass implements for etcd.

    The argument ``admin`` is the user who makes a change, or None if the coordinator has no authentication. All methods
    raise ModuleError if they fail.
    """

    @abstractmethod
    def has_user(self, user: Credentials) -> bool:
        """Return whether the coordinator has this user with its rights, so that ``add_user`` was completed.

        A subclass implements this abstract method. The result is also False if the password is refused.
        """

    @abstractmethod
    def add_user(self, admin: Credentials | None, user: Credentials, prefix: str) -> None:
        """Create a user in the coordinator that may read and write only the keys with this prefix.

        A subclass implements this abstract method. ``admin`` makes the change, and is None without authentication. An
        existing user of that name is replaced.
        """

    @abstractmethod
    def set_password(self, admin: Credentials | None, user: Credentials) -> None:
        """Change the password of a user in one step, so that either the old or the new password always works.

        A subclass implements this abstract method. ``user`` has the new password. ``admin`` makes the change, and is
        None without authentication.
        """

    @abstractmethod
    def delete_user(self, admin: Credentials | None, name: str, prefix: str) -> None:
        """Delete a user of the coordinator and the keys with this prefix. It is no error if they do not exist.

        A subclass implements this abstract method. ``admin`` makes the change, and is None without authentication.
        """


OpenCoordinator = Callable[
    [str], "Coordinator | None"
]  # namespace/name → that coordinator, or None if it does not exist
