# Private to this collection.
"""Read kubeconfigs, and turn a context into the settings with which its API server is reached.

Nothing is ever written back to a kubeconfig.
"""

from __future__ import annotations

import base64
import copy
import json
import os
import re
import ssl
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn

from .._report import remember_secrets
from .._spec.shared import Connection
from .credential_plugin import CredentialPlugin
from .errors import ApiError, ModuleError
from .proxy import Proxy, choose_proxy
from .versions import parse_minor


def describe_unusable_version(version: str) -> str:
    """Return a complaint about a version of the Python package kubernetes, or "" if the version can be used.

    Some versions before 37 ignore the certificates inside a kubeconfig, and others send no tokens.
    """
    return "" if parse_minor(version) >= (37, 0) else f"version {version} is installed"


try:
    from kubernetes import client as kubernetes_client
    from kubernetes import config as kubernetes_config
    from kubernetes.config.kube_config import FileOrData, KubeConfigLoader, KubeConfigMerger
    from urllib3.util import make_headers
    from yaml import YAMLError

    IMPORT_ERROR = describe_unusable_version(kubernetes_client.__version__)
    # What the package kubernetes raises for a kubeconfig that is missing or invalid.
    _KUBECONFIG_ERRORS = (
        kubernetes_config.ConfigException,
        YAMLError,
        OSError,
        ValueError,
        TypeError,
        KeyError,
        AttributeError,
    )
except ImportError as problem:  # _execute.execute reports a missing package, and how to install it
    IMPORT_ERROR = str(problem)

_CACHE_LOCK = threading.Lock()
_CACHE: dict[str, tuple[list[Any], Any]] = {}  # kubeconfig → state of its files, parsed content
_KEY_FOLDERS: list[str] = []
_FILE_LOCK = threading.Lock()
_FILES = (("cluster", "certificate-authority"), ("user", "client-certificate"), ("user", "client-key"))
_PATHS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")  # relative to the kubeconfig


def hide_entry(message: str) -> str:
    """Cut an error message of the package kubernetes off where it begins to quote an entry of a kubeconfig.

    The entry may contain secrets. ``Expected key name in {...}`` becomes ``Expected key name``, and a message without
    an entry is returned as it is.
    """
    return re.sub(r" in [^ ]*\{.*", "", message, flags=re.DOTALL)


@contextmanager
def temporary_key_files() -> Iterator[None]:
    """Keep the keys from kubeconfigs in a temporary directory, which is deleted when this context manager ends.

    OpenSSL reads keys only from files. The package kubernetes deletes such files in an exit handler, which Ansible's
    workers skip.
    """
    with tempfile.TemporaryDirectory(prefix="kubeblocks.multicluster.") as folder:
        _KEY_FOLDERS.append(folder)
        try:
            yield
        finally:
            _KEY_FOLDERS.remove(folder)


@dataclass(frozen=True)
class ClientConfig:
    """Name the context that a client connects to, with its kubeconfig and its timeout."""

    context: str  # the name of the context in the kubeconfig
    kubeconfig: str  # one path, or several joined as in KUBECONFIG
    timeout: float = 10.0  # seconds for one request
    operator_name: str = ""  # the name of the context in KubeBlocks, if that differs
    uid: str = ""  # the identity of the only cluster that may be written to, if it is known


def _load_kubeconfig(kubeconfig: str) -> Any:
    """Parse a kubeconfig, or merge several whose paths are joined as in ``KUBECONFIG``.

    The result is cached until a file changes, because parsing takes longer than a request. Raises the errors of the
    package kubernetes.
    """
    paths = [Path(path).expanduser() for path in kubeconfig.split(os.pathsep) if path]
    state = []
    for path in paths:
        with suppress(FileNotFoundError):  # as kubectl, skip a missing file, but not one that cannot be read
            status = path.stat()
            state.append((str(path), status.st_mtime_ns, status.st_size))
    with _CACHE_LOCK:
        if kubeconfig not in _CACHE or _CACHE[kubeconfig][0] != state:
            present = [path for path, _time, _size in state if _has_content(Path(path))]
            _CACHE[kubeconfig] = (state, KubeConfigMerger(os.pathsep.join(present)).config)
        merged = _CACHE[kubeconfig][1]
    if merged is None:
        raise kubernetes_config.ConfigException(f"kubeconfig does not exist: {kubeconfig}")
    return merged


def _has_content(path: Path) -> bool:
    """Return whether a kubeconfig has more than comments, because an empty kubeconfig counts as missing."""
    lines = [line.partition("#")[0].strip() for line in path.read_text().splitlines()]
    return any(line not in ("", "---", "{}", "null") for line in lines)


