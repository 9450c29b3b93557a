# Private to this collection.
"""Delay the stop of an evicted member until the other members can do without it.

This program is the member's hook ``preStop``, and PostgreSQL goes on working until it ends: see turns.py. Its argument
is the number of seconds after which the member stops in any case.
"""

from __future__ import annotations

import sys
import time
from contextlib import suppress

from ..commands import await_replay
from ..patroni import patroni_api
from ..places import DISMISSED, LEAVING, PROCESSES, STOP, get_name, list_etcd_hosts, list_siblings
from . import turns
from .election import MEMBERS, State
from .keys import Etcd
from .peers import Peers, ask_others, ask_own_guard
from .turns import Step

_BUSY_SECONDS, _ROUND_SECONDS = 0.1, 1.0  # between two steps while it has announced itself, and otherwise
_PATRONI_SECONDS, _REPLAY_SECONDS, _ETCD_SECONDS = 5.0, 3.0, 2.0
# For how long a member may be of no use before it stops without a turn: the first time applies if it has never been of
# use during this hook, and the second if it has, as before a switchover.
_BRIEF_SECONDS, _PATIENT_SECONDS = 3.0, 60.0
_DISMISSAL_SECONDS = 60.0  # from the moment in which a playbook dismisses a member until it has deleted the Pod
_RETRY_SECONDS = 20.0  # after a switchover that has failed. Each attempt can interrupt the clients
_SWITCHOVER_SECONDS = 30
# For how long the drain that has evicted this member may still stop the etcd member in this cluster. One that answers
# later is on another node, or has its new Pod.
_ETCD_EVICTION_SECONDS = 30.0


def _log(text: str) -> None:
    """Write a line to the log of the container. Kubernetes discards the output of a hook."""
    with suppress(OSError), (PROCESSES / "1/fd/2").open("a") as log:
        log.write(f"{time.strftime('%F %T')} INFO: pre_stop: {text}\n")


def _is_dismissed(began: float) -> bool:
    """Check whether a playbook is stopping this member. ``began`` is when this hook began, since the epoch.

    That is so if a playbook holds the member stopped, or has dismissed it no earlier than a minute before ``began``.
    """
    with suppress(FileNotFoundError):
        if DISMISSED.stat().st_mtime > began - _DISMISSAL_SECONDS:
            return True
    return STOP.exists()


def _has_failed_probe() -> bool:
    """Wait up to five seconds for Patroni to pass its liveness probe, and return True if it does not.

    The kubelet also runs this hook before it restarts a container whose probe has failed.
    """
    end = time.monotonic() + _PATRONI_SECONDS
    while not patroni_api.is_alive():
        if time.monotonic() > end:
            return True
        time.sleep(_BUSY_SECONDS)
    return False


def _are_other_etcd_members_healthy() -> bool:
    """Check that all etcd members are healthy, apart from the one in this cluster."""
    others = [host for host, neighbour in list_etcd_hosts().items() if neighbour != get_name()]
    return all(patroni_api.answers(host, "/health", _ETCD_SECONDS) for host in others)


def _may_switch_over() -> bool:
    """Check that a switchover would succeed at once, because clients cannot write until it has ended.

    This member must have the leader key, Patroni must not be paused, and both replicas must stream and be out of the
    failsafe mode. This waits up to three seconds for them to replay the present WAL. Raises OSError and ValueError.
    """
    keys = Etcd(Peers()).read()
    if keys.is_paused or keys.holder != get_name():
        return False
    # A replica in that mode takes no free leader key, because it believes that the primary only cannot reach etcd.
    if any(patroni_api.is_in_failsafe_mode(name) for name in list_siblings(get_name()) if name != get_name()):
        return False
    # Patroni may choose a replica that receives the WAL and does not replay it. Clients would wait for that.
    return patroni_api.count_streaming() == MEMBERS - 1 and await_replay(_REPLAY_SECONDS)


