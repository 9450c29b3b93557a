# Private to this collection.
"""Render the configuration files for clients of a database, unless those files would lead nowhere."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from .._kube.errors import ModuleError
from .._kubeblocks.engine import Engine
from .._kubeblocks.rules.engine import RenderSettings
from .rules import addresses as rules


def render_formats(
    engine: Engine,
    params: Mapping[str, Any],
    endpoints: Sequence[Mapping[str, Any]],
    result: Mapping[str, Any],
    unanswered: Sequence[str] = (),
) -> dict[str, str]:
    """Return the configuration for clients in each format of the option ``render``, as text by format.

    No file is written. ``unanswered`` names the contexts that did not respond and are not marked. Raises ModuleError,
    with ``result`` attached, if an option is invalid, if the configuration would lead nowhere, or if addresses are
    unknown. Clients then keep the files that they have.
    """
    if not params["render"]:
        return {}
    problem = _find_render_problem(params, endpoints, unanswered)
    if unknown := [kind for kind in params["render"] if kind not in engine.formats]:
        problem = f"{engine.name} has no format {', '.join(unknown)}. Remove it from endpoints_render."
    if problem:
        raise ModuleError(
            f"cannot render the endpoints of {params['namespace']}/{params['name']}: {problem} Files that were "
            "rendered before are unchanged.",
            **result,
        )
    settings = make_render_settings(params)
    return {kind: engine.formats[kind](endpoints, settings) for kind in params["render"]}


def make_render_settings(params: Mapping[str, Any]) -> RenderSettings:
    """Return the settings for rendering client files, from the module's options.

    The directory is made absolute.
    """
    folder = str(Path(params["directory"]).absolute()) if params.get("directory") else ""
    return RenderSettings(params["name"], params["namespace"], params["bind"], folder)


def _find_render_problem(
    params: Mapping[str, Any], endpoints: Sequence[Mapping[str, Any]], unanswered: Sequence[str]
) -> str:
    """Return why the endpoints cannot be rendered and what to do about it, or "" if they can be rendered."""
    vantages = [rules.HOST, *(context["context"] for context in params["contexts"])]
    if params["vantage"] and params["vantage"] not in vantages:
        return f"vantage {params['vantage']!r} does not exist. Use one of {', '.join(vantages)}."
    if not params["bind"].rpartition(":")[2].isdigit():
        return f"bind is {params['bind']!r}, without a port. Set it to host:port."
    if unanswered:
        return (
            f"{', '.join(unanswered)} did not respond in time, so addresses may be missing. Run again, or increase "
            "endpoints_deadline. If a data plane is dead, mark it with failover first."
        )
    if not endpoints:
        return "no member has an address. See problems in the result, and run again when a member is reachable."
    if not any(endpoint["reached"] for endpoint in endpoints):
        return (
            f"no member is reachable from {params['vantage'] or 'any vantage'}. See vantages and problems in the "
            "result."
        )
    return ""
