"""Test when the sampling of clusters ends, and that windows shorter than the minimum are refused.

Sampling ends after a window in which all verdicts were stable, and after two windows at the latest.
"""

from types import SimpleNamespace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health import observe
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.control_plane_probe import (
    ControlPlaneProbe,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.observe import is_complete
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import Health, Verdict
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import Databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec, HealthSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules import context_health_info, context_mark
from helpers.specs import to_spec


def make_verdict(verdict: str, seconds: float, samples: int = 5) -> Verdict:
    """Return a verdict that has been the same for this many seconds and samples."""
    return Verdict(Health(verdict), "", seconds, samples)


@pytest.mark.parametrize(
    ("verdicts", "samples", "seconds", "expected"),
    [
        ([make_verdict(Health.ALIVE, 60), make_verdict(Health.DEAD, 60)], 5, 60, True),
        ([make_verdict(Health.ALIVE, 59), make_verdict(Health.DEAD, 59)], 5, 59, False),
        ([make_verdict(Health.ALIVE, 60, 4), make_verdict(Health.DEAD, 60, 4)], 4, 60, False),
        # A cluster failed during the window, so its last verdict is too recent or has too few samples.
        ([make_verdict(Health.ALIVE, 60, 6), make_verdict(Health.UNKNOWN, 45)], 6, 60, False),
        ([make_verdict(Health.ALIVE, 60), make_verdict(Health.UNKNOWN, 60, 4)], 5, 75, False),
        ([make_verdict(Health.ALIVE, 75, 6), make_verdict(Health.DEAD, 60)], 6, 75, True),
        # A cluster failed in the last sample of the first window, so a second window is needed.
        ([make_verdict(Health.ALIVE, 120, 9), make_verdict(Health.UNKNOWN, 45, 4)], 9, 120, False),
        ([make_verdict(Health.ALIVE, 135, 10), make_verdict(Health.DEAD, 60)], 10, 135, True),
        # The vantages disagreed during the whole window, and more samples would not help.
        ([make_verdict(Health.ALIVE, 60), make_verdict(Health.UNKNOWN, 60)], 5, 60, True),
        # The verdict on a cluster changes all the time.
        ([make_verdict(Health.ALIVE, 119, 10), make_verdict(Health.UNKNOWN, 15, 2)], 10, 119, False),
        ([make_verdict(Health.ALIVE, 135, 10), make_verdict(Health.UNKNOWN, 15, 2)], 10, 135, True),
        ([], 5, 60, True),
        ([], 4, 60, False),
    ],
)
def test_end_of_sampling(verdicts: list[Verdict], samples: int, seconds: float, expected: bool) -> None:
    assert is_complete(verdicts, samples, seconds, 60.0, 5) is expected


def test_single_sample() -> None:
    assert is_complete([make_verdict(Health.UNKNOWN, 0, 1)], 1, 0.0, 0.0, 1)


MARK = {"names": ["k8s-2"], "accept": [], "simulate": False}
# Name → module, and its options besides the window.
MODULES: dict[str, tuple[Any, dict[str, Any]]] = {
    "context_health_info": (context_health_info, {}),
    "mark": (context_mark, {**MARK, "state": "marked"}),
    "simulate": (context_mark, {**MARK, "state": "marked", "simulate": True}),
    "unmark": (context_mark, {**MARK, "state": "unmarked"}),
}


@pytest.mark.parametrize("name", MODULES)
def test_too_short_window_is_refused(name: str) -> None:
    """Check that each module refuses a window that is too short, before any cluster is contacted."""
    module, options = MODULES[name]
    with pytest.raises(ModuleError) as refused:
        module.run(Module(to_spec(FailoverSpec, {"window": 0.0, "samples": 0, **options})))
    assert str(refused.value) == (
        "cannot check whether clusters are dead: 0 s is less than 10 s and 0 samples are less than 3. A short "
        "disturbance of the network would look like a dead cluster. Increase window (failover_window) and samples "
        "(failover_samples)."
    )


@pytest.mark.parametrize(
    ("answers", "taken"),
    [
        ("+++++", 5),
        ("?????", 5),
        ("+????", 5),
        ("++++?+", 6),
        ("++++-?+", 7),
        ("++++????", 8),
    ],
)
def test_one_late_answer_is_not_the_last_word(answers: str, taken: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check how many samples are taken of a member that works (+), has no quorum (-) or does not answer (?)."""
    views = {"+": {"one-0": {"reads": True}}, "-": {"one-0": {"reads": False}}, "?": {}}
    samples = ({"members": {"db/one": views[each]}, "databases": None} for each in answers)
    sampler: Any = SimpleNamespace(contexts=None, sample=lambda *_arguments: next(samples))
    monkeypatch.setattr(observe, "_get_verdicts", lambda *_arguments: {})
    module = Module(to_spec(HealthSpec, {"window": 0, "samples": 5}))
    assert len(observe._take_samples(module, sampler, Databases([]), ControlPlaneProbe("none"))[0]) == taken
