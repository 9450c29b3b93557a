"""Search the packets of networks for texts.

As a program, this file searches the packets of one interface until its standard input ends.
"""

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
    """Hold the result of a search in packets, which is filled in when the search has ended."""

    found: set[str] = field(default_factory=set)  # the texts that were in a packet
    size: int = 0  # bytes of all packets


@contextmanager
def capturing(networks: Iterable[Sequence[str]], interface: str, *texts: str) -> Iterator[Capture]:
    """Search the packets of this interface in each network for these texts, while the block runs.

    Each entry of ``networks`` is the beginning of a command that runs in one network. The yielded ``Capture`` is empty
    until the block has ended. A text that is split between two packets is not found.
    """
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
    """Search all packets that enter or leave the clusters of a lab for these texts, while the block runs."""
    return capturing([["ip", "netns", "exec", node.namespace] for node in lab.nodes], "uplink", *texts)


def main(interface: str, *texts: str) -> None:
    """Search the packets of an interface for these texts, until the standard input ends.

    Prints ``ready`` when the search begins. At the end, it prints a JSON list with the texts that were found and the
    bytes of all packets.
    """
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
