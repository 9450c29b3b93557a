# Private to this collection.
"""Write the files that the clients of a database need into a directory of this host."""

from __future__ import annotations

import os
import stat
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .._contexts import Contexts
from .._coordinators import list_dependents
from .._engines import choose_database, get_engine
from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.engine import Engine
from .._kubeblocks.rules import tls as rules
from .._kubeblocks.tls import read_files
from .._module import Module
from .._spec.checks import EndpointsSpec


@dataclass(frozen=True)
class _File:
    """Describe a file for clients as it should be."""

    path: Path
    text: str
    mode: int

    def is_written(self) -> bool:
        """Return whether this is a regular file of this user, with exactly this text and these permissions."""
        try:
            found = self.path.lstat()
        except FileNotFoundError:
            return False
        is_own = found.st_mode == stat.S_IFREG | self.mode and found.st_uid == os.geteuid()
        return is_own and self.path.read_bytes() == self.text.encode()

    def write(self) -> None:
        """Replace the file in one step, so that a client never reads half of it, and nobody else reads a key.

        Missing directories are created. Raises OSError.
        """
        self.path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
        descriptor, partial = tempfile.mkstemp(dir=self.path.parent, prefix=f".{self.path.name}.")
        with os.fdopen(descriptor, "w") as file:
            file.write(self.text)
            os.fchmod(descriptor, self.mode)
        Path(partial).replace(self.path)


def write_client_files(
    module: Module[EndpointsSpec], directory: str, engine: Engine, rendered: Mapping[str, str]
) -> dict[str, Any]:
    """Write the files for TLS and the ``rendered`` configuration, which is text by format, into a directory.

    Only files whose text or permissions differ are written, and none in check mode. Only their owner can read the files
    for TLS. If the Cluster cannot be read, there is only a warning, and those files stay as they are.

    Returns a module result with ``changed``, ``diff``, and the paths of all files as ``files``. Raises ModuleError if a
    file cannot be written, and ApiError or ModuleError if the Cluster was read but its certificates cannot be.
    """
    names = {"env": f"{engine.name}.env", "haproxy": "haproxy.cfg"}
    files = [_File(Path(directory, name), text, 0o600) for name, text in _read_tls_files(module).items()]
    files += [_File(Path(directory, names[kind]), text, 0o644) for kind, text in rendered.items()]
    try:
        outdated = [file for file in files if not file.is_written()]
        if not module.check_mode:
            for file in outdated:
                file.write()
    except OSError as problem:
        raise ModuleError(f"cannot write to {directory}: {problem.strerror}. Choose another one.") from problem
    diff = {"prepared": "\n".join(f"write {file.path}" for file in outdated)}
    return {"changed": bool(outdated), "files": [str(file.path) for file in files], "diff": diff}


def _read_tls_files(module: Module[EndpointsSpec]) -> dict[str, str]:
    """Read the files for TLS that the clients of the database need, and return the text of each by its name.

    The dictionary is empty if the database has no TLS or its Cluster does not exist. It is also empty, with a warning,
    if the Cluster cannot be read. Errors of later requests are raised.
    """
    spec = module.spec
    contexts = Contexts(spec)
    control = contexts.client(contexts.control)
    try:
        cluster = control.get(cluster_path(spec.namespace, spec.name))
    except ApiError as problem:
        module.warn(f"{spec.key}: its files for TLS stay as they are: {problem}")
        return {}
    return _select_files(module, control, cluster) if cluster else {}


def _select_files(module: Module[EndpointsSpec], control: Client, cluster: dict[str, Any]) -> dict[str, str]:
    """Read the files for TLS that the clients of this Cluster need, and return the text of each by its name.

    These are the certificates to trust and, if the database has one, the client certificate. A coordinator's client
    certificate is left out with a warning, unless the risk ``tls.client`` is accepted. The dictionary is empty without
    TLS. Raises ApiError, and ModuleError if the control plane lacks the files.
    """
    database = choose_database(cluster, module.spec)
    engine = get_engine(database.definition)
    if not engine.list_tls_copies(cluster):
        return {}
    files = read_files(control, database)
    texts = {rules.TRUSTED: files[rules.PUBLISHED]}
    if rules.CLIENT in files and _may_have_clients(module, control, database.key):
        texts[rules.CLIENT] = files[rules.CLIENT]
    return {rules.get_client_file_name(engine.name, name): text for name, text in texts.items()}


def _may_have_clients(module: Module[EndpointsSpec], control: Client, key: str) -> bool:
    """Return whether a client certificate may be written for the etcd ``key``, and warn if it may not.

    It may if no database uses this etcd as its coordinator, or if ``tls.client=<key>`` is accepted. Each client of a
    coordinator controls the databases that use it. ``key`` is ``namespace/name``.
    """
    names = ["{namespace}/{name}".format(**each["metadata"]) for each in list_dependents(control, key)]
    if not names or f"tls.client={key}" in module.spec.accept:
        return True
    module.warn(
        f"{key}: no certificate for clients is written, because each could run programs in {', '.join(names)}, also "
        f"if etcd has passwords. Give them an etcd of their own, or add tls.client={key} to kubeblocks_accept."
    )
    return False
