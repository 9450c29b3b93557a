# Private to this collection.
"""What the playbooks need to know from a database engine. CONTRIBUTING.md says how to add one."""

from __future__ import annotations

import posixpath
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType
from typing import Any

from ..._report import Finding
from .members import MemberSample, MemberView
from .prometheus import Source
from .tls import get_client_file_name

Target = Mapping[str, Any]  # an address with host, port and scheme
Times = dict[str, "float | None"]  # address → milliseconds, None if it was not reached


@dataclass(frozen=True)
class RenderSettings:
    """Names of a database: Cluster, namespace and DNS zone (``serial``: of its SOA record), and the address on which a
    proxy listens. ``folder``: of the files for TLS, empty if they are not written."""

    name: str
    namespace: str
    zone: str
    serial: int
    bind: str
    folder: str = ""

    def locate(self, engine: str, file: str) -> str:
        return posixpath.join(self.folder, get_client_file_name(engine, file))


# Makes a file for clients. Each endpoint has member, context, leader, host, port, scheme and reached.
Render = Callable[[Sequence[Mapping[str, Any]], RenderSettings], str]


class EngineRules(ABC):
    """A kind of database. It has no state, and is called from several threads at once. What a member returns is input
    from a data plane: check it."""

    name: str  # in messages, of its component in a Cluster, and of the container of a member
    definition: str  # prefix of its ComponentDefinitions
    client_port: int
    peer_port: int  # by which the Services between members are recognized
    proxy_ports: Mapping[str, Sequence[int]] = MappingProxyType({})  # for the ingress and the egress of its proxies
    formats: Mapping[str, Render] = MappingProxyType({})  # by their names in endpoints_render
    shown_format = ""  # the one that endpoints always prints
    shows_commit_times = False  # whether a commit needs the leader and one more member, and endpoints says so
    protocol = ""  # that endpoints shows, if it is always the same and cannot be detected like that of HTTP
    is_addon = False  # whether its ComponentDefinition comes from a chart, in which users can rename it
    fills_empty_volumes = False  # whether a member without data copies that of the others by itself
    metrics: Sequence[Source] = ()

    @abstractmethod
    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        """Why the members do not form one working database yet, a line each. ``samples``: also of Pods with an
        ``error``. ``unavailable``: how many of the ``replicas`` are in marked contexts, and have no sample."""

    @abstractmethod
    def find_alarms(self, samples: Sequence[MemberSample]) -> list[str]:
        """Problems that do not end by themselves, so that nobody waits for that."""

    @abstractmethod
    def find_warnings(self, samples: Sequence[MemberSample]) -> list[str]:
        """What a person should know although the database works."""

    @abstractmethod
    def find_unfinished_change(self, cluster: Mapping[str, Any], samples: Sequence[MemberSample]) -> list[str]:
        """A line if site has not finished a change of this Cluster."""

    @abstractmethod
    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        """The command with which a member checks, within 4 s, whom it reaches. ``apis``: context → URL of an API server
        to try. Without these answers, fewer vantages can confirm that a cluster is dead."""

    @abstractmethod
    def parse_probe(self, text: str) -> MemberView:
        """The output of that command, which may be incomplete."""

    @abstractmethod
    def check_replicas(self, replicas: int) -> list[Finding]:
        """A number of members that cannot work."""

    @abstractmethod
    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        """What the loss of a failure domain would cause. ``placement`` has at least one context, and only valid
        ones."""

    @abstractmethod
    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        """Like that of a member, for a dry run."""

    def make_proxy_templates(self, name: str, image: str, resources: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Return the ``metadata`` and the ``spec`` for a dry run of each proxy that a data plane has."""
        return []
