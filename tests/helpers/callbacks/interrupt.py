"""Interrupt a playbook after each kind of change that a module makes, when it happens for the first time.

This callback plugin either kills ansible-playbook with SIGKILL, or runs a command and lets the playbook continue. The
command only runs after the very first change.
"""

import json
import os
import re
import signal
import subprocess
import threading
from functools import wraps
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

DOCUMENTATION = """
name: interrupt
type: aggregate
short_description: Kill the playbook after a change, or run a command
description: >-
  Reads INTERRUPT_RECORD (file with a line for each change that was already interrupted), INTERRUPT_PARTS (JSON list
  with parts of the commands in members that change something) and INTERRUPT_COMMAND (JSON list; empty to kill the
  playbook).
"""
RESTART = "kill 1;"
_WRITES = {"create", "update", "patch", "delete"}
# Reviews write nothing. The Lease only excludes other runs.
_IGNORED = re.compile(r"reviews$|/leases(/|$)|/token$")


class CallbackModule(CallbackBase):  # type: ignore[misc]
    """Watch the requests and commands of the Kubernetes client, and interrupt the playbook after a change.

    The methods of the client are replaced before Ansible forks the processes in which the modules run.
    """

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "interrupt"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self.main_process = os.getpid()
        self.lock = threading.Lock()
        self.record = Path(os.environ["INTERRUPT_RECORD"])
        self.parts = json.loads(os.environ["INTERRUPT_PARTS"])
        self.command = json.loads(os.environ.get("INTERRUPT_COMMAND") or "[]")

    def v2_playbook_on_start(self, playbook: Any) -> None:
        """Wrap the client's methods, so that each write and each changing command can interrupt the playbook.

        A command in a member counts as a change if it contains one of ``INTERRUPT_PARTS``, and has succeeded or
        restarts the container.
        """
        from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
        from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import describe_path

        request, execute = Client._request, Client.execute

        @wraps(request)
        def request_and_interrupt(client: Any, verb: str, path: str, **options: Any) -> Any:
            response = request(client, verb, path, **options)
            if verb in _WRITES and not _IGNORED.search(path) and "dryRun" not in (options.get("query") or {}):
                self._interrupt(f"{client.context}: {verb} {describe_path(path)}")
            return response

        @wraps(execute)
        def execute_and_interrupt(client: Any, namespace: str, pod: str, *rest: Any) -> Any:
            command = " ".join(rest[1])
            part = next((part for part in self.parts if part in command), "")
            is_done = part == RESTART  # this command ends its own container, so there may be no answer
            try:
                result = execute(client, namespace, pod, *rest)
                is_done = is_done or result[0] == 0
                return result
            finally:
                if part and is_done:
                    self._interrupt(f"{client.context}: {part!r} in {pod}")

        Client._request, Client.execute = request_and_interrupt, execute_and_interrupt  # type: ignore[method-assign, assignment]

    def _interrupt(self, change: str) -> None:
        """Note this change in the file ``INTERRUPT_RECORD``, and then kill the playbook or run the command.

        Nothing happens if the file already has this change, or if the command has already run.

        Modules write in several threads, and on several hosts. So the file is only appended to: a kill in the middle of
        writing it again would lose earlier changes.
        """
        with self.lock:
            known = self.record.read_text().splitlines() if self.record.exists() else []
            if change in known or (known and self.command):
                return
            with self.record.open("a") as record:
                record.write(f"{change}\n")
        if self.command:
            subprocess.run(self.command, check=True, stdout=subprocess.DEVNULL)
            return
        os.kill(self.main_process, signal.SIGKILL)
        os.kill(os.getpid(), signal.SIGKILL)
