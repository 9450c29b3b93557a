"""Prepare the command and the input for the attacks of intruder.py."""

import json
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import split_certificates
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import (
    CERTIFICATE,
    KEY,
    Files,
)

INTRUDER = ["python3", "-uc", Path(__file__).with_name("intruder.py").read_text()]
ON_ETCD = ("put_in_nested_transaction", "propose_as_member")


def make_input(attack: str, pem: str, **arguments: Any) -> str:
    """Return the line of JSON that makes intruder.py run this attack with these arguments.

    ``pem`` is the certificate with its key that the intruder has, or "" if the intruder has none.
    """
    return json.dumps({"attack": attack, "pem": pem, **arguments}) + "\n"


def get_server_pem(files: Files) -> str:
    """Return the server certificate of the members, followed by its key, as PEM."""
    return files[CERTIFICATE] + files[KEY].partition("-----BEGIN CERTIFICATE")[0]


def get_peer_pem(files: Files) -> str:
    """Return the certificate that a member of etcd shows to the other members, with its key, as PEM."""
    assert split_certificates(files[KEY])
    return files[KEY]
