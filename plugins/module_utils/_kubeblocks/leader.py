# Private to this collection.
"""Move the leader of a database in the same way for both engines, and record if a person moves it from its home."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.objects import object_path
from .._module import Module
from .._spec.shared import DatabaseName
from .cluster_copies import save_copies
from .credentials import Credentials
from .rules.database import Database
from .rules.leader import MOVED_AWAY, Candidate, LeaderChoice, choose_leader, is_moved_away


@dataclass
class LeaderMove(ABC):
    """Decide whether the leader of a database must move, and move it. Each engine has a subclass."""

    clients: Mapping[str, Client]  # by context
    database: Database
    marked: Collection[str] = ()  # the contexts to which the leader must not move, although it may be there
    avoided: Collection[str] = ()  # the contexts in which the leader should not be
    requested: str = ""  # the Pod that should lead, if any
    credentials: Credentials | None = None

    def choose(self) -> LeaderChoice:
        """Read the state of all members, and decide whether the leader must move, and to which member.

        It must move if it is not the ``requested`` Pod, or without a request if it is in an ``avoided`` context.
        Nothing is moved. The result has the present ``leader``, and a ``target`` if the leader must move. If there is
        no leader or no move is possible, its ``problem`` says why. Raises ApiError if the database requires a user.
        """
        return choose_leader(self.read_candidates(), self.avoided, self.requested)

    def apply(self, choice: LeaderChoice) -> LeaderChoice:
        """Move the leader to the target of a choice, and return a choice with the leader after that.

        A choice without a target is returned as it is. Raises ApiError if the handover fails, unless the leader has
        ended up in an acceptable place all the same.
        """
        if not (choice.leader and choice.target):
            return choice
        try:
            return LeaderChoice(self.hand_over(choice.leader, choice.target))
        except ApiError:
            # Another election may have been faster, or the answer was lost.
            after = self.choose()
            if after.find_doubt():
                raise
            return after

    @abstractmethod
    def read_candidates(self) -> list[Candidate]:
        """Ask the members for their state, and return a candidate for each Pod of the database.

        The subclass of each engine implements this abstract method. A candidate in a marked context has a ``problem``,
        unless it leads. The candidates in marked contexts must come last, because the first leader in the list counts.
        """

    @abstractmethod
    def hand_over(self, leader: Candidate, target: Candidate) -> Candidate:
        """Make the leader hand over to the target, and return the new leader. Raises ApiError.

        The subclass of each engine implements this abstract method. The new leader is the target, or another member
        that is as good.
        """


def note_leader(module: Module, cluster: dict[str, Any], home: str, leader: str) -> bool:
    """Set or remove the annotation of a Cluster that says that its leader is away from its home on purpose.

    ``leader`` is the context in which the leader is to stay. The annotation is set if that differs from ``home``, and
    is removed if they are equal. Returns whether the annotation had to change. Except in check mode, this patches the
    Cluster, updates the metadata of ``cluster`` in place, and saves the copies of the Cluster in the data planes.
    Raises ApiError.
    """
    is_away = bool(home) and leader != home
    if is_away == is_moved_away(cluster, home):
        return False
    if not module.check_mode:
        patch = {"metadata": {"annotations": {MOVED_AWAY: home if is_away else None}}}
        cluster["metadata"] = module.client().patch(object_path(cluster), patch)["metadata"]
        save_copies(module, DatabaseName(namespace=cluster["metadata"]["namespace"], name=cluster["metadata"]["name"]))
    return True
