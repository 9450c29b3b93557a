# Private to this collection.
"""Render the configuration files for clients of a database, unless those files would lead nowhere."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from .._kube.errors import ModuleError
from .._kubeblocks.engine import Engine
from .._kubeblocks.rules.engine import RenderSettings
from .._spec.checks import EndpointsSpec
from .rules import addresses as rules


def render_formats(
    engine: Engine,
    spec: EndpointsSpec,
    endpoints: Sequence[Mapping[str, Any]],
    result: Mapping[str, Any],
    unanswered: Sequence[str] = (),
) -> dict[str, str]:
    """Return the configuration for clients in each format of the option ``render``, as text by format.

    A format is for example ``env`` or ``haproxy``. No file is written. Raises ModuleError, with the module's ``result``
    attached, if an option is invalid, if none of the ``endpoints`` was reached, or if ``unanswered`` names an unmarked
    context that did not respond. Without the option ``render``, the result is empty and nothing is checked.
    """
    if not spec.render:
        return {}
    problem = _find_render_problem(spec, endpoints, unanswered)
    if unknown := [kind for kind in spec.render if kind not in engine.formats]:
        problem = f"{engine.name} has no format {', '.join(unknown)}. Remove it from endpoints_render."
    if problem:
        raise ModuleError(
            f"cannot render the endpoints of {spec.key}: {problem} Files that were rendered before are unchanged.",
            **result,
        )
    settings = make_render_settings(spec)
    return {kind: engine.formats[kind](endpoints, settings) for kind in spec.render}


def make_render_settings(spec: EndpointsSpec) -> RenderSettings:
    """Return the settings for rendering client files, from the module's options.

    They are the database's name and namespace, ``bind``, and the directory, which is made absolute unless it is "".
    """
    folder = str(Path(spec.directory).absolute()) if spec.directory else ""
    return RenderSettings(spec.name, spec.namespace, spec.bind, folder)


def _find_render_problem(spec: EndpointsSpec, endpoints: Sequence[Mapping[str, Any]], unanswered: Sequence[str]) -> str:
    """Return why the endpoints cannot be rendered and what to do about it, or "" if they can be rendered.

    The first of these problems is named: the option ``vantage`` is unknown, ``bind`` has no port, ``unanswered`` names
    contexts that did not respond, there are no endpoints, or none was ``reached``.
    """
    vantages = [rules.HOST, *(context.context for context in spec.contexts)]
    if spec.vantage and spec.vantage not in vantages:
        return f"vantage {spec.vantage!r} does not exist. Use one of {', '.join(vantages)}."
    if not spec.bind.rpartition(":")[2].isdigit():
        return f"bind is {spec.bind!r}, without a port. Set it to host:port."
    if unanswered:
        return (
            f"{', '.join(unanswered)} did not respond in time, so addresses may be missing. Run again, or increase "
            "endpoints_deadline. If a data plane is dead, mark it with failover first."
        )
    if not endpoints:
        return "no member has an address. See problems in the result, and run again when a member is reachable."
    if not any(endpoint["reached"] for endpoint in endpoints):
        return f"no member is reachable from {spec.vantage or 'any vantage'}. See vantages and problems in the result."
    return ""