def _hand_over() -> bool:
    """Ask Patroni for a switchover if one is possible, and return whether it was asked.

    This waits up to 30 seconds for Patroni's answer. The result is also True if the switchover has failed.
    """
    try:
        if not _may_switch_over():
            return False
    except (OSError, ValueError):
        return False
    _log("handing over before this member stops")
    with suppress(OSError):
        patroni_api.switch_over(get_name(), _SWITCHOVER_SECONDS)
    return True


class Departure:
    """Lead this member through the steps that turns.py prescribes, until it may stop.

    ``seconds`` is the time after which the member stops in any case.
    """

    def __init__(self, seconds: float) -> None:
        self._useless_after = time.monotonic() + _BRIEF_SECONDS
        self._next_switchover = time.monotonic()
        # Half of the time is left for a switchover, in case an etcd member in another cluster stays away.
        self._own_etcd_stays_after = time.monotonic() + min(_ETCD_EVICTION_SECONDS, seconds / 2)

    def take_step(self) -> str:
        """Ask all guards, take one step towards this member's stop, and return why the member may stop now.

        Returns "" if the member must wait. A step announces the stop, withdraws that announcement, or asks for a
        switchover. The member may stop if the others can do without it, or if it has been of no use for a while.
        """
        own = ask_own_guard()[0]
        others = ask_others()
        if own and turns.is_of_use(own, others):
            self._useless_after = time.monotonic() + _PATIENT_SECONDS
        elif time.monotonic() > self._useless_after:
            return "it does not serve"
        return self._follow_rules(own, others) if own else ""

    def _follow_rules(self, own: State, others: list[State]) -> str:
        """Take this member's next step towards its stop, and return the reason if it may stop now, or else "".

        As ``choose_step`` says, this creates or deletes the file that announces the stop, or lets a primary ask for a
        switchover, at most every 20 seconds. A primary that cannot ask now withdraws its announcement.
        """
        step = turns.choose_step(own, others)
        if step is Step.WITHDRAW:
            LEAVING.unlink(missing_ok=True)
        elif step is Step.ANNOUNCE:
            LEAVING.touch()
        elif step is Step.HAND_OVER:
            if time.monotonic() >= self._next_switchover and self._is_etcd_ready() and _hand_over():
                self._next_switchover = time.monotonic() + _RETRY_SECONDS
            else:
                LEAVING.unlink(missing_ok=True)
        return "the others can do without it" if step is Step.LEAVE else ""

    def _is_etcd_ready(self) -> bool:
        """Check that the etcd members in the other clusters are healthy, or that the time to wait for them is over.

        The drain may stop the etcd member in this cluster. If etcd loses its quorum by that after the switchover has
        stopped the primary, no replica is promoted until etcd works again.
        """
        return time.monotonic() > self._own_etcd_stays_after or _are_other_etcd_members_healthy()


def await_turn(seconds: float) -> str:
    """Wait up to ``seconds`` until this member may stop, and return the reason for the log.

    A primary first hands over to a replica. The member does not wait for its turn if a playbook stops it, if its
    Patroni does not work, or if it is of no use to the database.
    """
    began, end = time.time(), time.monotonic() + seconds
    if not _is_dismissed(began) and _has_failed_probe():
        return "its Patroni does not work"
    departure = Departure(seconds)
    while not _is_dismissed(began):
        if time.monotonic() >= end:
            return f"its turn has not come within {seconds:g} s"
        if reason := departure.take_step():
            return reason
        time.sleep(_BUSY_SECONDS if LEAVING.exists() else _ROUND_SECONDS)
    return "a playbook has asked for that"


def main() -> None:
    """Wait for this member's turn to stop, and then announce to the other members that it is leaving."""
    _log("this member is asked to stop, and waits until the others can do without it")
    reason = await_turn(float(sys.argv[1]))
    LEAVING.touch()  # it may still serve for a moment, and nobody must count on that
    _log(f"this member stops, because {reason}")


if __name__ == "__main__":
    main()