def _find_entries(kubeconfig: str, name: str) -> dict[str, Any]:
    """Return the entries of a context, its cluster and its user, as ``contexts``, ``clusters`` and ``users``.

    ``users`` is missing if the context has no user. Raises the errors of the package kubernetes.
    """
    merged = _load_kubeconfig(kubeconfig)
    context = merged["contexts"].get_with_name(name)
    cluster = merged["clusters"].get_with_name(context["context"]["cluster"])
    user = merged["users"].get_with_name(context["context"].safe_get("user"), safe=True)
    return {"contexts": context, "clusters": cluster, **({"users": user} if user else {})}


def find_replaced_entries(config: ClientConfig) -> dict[str, str]:
    """Find the cluster or user of a context that an entry of the same name in another kubeconfig overrides.

    If several files of ``KUBECONFIG`` have an entry of one name, the first one counts. The result maps kind and name,
    such as ``user admin``, to the words ``<other file> and not from <file of the context>``. It is empty if the entries
    are equal, or if the kubeconfig cannot be read.
    """
    replaced = {}
    with suppress(*_KUBECONFIG_ERRORS):
        entries = _find_entries(config.kubeconfig, config.context)
        own_path = entries.pop("contexts").path
        own = _load_kubeconfig(own_path)
        for kind, entry in entries.items():
            name = entry.value["name"]
            same = own[kind].get_with_name(name, safe=True)
            if same is not None and same.value != entry.value:
                replaced[f"{kind.removesuffix('s')} {name}"] = f"{entry.path} and not from {own_path}"
    return replaced


def _resolve(entry: Any) -> dict[str, Any]:
    """Return a copy of an entry of a kubeconfig with absolute paths, and with no white space around its token.

    Relative paths start at the directory of the kubeconfig. A ``tokenFile`` is read, and is replaced by a ``token``
    with its content if the content has white space around it or if the entry also has a ``token``.
    """
    folder = Path(entry.path).absolute().parent
    copied: dict[str, Any] = copy.deepcopy(entry.value)
    settings = copied.get("cluster") or copied.get("user") or {}
    for name in _PATHS:
        if settings.get(name):
            settings[name] = str(folder / settings[name])
    # Many programs end a token with a line break, which kubernetes.core would send. As in kubectl, ``tokenFile`` takes
    # precedence over ``token``.
    if settings.get("tokenFile"):
        text = Path(settings["tokenFile"]).read_text()
        if text != text.strip() or "token" in settings:
            settings["token"] = text
            del settings["tokenFile"]
    if settings.get("token"):
        settings["token"] = str(settings["token"]).strip()
    plugin = settings.get("exec") or {}
    if "/" in plugin.get("command", ""):  # other commands are on the PATH
        plugin["command"] = str(folder / plugin["command"])
    return copied


def _make_kubeconfig(name: str, entries: dict[str, Any]) -> dict[str, Any]:
    """Return the content of a kubeconfig that has only these entries of one context, with absolute paths.

    ``name`` is the context, and becomes ``current-context``. ``entries`` has one entry each under ``contexts``,
    ``clusters`` and perhaps ``users``.
    """
    lists = {kind: [_resolve(entry)] for kind, entry in entries.items()}
    return {"apiVersion": "v1", "kind": "Config", "current-context": name, "users": [], **lists}


def write_portable_kubeconfig(config: ClientConfig, folder: str) -> str:
    """Return the path of a kubeconfig with this context that kubernetes.core can use, and write one if needed.

    kubernetes.core reads only one file, and copies it to another directory. So if several files are joined, or if there
    are relative paths or a token that needs trimming, a private kubeconfig with the credential is written into
    ``folder``, and is not deleted here. Otherwise the result is the absolute path of the user's own file. Raises
    ModuleError if a file must be written and ``folder`` is empty.
    """
    paths = [path for path in config.kubeconfig.split(os.pathsep) if path]
    entries = _find_entries(config.kubeconfig, config.context)
    content = _make_kubeconfig(config.context, entries)
    if len(paths) == 1 and all(content[kind] == [entry.value] for kind, entry in entries.items()):
        return str(Path(paths[0]).expanduser().absolute())
    if not folder:
        raise ModuleError(
            f"{config.context}: cannot use {config.kubeconfig} with kubernetes.core on this host, because it has "
            "several files or relative paths. Make one file with 'kubectl config view --flatten', and set "
            "kubeblocks_kubeconfig."
        )
    with tempfile.NamedTemporaryFile("w", dir=folder, prefix="kubeconfig.", delete=False) as file:
        json.dump(content, file)
    return file.name


