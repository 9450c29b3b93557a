# Private to this collection.
"""Environment variables that lead kubernetes.core or helm to another cluster than the kubeconfig of a task does.

AWX sets some of them for a credential of type Kubernetes. They count more than the kubeconfig, and change its
credential or its checks of certificates.
"""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

from .errors import ModuleError
from .kubeconfig import Access
from .networks import split_server

_OF_COLLECTION = (
    *("HOST", "API_KEY", "USERNAME", "PASSWORD", "KUBECONFIG", "CONTEXT", "PERSIST_CONFIG", "PROXY", "NO_PROXY"),
    *("VALIDATE_CERTS", "VERIFY_SSL", "CA_CERT", "SSL_CA_CERT", "CLIENT_CERT", "CERT_FILE", "CLIENT_KEY", "KEY_FILE"),
    *("IMPERSONATE_USER", "IMPERSONATE_GROUPS"),
    *(f"PROXY_HEADERS_{name}" for name in ("PROXY_BASIC_AUTH", "BASIC_AUTH", "USER_AGENT")),
)
_OF_HELM = (
    *("APISERVER", "TOKEN", "CAFILE", "CONTEXT", "ASUSER", "ASGROUPS"),
    *("INSECURE_SKIP_TLS_VERIFY", "TLS_SERVER_NAME"),
)
_NAMES = (*(f"K8S_AUTH_{name}" for name in _OF_COLLECTION), *(f"HELM_KUBE{name}" for name in _OF_HELM))
# Python runs this when it starts. Ansible can only set variables for a task, and kubernetes.core also uses empty ones.
_STARTUP = """\
import os
for name in {names!r}:
    os.environ.pop(name, None)
os.environ.update({settings!r})
"""


def make_environment() -> dict[str, str]:
    """This process's environment without them."""
    return {name: value for name, value in os.environ.items() if name not in _NAMES}


def prepare_task_environment(access: Access, context: str, folder: str) -> dict[str, str]:
    """The ``environment`` of a task, with which its module runs without them, and with the proxy and the user to
    impersonate that other requests use.

    ``folder``: for a private file. Without one, raises ModuleError if that matters.
    """
    if folder:
        own, others = tempfile.mkdtemp(dir=folder, prefix="python."), os.environ.get("PYTHONPATH", "")
        settings = _make_settings(access) | {"PYTHONPATH": others}  # credential plugins must not run it again
        Path(own, "sitecustomize.py").write_text(_STARTUP.format(names=_NAMES, settings=settings))
        return {"PYTHONPATH": os.pathsep.join(filter(None, [own, others]))}
    present = [name for name in _NAMES if name in os.environ]
    if present:
        raise ModuleError(
            f"{context}: cannot write to this context: kubernetes.core would use {', '.join(present)} from the "
            "environment instead of the kubeconfig. Unset these variables."
        )
    if access.user:
        raise ModuleError(
            f"{context}: cannot write to this context: kubernetes.core cannot impersonate {access.user} on this host. "
            "Run the playbook with ansible_connection: local."
        )
    return {}


def _make_settings(access: Access) -> dict[str, str]:
    """What kubernetes.core would do in another way than kubectl."""
    proxy = access.choose_proxy()
    settings = {"K8S_AUTH_IMPERSONATE_USER": access.user}
    if proxy:
        settings |= {"K8S_AUTH_PROXY": proxy.url, "K8S_AUTH_PROXY_HEADERS_PROXY_BASIC_AUTH": proxy.user}
        settings["K8S_AUTH_NO_PROXY"] = "none.invalid"  # or it could exclude a proxy of the kubeconfig
    elif any(name.lower() in ("http_proxy", "https_proxy", "all_proxy") for name in os.environ):
        settings["K8S_AUTH_NO_PROXY"] = split_server(access.configuration.host)[0]
    return {name: value for name, value in settings.items() if value}
