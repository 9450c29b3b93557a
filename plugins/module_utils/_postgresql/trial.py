# Private to this collection.
"""Run the trial, in which the image and PostgreSQL itself check a setup before any member gets it."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from .._findings.finding import Finding
from .._guard import places
from .._guard.trial import Request
from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.probe_pod import PROBE_CONTAINER, ProbeError, ProbePod, running_pod
from .._kubeblocks.authority import create_authority
from .._kubeblocks.rules.database import Database
from .._module import Module
from .rules.checks import check_trial, parse_trial
from .rules.objects import POD_SECURITY
from .rules.parameters import get_memory
from .rules.programs import make_checks
from .rules.settings import ACCESS, FIXED_PARAMETERS, get_programs
from .rules.setup import Setup

_SECONDS = 180.0


def make_probe_settings(setup: Setup) -> dict[str, Any]:
    """Return the settings for a temporary Pod, which is scheduled like the members and runs as their user.

    These are the Pod settings of the setup, such as its tolerations, together with a ``securityContext``.
    """
    return {**setup.pod_settings, "securityContext": POD_SECURITY}


def try_in_new_pod(module: Module, client: Client, database: Database, setup: Setup) -> tuple[Setup, list[Finding]]:
    """Run the trial of a setup in a temporary Pod, and return the setup with the result, and the findings.

    The trial starts an empty PostgreSQL with the image and the parameters. The returned setup has new ``tried``,
    ``patroni`` and ``values``. Refusals are returned, and not raised. Raises ApiError, and ModuleError if the Pod does
    not start.
    """
    seconds = module.spec.wait_timeout + 2 * _SECONDS
    # An empty server only touches a small part of its buffers.
    memory = f"{256 + get_memory(setup.resources) // 2**24}Mi"
    command = ["sleep", f"{seconds:g}"]
    folders = {str(places.TLS): {"name": "tls", "emptyDir": {}}}
    probe = ProbePod(database.namespace, setup.image, command, {}, make_probe_settings(setup), memory, folders)
    try:
        with running_pod(client, probe, seconds, module.spec.wait_timeout) as pod:
            return try_in_container(client, (database.namespace, pod, PROBE_CONTAINER), setup)
    except ProbeError as problem:
        raise ModuleError(
            f"{client.context}: cannot start a Pod with {setup.image}: {problem}. Check postgresql_image. Nothing was "
            "written."
        ) from problem


def try_in_container(client: Client, container: tuple[str, str, str], setup: Setup) -> tuple[Setup, list[Finding]]:
    """Run the trial of a setup in a running container, and return the setup with the result, and the findings.

    ``container`` is the namespace, the Pod and the name of the container, whose image is what gets tried. The returned
    setup has new ``tried``, ``patroni`` and ``values``. Raises ApiError.
    """
    trial_command, patches_command = make_checks()
    trial = parse_trial(_run(client, container, trial_command, f"{json.dumps(_make_request(setup)._asdict())}\n"))
    findings = check_trial(setup.image, trial, _run(client, container, patches_command))
    values = {name: value for name, value in trial.values.items() if name in setup.all_parameters}
    return replace(setup, tried=setup.trial_id, patroni=trial.patroni, values=values), findings


def _make_request(setup: Setup) -> Request:
    """Return the input of the trial, with a certificate that is like a member's, but whose CA nothing trusts."""
    files = create_authority().make_files(["trial"], has_clients=False)
    return Request(
        programs=get_programs(setup.version),
        parameters=setup.all_parameters,
        fixed=FIXED_PARAMETERS,
        access=ACCESS,
        files={str(path): files[path.name] for path in (places.CA, places.CERTIFICATE, places.KEY)},
        extensions=setup.extensions,
        locales=setup.locales,
    )


def _run(client: Client, container: tuple[str, str, str], command: Sequence[str], stdin: str = "") -> str:
    """Run a command of the trial in a container, and return its output.

    If the image lacks the program, that is a result of the trial, and is returned as the output instead of raised.
    """
    try:
        return client.execute(*container, command, _SECONDS, stdin)[1]
    except ApiError as problem:
        if "executable file" not in problem.reason:
            raise
        return f"{command[0]} is not found"
