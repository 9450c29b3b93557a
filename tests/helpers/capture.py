"""Looks for texts in the packets of networks. As a program, it does so on one interface until its input ends."""

from __future__ import annotations

import json
import select
import socket
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any

_ALL_PROTOCOLS, _BUFFER_OF_ROOT = 3, 33  # ETH_P_ALL and SO_RCVBUFFORCE


@dataclass
class Capture:
    """When it has ended. ``size``: bytes of all packets."""

    found: set[str] = field(default_factory=set)
    size: int = 0


@contextmanager
def capturing(networks: Iterable[Sequence[str]], interface: str, *texts: str) -> Iterator[Capture]:
    """``networks``: for each, the beginning of a command that runs in it."""
    capture, pipe = Capture(), subprocess.PIPE
    with ExitStack() as stack:
        commands = [[*enter, sys.executable, __file__, interface, *texts] for enter in networks]
        processes = [stack.enter_context(subprocess.Popen(each, stdin=pipe, stdout=pipe)) for each in commands]
        assert all(each.stdout and each.stdout.readline() for each in processes), "cannot capture"
        yield capture
        for process in processes:
            found, size = json.loads(process.communicate(timeout=60)[0])
            capture.found.update(found)
            capture.size += size


def capturing_lab(lab: Any, *texts: str) -> AbstractContextManager[Capture]:
    """All that enters or leaves its clusters."""
    return capturing([["ip", "netns", "exec", node.namespace] for node in lab.nodes], "uplink", *texts)


def main(interface: str, *texts: str) -> None:
    found, size = set[str](), 0
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as packets:
        packets.setsockopt(socket.SOL_SOCKET, _BUFFER_OF_ROOT, 2**26)
        packets.bind((interface, _ALL_PROTOCOLS))
        print("ready", flush=True)
        while sys.stdin not in select.select([packets, sys.stdin], [], [])[0]:
            packet = packets.recv(2**17)
            found.update(text for text in texts if text.encode() in packet)
            size += len(packet)
    print(json.dumps([sorted(found), size]))


if __name__ == "__main__":
    main(*sys.argv[1:])
