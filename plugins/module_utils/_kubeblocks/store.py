# Private to this collection.
"""A database in which another one elects its leader, as Patroni does in etcd."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping

from .credentials import Credentials


class Store(ABC):
    """The keys and users of a coordinator. ``admin``: None if it has no authentication. All raise ModuleError."""

    @abstractmethod
    def read(self, user: Credentials, key: str) -> str:
        """Empty if the key does not exist."""

    @abstractmethod
    def write(self, user: Credentials, values: Mapping[str, str], key: str, expected: str) -> None:
        """All values at once, and only if ``key`` has the expected value. Empty means that it does not exist."""

    @abstractmethod
    def has_user(self, user: Credentials) -> bool:
        """Whether ``add_user`` was completed."""

    @abstractmethod
    def add_user(self, admin: Credentials | None, user: Credentials, prefix: str) -> None:
        """It may read and write only the keys with this prefix."""

    @abstractmethod
    def delete_user(self, admin: Credentials | None, name: str, prefix: str) -> None:
        """And the keys with this prefix. It is no error if they do not exist."""


OpenStore = Callable[[str], "Store | None"]  # by namespace/name. None if it does not exist
