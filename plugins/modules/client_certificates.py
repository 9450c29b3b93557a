#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Write the files that the clients of a database need for TLS into a directory of this host."""

from __future__ import annotations

DOCUMENTATION = r"""
module: client_certificates
short_description: Write the files that the clients of a database need for TLS
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Writes the CA to C(ENGINE-ca.pem). While the CA is changed, this file has both.
  - For an etcd, writes a certificate and its key to C(etcd-client.pem). If a PostgreSQL uses this etcd, its clients
    control that too, so the file is only written with V(tls.client=NAMESPACE/NAME) in O(accept).
  - Only their owner can read the files, and no key is returned.
  - Writes nothing for a database without TLS, and while the control plane does not respond.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.client_certificates
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Write the CA of a PostgreSQL
  kubeblocks.multicluster.client_certificates:
    namespace: postgresql
    name: db
    directory: clients
"""

RETURN = r"""
files:
  description: The paths of the files.
  returned: success
  type: list
  elements: str
"""

import os
import tempfile
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._coordinators import list_dependents
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import choose_database, get_engine
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import cluster_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import tls as rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.tls import read_files
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import ClientCertificatesSpec


def run(module: Module[ClientCertificatesSpec]) -> dict[str, Any]:
    """Write the CA of a database, and its client certificate if it has one, into the option ``directory``.

    The contents come from the control plane. Returns ``changed``, and the paths as ``files``. The list is empty if the
    Cluster does not exist or has no TLS. If the Cluster cannot be read, there is only a warning, and the files stay as
    they are. Raises ModuleError if a file cannot be written.
    """
    spec = module.spec
    contexts = Contexts(module.spec)
    control = contexts.client(contexts.control)
    try:
        cluster = control.get(cluster_path(spec.namespace, spec.name))
    except ApiError as problem:
        module.warn(f"{spec.key}: its files for TLS stay as they are: {problem}")
        cluster = None
    texts = _select_files(module, control, cluster) if cluster else {}
    paths = {Path(spec.directory, name): text for name, text in texts.items()}
    try:
        outdated = [path for path, text in paths.items() if not _is_written(path, text)]
        if not module.check_mode:
            for path in outdated:
                _write(path, paths[path])
    except OSError as problem:
        raise ModuleError(f"cannot write to {spec.directory}: {problem.strerror}. Choose another one.") from problem
    return {"changed": bool(outdated), "files": [*map(str, paths)]}


def _select_files(module: Module[ClientCertificatesSpec], control: Client, cluster: dict[str, Any]) -> dict[str, str]:
    """Return the name and the text of each file for the clients of this Cluster, or nothing without TLS."""
    database = choose_database(cluster, module.spec)
    engine = get_engine(database.definition)
    if not engine.list_tls_copies(cluster):
        return {}
    files = read_files(control, database)
    texts = {rules.TRUSTED: files[rules.PUBLISHED]}
    if rules.CLIENT in files and _may_have_clients(module, control, database.key):
        texts[rules.CLIENT] = files[rules.CLIENT]
    return {rules.get_client_file_name(engine.name, name): text for name, text in texts.items()}


def _may_have_clients(module: Module[ClientCertificatesSpec], control: Client, key: str) -> bool:
    """Return whether a client certificate may be written for the etcd ``key``, and warn if it may not.

    Each client of a coordinator controls the databases that use it. So a coordinator only gets a client certificate if
    the risk ``tls.client`` is accepted for it.
    """
    names = ["{namespace}/{name}".format(**each["metadata"]) for each in list_dependents(control, key)]
    if not names or f"tls.client={key}" in module.spec.accept:
        return True
    module.warn(
        f"{key}: no certificate for clients is written, because each could run programs in {', '.join(names)}, also "
        f"if etcd has passwords. Give them an etcd of their own, or add tls.client={key} to kubeblocks_accept."
    )
    return False


def _is_written(path: Path, text: str) -> bool:
    """Return whether the file has exactly this text, and only its owner has access to it."""
    return path.is_file() and not path.stat().st_mode & 0o077 and path.read_bytes() == text.encode()


def _write(path: Path, text: str) -> None:
    """Replace a file in one step with this text, readable only by its owner.

    So a client never reads half of the file, and other users never read any of it.
    """
    descriptor, partial = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    with os.fdopen(descriptor, "w") as file:
        file.write(text)
    Path(partial).replace(path)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ClientCertificatesSpec, run)


if __name__ == "__main__":
    main()
