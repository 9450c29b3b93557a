# Private to this collection.
"""Moves the leader of a database, in the same way for all engines."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from .._kube.client import Client
from .._kube.errors import ApiError
from .credentials import Credentials
from .rules.database import Database
from .rules.leader import Candidate, LeaderChoice, choose_leader


@dataclass
class LeaderMove(ABC):
    """A leader that may have to move. ``marked``: contexts to which it must not move, although it may be there.
    ``avoided``: contexts in which it should not be. ``requested``: the Pod that should lead. ``clients``: by
    context."""

    clients: Mapping[str, Client]
    database: Database
    marked: Collection[str] = ()
    avoided: Collection[str] = ()
    requested: str = ""
    credentials: Credentials | None = None

    def choose(self) -> LeaderChoice:
        """Read the state of all members, and decide. Raises ApiError if the database requires a user."""
        return choose_leader(self.read_candidates(), self.avoided, self.requested)

    def apply(self, choice: LeaderChoice) -> LeaderChoice:
        """Move the leader if the choice has a target. Returns the choice after that. Raises ApiError."""
        if not (choice.leader and choice.target):
            return choice
        try:
            return LeaderChoice(self.hand_over(choice.leader, choice.target))
        except ApiError:
            # Another election may have been faster, or the answer was lost.
            after = self.choose()
            if after.target or after.problem:
                raise
            return after

    @abstractmethod
    def read_candidates(self) -> list[Candidate]:
        """One for each Pod of the database. One in a marked context has a ``problem``, unless it leads. These come
        last, because the first leader counts."""

    @abstractmethod
    def hand_over(self, leader: Candidate, target: Candidate) -> Candidate:
        """Returns the new leader: the target, or one that is as good. Raises ApiError."""
