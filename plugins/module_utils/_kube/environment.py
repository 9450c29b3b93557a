# Private to this collection.
"""Keep environment variables from leading kubernetes.core or helm to another cluster than the kubeconfig.

AWX sets some of these variables for a credential of type Kubernetes. They take precedence over the kubeconfig of a
task, and also change its credential or its checks of certificates.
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
    """Return the environment of this process without the variables that would override the kubeconfig.

    Those are variables of kubernetes.core and helm, such as ``K8S_AUTH_HOST`` and ``HELM_KUBETOKEN``. The result is a
    copy, and keeps ``KUBECONFIG``.
    """
    return {name: value for name, value in os.environ.items() if name not in _NAMES}


def prepare_task_environment(access: Access, context: str, folder: str) -> dict[str, str]:
    """Return the ``environment`` for an Ansible task with which kubernetes.core connects as our client does.

    The task's module then runs without the variables that would override the kubeconfig, and with the same HTTP proxy
    and the same user to impersonate as other requests. For that, a ``sitecustomize.py`` is written below the private
    ``folder``, and the result sets ``PYTHONPATH``.

    Without a folder the result is empty, and ModuleError is raised if such a variable is set or a user must be
    impersonated.
    """
    if folder:
        own = tempfile.mkdtemp(dir=folder, prefix="python.")
        others = os.environ.get("PYTHONPATH", "")
        settings = _make_settings(access) | {"PYTHONPATH": others}  # credential plugins must not run _STARTUP again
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
    """Return the environment variables that make kubernetes.core impersonate and choose a proxy as kubectl does.

    The result maps names such as ``K8S_AUTH_PROXY`` to values, leaves out empty values, and may contain the password of
    the HTTP proxy.
    """
    proxy = access.choose_proxy()
    settings = {"K8S_AUTH_IMPERSONATE_USER": access.user}
    if proxy:
        settings |= {"K8S_AUTH_PROXY": proxy.url, "K8S_AUTH_PROXY_HEADERS_PROXY_BASIC_AUTH": proxy.user}
        settings["K8S_AUTH_NO_PROXY"] = "none.invalid"  # or NO_PROXY could exclude the kubeconfig's HTTP proxy
    elif any(name.lower() in ("http_proxy", "https_proxy", "all_proxy") for name in os.environ):
        settings["K8S_AUTH_NO_PROXY"] = split_server(access.configuration.host)[0]
    return {name: value for name, value in settings.items() if value}