def _load(configuration: Any, content: dict[str, Any]) -> None:
    """Set the server and the credential in ``configuration`` from a kubeconfig that has one context.

    Certificates and keys are written to temporary files, and tokens are remembered as secrets to hide in output.
    Nothing is written back to the user's kubeconfig. Raises ValueError if the token has an invalid character.
    """
    folder = _KEY_FOLDERS[-1] if _KEY_FOLDERS else None
    # The package remembers the name of a file before it has written it. Another thread with the same certificate or key
    # would read an empty file.
    with _FILE_LOCK:
        for group, name in _FILES:
            for entry in content[f"{group}s"]:
                with suppress(*_KUBECONFIG_ERRORS):  # the loader below raises the same error
                    FileOrData(entry[group], name, temp_file_path=folder).as_file()
    KubeConfigLoader(content, config_base_path="", temp_file_path=folder).load_and_set(configuration)
    tokens = [value.partition(" ")[2] for value in configuration.api_key.values() if value]
    remember_secrets(tokens)
    if not all(token.isascii() and token.isprintable() for token in tokens):  # a library would print it, escaped
        raise ValueError("the token of its user has a line break or another invalid character. Copy it again")


def _list_secrets(user: dict[str, Any]) -> list[str]:
    """Return the password of a user in a kubeconfig, and the tokens and secrets of its ``auth-provider``.

    These are not sent as they are. The user's own ``token`` and key are not listed.
    """
    provider = (user.get("auth-provider") or {}).get("config") or {}
    values = [user.get("password"), *(value for name, value in provider.items() if name.endswith(("token", "secret")))]
    return [str(value) for value in values if value]


def _load_with_plugin(configuration: Any, content: dict[str, Any], plugin: CredentialPlugin) -> None:
    """Set the server in ``configuration``, and install a hook that gets the credential from a plugin.

    The plugin does not run until the first request, so that it delays only the requests to its own context.
    """
    current: dict[str, Any] = {}

    def refresh(configuration: Any) -> None:
        nonlocal current
        credential = plugin.get_credential()
        if credential is current:
            return
        user = dict(content["users"][0]["user"]) | (
            {"token": credential["token"].strip()} if credential.get("token") else {}
        )
        for name, field in (("client-certificate", "clientCertificateData"), ("client-key", "clientKeyData")):
            if credential.get(field):
                user[f"{name}-data"] = base64.b64encode(credential[field].encode()).decode()
        _load(configuration, {**content, "users": [{**content["users"][0], "user": user}]})
        configuration.refresh_api_key_hook = refresh  # _load has let the package kubernetes replace the hook
        current = credential

    _load(configuration, content)
    configuration.api_key["authorization"] = ""  # the package calls the hook only if there is a value
    configuration.refresh_api_key_hook = refresh


@dataclass(frozen=True)
class Access:
    """Hold the address, the credential and the other settings with which one API server is reached."""

    configuration: Any  # the Configuration of the package kubernetes
    uses_plugin: bool  # whether a credential plugin supplies the credential
    proxy_url: str  # the HTTP proxy that the kubeconfig names, or empty
    user: str  # the user to impersonate, or empty

    def choose_proxy(self) -> Proxy | None:
        """Configure requests to use the HTTP proxy that kubectl would use, and return it, or None if there is none.

        Raises ValueError if the URL of the HTTP proxy is invalid or not supported.
        """
        proxy = choose_proxy(self.configuration.host, self.proxy_url, os.environ)
        self.configuration.proxy = proxy.url if proxy else None
        self.configuration.no_proxy = ""
        self.configuration.proxy_headers = make_headers(proxy_basic_auth=proxy.user) if proxy and proxy.user else None
        remember_secrets([proxy.user.partition(":")[2]] if proxy else [])
        return proxy

    def make_tls_context(self) -> ssl.SSLContext:
        """Return the TLS settings with the CA and the client certificate, for requests and for commands in Pods.

        As with kubectl, the chain, the dates and the name of the server's certificate are verified, and the CA may be
        an intermediate one. Raises SSLError or OSError if a certificate or the key cannot be loaded.
        """
        configuration = self.configuration
        context = ssl.create_default_context(cafile=configuration.ssl_ca_cert)
        # Strict verification demands extensions that the CAs of older clusters lack.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.hostname_checks_common_name = False
        if not configuration.verify_ssl:  # the kubeconfig has insecure-skip-tls-verify
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        if configuration.cert_file:
            context.load_cert_chain(configuration.cert_file, configuration.key_file, _refuse_passphrase)
        return context


def _refuse_passphrase() -> NoReturn:
    """Raise SSLError in the place of OpenSSL's question for the passphrase of a key, which nobody would see."""
    raise ssl.SSLError("the key is encrypted")


