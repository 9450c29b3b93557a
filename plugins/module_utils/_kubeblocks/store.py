# Private to this collection.
"""A database in which another one elects its leader, as Patroni does in etcd."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable

from .credentials import Credentials


class Store(ABC):
    """The users of a coordinator. ``admin``: None if it has no authentication. All raise ModuleError."""

    @abstractmethod
    def has_user(self, user: Credentials) -> bool:
        """Whether ``add_user`` was completed."""

    @abstractmethod
    def add_user(self, admin: Credentials | None, user: Credentials, prefix: str) -> None:
        """It may read and write only the keys with this prefix."""

    @abstractmethod
    def set_password(self, admin: Credentials | None, user: Credentials) -> None:
        """At no moment does neither the old nor the new one work."""

    @abstractmethod
    def delete_user(self, admin: Credentials | None, name: str, prefix: str) -> None:
        """And the keys with this prefix. It is no error if they do not exist."""


OpenStore = Callable[[str], "Store | None"]  # by namespace/name. None if it does not exist
