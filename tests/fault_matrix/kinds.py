"""Define the faults of the matrix, their expected verdicts, and how many rows each fault needs.

The functions are pure.
"""

from collections.abc import Mapping
from dataclasses import dataclass

VICTIM, SECOND_VICTIM = "k8s-3", "k8s-4"
INTACT = "k8s-1"  # this context never has a fault
OBSERVER = "observer"
ALIVE, API_DOWN, DATA_DOWN, DEAD, ISOLATED = "ALIVE", "API_DOWN", "DATA_DOWN", "DEAD", "OBSERVER_ISOLATED"
SHORT, DEFAULT = 10.0, 60.0  # values of failover_window, in seconds
ROWS_BY_WINDOW = {SHORT: 5, DEFAULT: 2}
ROWS_BY_OUTAGE, POSTGRESQL_ROWS = 30, 2


@dataclass(frozen=True)
class Kind:
    """Describe one kind of fault in the matrix: how the lab is broken, and what is done and expected then."""

    name: str
    description: str
    verdict: str  # the expected verdict on the broken contexts
    # For each fault of the lab: its context, its kind (``how``) and its direction.
    faults: tuple[tuple[str, str, str], ...] = ((VICTIM, "partition", ""),)
    procedure: str = "fail_over"  # the function in the module ``procedures`` that runs during the fault
    steps: int = 1  # how many kinds share the required rows, because each of them is one step of the same fault

    @property
    def is_dead(self) -> bool:
        """Return whether the broken clusters are expected to get the verdict ``DEAD``."""
        return self.verdict == DEAD

    @property
    def contexts(self) -> list[str]:
        """Return the contexts that this fault breaks, which are none if it only disconnects the Ansible host."""
        return [context for context, _, _ in self.faults if context != OBSERVER]


# Step of marking → what can be observed when the run is killed.
STEPS = {
    "record": "the mark is recorded",
    "stand-ins": "the admission policy and the stand-ins exist",
    "configured": "both Deployments have the mark",
    "leads": "an operator with the mark leads",
    "marked": "the record says that the context is marked",
}
KINDS = (
    Kind("api", "its API server does not respond", API_DOWN, ((VICTIM, "api", ""),)),
    Kind("data", "its members do not respond", DATA_DOWN, ((VICTIM, "data", ""),)),
    Kind("partition", "neither responds", DEAD),
    Kind("asymmetric in", "only packets to it pass", DEAD, ((VICTIM, "asymmetric", "in"),)),
    Kind("asymmetric out", "only packets from it pass", DEAD, ((VICTIM, "asymmetric", "out"),)),
    Kind("slow", "each packet is delayed by 75 ms ± 50 ms", ALIVE, ((VICTIM, "slow", ""),)),
    Kind("frozen", "all its processes are stopped", DEAD, ((VICTIM, "freeze", ""),)),
    Kind("observer", "the Ansible host is disconnected from all clusters", ISOLATED, ((OBSERVER, OBSERVER, ""),)),
    Kind(
        "two dead", "two contexts are partitioned", DEAD, ((VICTIM, "partition", ""), (SECOND_VICTIM, "partition", ""))
    ),
    Kind(
        "operator restarted",
        "its Pods are deleted while a dead context is not marked",
        DEAD,
        procedure="restart_operator",
    ),
    Kind("sources gone", "chart, registry, probe image and DNS are unavailable", DEAD, procedure="remove_sources"),
    Kind(
        "image gone",
        "chart and probe image are unavailable, and the operator's node has lost the tools image",
        DEAD,
        procedure="remove_image",
    ),
    Kind("rebuilt", "another cluster returns under the same name", DEAD, procedure="rebuild"),
    Kind("wiped", "it returns with empty disks", DEAD, procedure="wipe"),
    *(
        Kind(
            f"killed: {step}",
            f"the run is killed when {description}",
            DEAD,
            procedure="kill_failover",
            steps=len(STEPS),
        )
        for step, description in STEPS.items()
    ),
)
BY_NAME = {kind.name: kind for kind in KINDS}
# The rows of PostgreSQL cover each fault that the lab has. They expect no verdict: the table shows which one was given.
POSTGRESQL_KINDS = (
    *KINDS[: KINDS.index(BY_NAME[OBSERVER]) + 1],
    Kind("wiped", "its disks are emptied", "", ((VICTIM, "wipe", ""),)),
    Kind("full", "its disks are full", "", ((VICTIM, "full", ""),)),
    Kind("rebuilt", "an empty cluster takes its place", "", ((VICTIM, "rebuild", ""),)),
)
# Fault → verdicts that are false during it, on any context.
FALSE_VERDICTS = {"api": (DEAD,), OBSERVER: (DEAD, DATA_DOWN)}


def get_required_rows(window: float, rows: int) -> Mapping[tuple[str, float], int]:
    """Return how many rows each fault of etcd needs with this window, by pairs of fault name and window.

    Each fault needs ``rows`` rows. The kinds that are steps of one fault share this number, rounded up.
    """
    return {(kind.name, window): -(-rows // kind.steps) for kind in KINDS}