def load_access(config: ClientConfig) -> Access:
    """Read from the kubeconfig how the API server of a context is reached, without contacting the server.

    Raises ApiError with the verb ``find`` if the kubeconfig does not have the context, and with the verb ``read`` if
    the context has something invalid or unsupported.
    """
    configuration = kubernetes_client.Configuration()
    try:
        content = _make_kubeconfig(config.context, _find_entries(config.kubeconfig, config.context))
        user = (content["users"][0]["user"] if content["users"] else None) or {}
        remember_secrets(_list_secrets(user))
        if unsupported := [name for name in ("as-groups", "as-uid", "as-user-extra") if user.get(name)]:
            raise ValueError(f"{', '.join(unsupported)} of its user is not supported, only as")
        proxy_url = content["clusters"][0]["cluster"].pop("proxy-url", None) or ""
        plugin = user.pop("exec", None)
        uses_plugin = bool(plugin) and not user.keys() & {"auth-provider", "token", "tokenFile"}  # these override it
        if uses_plugin:
            cluster = content["clusters"][0]["cluster"]
            _load_with_plugin(configuration, content, CredentialPlugin(config.context, plugin, cluster, config.timeout))
        else:
            _load(configuration, content)
        access = Access(configuration, uses_plugin, proxy_url, str(user.get("as") or ""))
        access.choose_proxy()
    except _KUBECONFIG_ERRORS as problem:
        names = list_contexts(config.kubeconfig)
        if config.context in names or isinstance(problem, OSError):
            reason = hide_entry(str(problem))
            raise ApiError(config.context, "read", f"kubeconfig {config.kubeconfig}", reason) from problem
        known = ", ".join(names) or "no contexts"
        is_of_root = "SUDO_USER" in os.environ and config.kubeconfig == str(Path.home() / ".kube" / "config")
        raise ApiError(
            config.context,
            "find",
            f"context {config.context!r} in kubeconfig {config.kubeconfig}",
            f"it has {known}",
            hint="Add the context, or set kubeblocks_context or kubeblocks_kubeconfig for this host."
            + (" This is the kubeconfig of root. To use yours, set become: false." if is_of_root else ""),
        ) from problem
    return access


def list_contexts(kubeconfig: str) -> list[str]:
    """Return the sorted names of the contexts in a kubeconfig, or in several joined as in ``KUBECONFIG``.

    The list is empty if the kubeconfig cannot be read.
    """
    if not any(Path(path).expanduser().exists() for path in kubeconfig.split(os.pathsep)):
        return []
    try:
        merged = _load_kubeconfig(kubeconfig)
        return sorted(context["name"] for context in merged.safe_get("contexts") or [])
    except _KUBECONFIG_ERRORS:
        return []


def get_server_and_ca(kubeconfig: str, context: str) -> tuple[str, str]:
    """Return the URL of the API server and the CA of a context, as the kubeconfig has them.

    The CA is base64 data or a path. A value is "" if it is not set or cannot be read. No command or file that the
    kubeconfig names is used, so the kubeconfig may belong to another user.
    """
    try:
        merged = _load_kubeconfig(kubeconfig)
        names = {entry["name"]: entry["context"]["cluster"] for entry in merged.safe_get("contexts") or []}
        clusters = {entry["name"]: entry["cluster"] for entry in merged.safe_get("clusters") or []}
        cluster = clusters[names[context]]
        ca = cluster.safe_get("certificate-authority-data") or cluster.safe_get("certificate-authority") or ""
        return str(cluster.safe_get("server") or "").rstrip("/"), str(ca)
    except (*_KUBECONFIG_ERRORS, KeyError):
        return "", ""


def make_client_config(connection: Connection, timeout: float) -> ClientConfig:
    """Return the ClientConfig with the context, the kubeconfig and the ``timeout`` in seconds for a connection.

    If ``connection`` has a ``kubeconfig_context``, that context is used, ``context`` is its name in KubeBlocks, and
    ``pinned_uid`` is the only cluster that may be written to. Otherwise ``context`` is used, and no identity is passed
    on. The kubeconfig is by default that of kubectl. No file is read.
    """
    kubeconfig = connection.kubeconfig or get_default_kubeconfig()
    if not connection.kubeconfig_context:
        return ClientConfig(connection.context, kubeconfig, timeout)
    return ClientConfig(connection.kubeconfig_context, kubeconfig, timeout, connection.context, connection.pinned_uid)


def get_default_kubeconfig() -> str:
    """Return the kubeconfig that kubectl would use: the value of ``KUBECONFIG``, or else ``~/.kube/config``."""
    return os.environ.get("KUBECONFIG") or str(Path.home() / ".kube" / "config")
