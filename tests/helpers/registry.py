"""Run a real image registry with a password on this machine, for the nodes of a lab."""

import json
import socket
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from helpers.kubeblocks import make_namespace
from helpers.playbooks import kubectl
from helpers.waiting import wait_until
from lab.build.oci import REGISTRY
from lab.build.unpacked import image_command
from lab.cluster.processes import containerd_socket
from lab.settings import Lab
from lab.system import IMAGE_REGISTRY, install_packages, run

PULL_NAME = "registry"
_PORT, _USER, _PASSWORD = 5000, "tester", "of-the-registry"
_BCRYPT = "$2y$05$abcdefghijklmnopqrstuuuAKnz7CAEWp9AUyodnTmSQNojTp07Ge"  # the hash of _PASSWORD


def get_address(lab: Lab) -> str:
    """Return the address of the registry as ``HOST:PORT``."""
    return f"{lab.host_address}:{_PORT}"


@contextmanager
def serving_registry(lab: Lab, folder: Path) -> Iterator[None]:
    """Run an empty registry in this folder until the block ends, and let the lab's nodes reach it over HTTP."""
    install_packages(IMAGE_REGISTRY)
    (folder / "users").write_text(f"{_USER}:{_BCRYPT}\n")
    settings = {"version": "0.1", "storage": {"filesystem": {"rootdirectory": str(folder)}}}
    settings |= {"http": {"addr": get_address(lab)}, "auth": {"htpasswd": {"realm": "lab", "path": f"{folder}/users"}}}
    (folder / "settings.yml").write_text(json.dumps(settings))
    for node in lab.nodes:
        hosts = node.folder / "etc/registries" / get_address(lab) / "hosts.toml"
        hosts.parent.mkdir(parents=True, exist_ok=True)
        hosts.write_text(f'server = "http://{get_address(lab)}"\n[host."http://{get_address(lab)}"]\n')
    command = ["setpriv", "--pdeathsig=KILL", "docker-registry", "serve", str(folder / "settings.yml")]
    with (folder / "registry.log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            wait_until(lambda: _is_listening(lab), "the registry listens")
            yield
        finally:
            process.terminate()


def _is_listening(lab: Lab) -> bool:
    with socket.socket() as connection:
        return connection.connect_ex((lab.host_address, _PORT)) == 0


def push_images(lab: Lab, images: Iterable[str]) -> None:
    """Push images of the lab to the registry, under these names, which begin with the registry's address.

    The images come from the first data plane, which has them under the name of another registry.
    """
    push = [*image_command(containerd_socket(lab.nodes[1])), "push", "--plain-http", f"--user={_USER}:{_PASSWORD}"]
    for image in images:
        run(
            ["env", "no_proxy=*", "NO_PROXY=*", *push, image, image.replace(get_address(lab), REGISTRY)],
            what=f"push {image}",
        )


def create_pull_secret(lab: Lab, context: str, namespace: str) -> None:
    """Create a namespace in one cluster, and in it the pull Secret with the login for the registry."""
    login = {"auths": {get_address(lab): {"username": _USER, "password": _PASSWORD}}}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": namespace, "name": PULL_NAME}}
    data = {"type": "kubernetes.io/dockerconfigjson", "stringData": {".dockerconfigjson": json.dumps(login)}}
    for body in (make_namespace(namespace), secret | data):
        kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(body))
