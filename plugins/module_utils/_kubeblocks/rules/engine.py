# Private to this collection.
"""Define what the playbooks need to know about a database engine without asking a cluster."""

from __future__ import annotations

import posixpath
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._findings.finding import Finding
from .members import MemberSample, MemberView
from .prometheus import Source
from .tls import get_client_file_name

Target = Mapping[str, Any]  # an address with host, port and scheme
Times = dict[str, "float | None"]  # address → milliseconds, None if it was not reached


@dataclass(frozen=True)
class RenderSettings:
    """Hold the names and settings from which the playbook endpoints renders files for the clients of a database."""

    name: str  # the name of the Cluster
    namespace: str
    bind: str  # the address on which a rendered proxy listens
    folder: str = ""  # the folder with the TLS files; empty if they are not written

    def locate(self, engine: str, file: str) -> str:
        """Return the path of a TLS file for clients in ``folder``, such as ``FOLDER/etcd-ca.pem``.

        ``engine`` is the name of an engine, and ``file`` is TRUSTED or CLIENT.
        """
        return posixpath.join(self.folder, get_client_file_name(engine, file))


# A function that renders a file for clients. Each endpoint has member, context, leader, host, port, scheme and reached.
Render = Callable[[Sequence[Mapping[str, Any]], RenderSettings], str]


class EngineRules(ABC):
    """Define the constants and the pure functions that each engine must provide.

    An engine has no state, and is called from several threads at once. What a member returns is input from a data
    plane, so the engine must check it.
    """

    name: str  # its name in messages, which is also that of its component in a Cluster and of a member's container
    definition: str  # how the names of its ComponentDefinitions begin
    client_port: int
    peer_port: int  # the port by which the Services between members are recognized
    proxy_ports: Mapping[str, Sequence[int]] = frozendict()  # "ingress" and "egress" → ports of its proxies
    formats: Mapping[str, Render] = frozendict()  # name in endpoints_render → function that renders it
    shown_format = ""  # the format that the playbook endpoints always prints
    shows_commit_times = False  # whether a commit needs the leader and one more member, and endpoints says so
    protocol = ""  # the protocol that endpoints shows, if it is always the same and cannot be detected as with HTTP
    is_addon = False  # whether its ComponentDefinition comes from a chart, in which users can rename it
    fills_empty_volumes = False  # whether a member without data copies that of the others by itself
    metrics: Sequence[Source] = ()

    @abstractmethod
    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        """Return a line for each reason why the members do not form one working database yet.

        Each engine implements this abstract method. The list is empty if the database works. ``samples`` includes the
        Pods with an ``error``. ``unavailable`` says how many of the ``replicas`` are in marked contexts, and so have no
        sample.
        """

    @abstractmethod
    def find_alarms(self, key: str, samples: Sequence[MemberSample]) -> list[Finding]:
        """Return a list with a Finding for each reason why the database ``key`` refuses writes although it runs.

        Each engine implements this abstract method. Examples are the alarm NOSPACE of an etcd, and a primary of a
        PostgreSQL that completes no commit.
        """

    @abstractmethod
    def find_warnings(self, key: str, samples: Sequence[MemberSample]) -> list[Finding]:
        """Return a warning for each problem of the members that does not stop the writes of the database ``key``.

        Each engine implements this abstract method. The result is a list of Finding.
        """

    @abstractmethod
    def find_unfinished_change(
        self, key: str, cluster: Mapping[str, Any], samples: Sequence[MemberSample]
    ) -> list[Finding]:
        """Return a warning for each change of the Cluster of the database ``key`` that ``site`` has not finished.

        Each engine implements this abstract method. Examples are an interrupted update of an etcd, and Pods or
        parameters of a PostgreSQL that differ from its Cluster. The result is a list of Finding.
        """

    @abstractmethod
    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        """Return the command with which a member checks, within 4 seconds, which members and API servers it reaches.

        Each engine implements this abstract method. The command is a list of arguments for the Pod ``pod``, and is not
        run here. ``apis`` maps contexts to the URLs of the API servers to try. Without these answers, fewer vantages
        can confirm that a cluster is dead.
        """

    @abstractmethod
    def parse_probe(self, text: str) -> MemberView:
        """Return what a member observed, from the output of the command of ``make_probe``, which may be incomplete.

        Each engine implements this abstract method. The result is a MemberView, which says among other things which API
        servers and which members were reached.
        """

    @abstractmethod
    def check_replicas(self, replicas: int) -> list[Finding]:
        """Return findings if a database of this engine cannot work with this number of members.

        Each engine implements this abstract method.
        """

    @abstractmethod
    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        """Return findings about what the loss of one failure domain would do to a database with this placement.

        Each engine implements this abstract method. ``placement`` has at least one context, and only valid contexts.
        ``domains`` maps contexts to their declared failure domains. ``data_planes`` has all contexts from which a
        better placement could be chosen.
        """

    @abstractmethod
    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        """Return a Pod spec like that of a member, for a dry run that shows whether a cluster admits the Pod.

        Each engine implements this abstract method.
        """

    def make_proxy_templates(self, name: str, image: str, resources: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Return an empty list, which is the default for an engine that has no proxies.

        An engine with proxies overrides this method. It returns a dictionary with ``metadata`` and ``spec`` for each
        proxy in one data plane, for a dry run that shows whether the cluster admits these Pods.
        """
        return []
