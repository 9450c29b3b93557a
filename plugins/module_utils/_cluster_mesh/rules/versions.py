# Private to this collection.
"""Describe how the supported minor versions of Cilium differ, as far as that matters for the chart's values.

The source of these facts is the rendered charts 1.17.18, 1.18.12, 1.19.6 and 1.20.0.
"""

from __future__ import annotations

from dataclasses import dataclass

from ..._kube.versions import parse_minor


@dataclass(frozen=True)
class Minor:
    """Describe what is particular to one minor version of Cilium and its chart."""

    cache_ttl: bool  # whether the backends of an unreachable cluster can expire
    leaf_days: int  # how long the certificates that certgen signs are valid
    makes_secrets: bool  # whether the chart creates its own Secrets unless that is disabled
    job_is_hook: bool  # whether certgen only runs after everything is ready, so that Helm must not wait
    shares_node_port: bool  # whether clusters may use the same NodePort if kube-proxy is replaced


MINORS = {
    (1, 17): Minor(cache_ttl=False, leaf_days=1095, makes_secrets=True, job_is_hook=True, shares_node_port=False),
    (1, 18): Minor(cache_ttl=False, leaf_days=1095, makes_secrets=True, job_is_hook=True, shares_node_port=False),
    (1, 19): Minor(cache_ttl=True, leaf_days=1095, makes_secrets=True, job_is_hook=False, shares_node_port=True),
    (1, 20): Minor(cache_ttl=True, leaf_days=365, makes_secrets=False, job_is_hook=False, shares_node_port=True),
}

DEFAULT_VERSION = "1.20.5"


def parse_release_minor(version: str) -> tuple[int, int]:
    """Return the major and the minor number of a version of Cilium, in the form of the keys of MINORS.

    The result is (0, 0) if the text is not a version. A version that is not in MINORS is parsed like any other.
    """
    return parse_minor(version)
