# Private to this collection.
"""Run the keeper, a program in a data plane that gives the members of one database their Pods back.

The operator cannot create a Pod while the control plane is down, or while another data plane is dead and not marked.
And it never replaces a Pod that has ended. So the keeper saves the Pod of each member in a ConfigMap, deletes a Pod
that has ended, and creates the saved Pod if the operator does not create any.

Kubernetes allows only one Pod of a name, and the keeper never forces a deletion. So no member can run twice.

This file is the whole program, and may only import the standard library. Its arguments are the name of the ConfigMap,
and the names of the members.
"""

from __future__ import annotations

import json
import logging
import os
import signal
import ssl
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from http import HTTPStatus
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any, NamedTuple

Body = dict[str, Any]  # an object of Kubernetes
# A key of the ConfigMap is the name of a member with one of these suffixes. Playbooks write PAUSED, with their reason.
SAVED = ".json"
PAUSED = ".paused"
OPERATOR_SECONDS = 15.0  # the keeper waits so long, so that the operator can create a missing Pod first
LOG_FORMAT = "%(asctime)s %(levelname)s: %(message)s"
_LONGEST_WAIT_SECONDS = 900.0
_ROUND_SECONDS = 3.0
_REQUEST_SECONDS = 10.0
_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
ROLE_LABEL = "kubeblocks.io/role"  # it says whether the member led when the Pod was saved
# These belong to one run of a Pod. The API server refuses them in a new one, or they would tie it to its old node.
_FIELDS_OF_A_RUN = ("nodeName", "activeDeadlineSeconds", "ephemeralContainers", "priority", "preemptionPolicy")
_logger = logging.getLogger(__name__)


class Saved(NamedTuple):
    """Hold the Pod of a member as the keeper has saved it, with the UIDs of that Pod and of its claim."""

    claim_uid: str
    pod_uid: str
    pod: Body  # the manifest from which the Pod can be created again


class Seen(NamedTuple):
    """Hold what the keeper finds of a member in one round. What does not exist is None."""

    claim: Body | None
    pod: Body | None
    saved: Saved | None
    is_paused: bool


class Step(Enum):
    """Name what the keeper can do with the Pod of a member in one round."""

    NOTHING = "nothing"
    SAVE = "save"
    DELETE = "delete"
    CREATE = "create"


def get_claim_name(member: str) -> str:
    """Return the name of a member's PersistentVolumeClaim, such as ``data-db-postgresql-0``."""
    return f"data-{member}"


def has_ended(pod: Mapping[str, Any]) -> bool:
    """Return whether a Pod has the phase Failed or Succeeded, and so will never run again."""
    return (pod.get("status") or {}).get("phase") in ("Failed", "Succeeded")


def _is_being_deleted(body: Body) -> bool:
    """Return whether an object has a ``deletionTimestamp``."""
    return "deletionTimestamp" in body["metadata"]


def is_ready(pod: Body) -> bool:
    """Return whether the condition Ready of a Pod is true."""
    conditions = (pod.get("status") or {}).get("conditions") or []
    return any(each["type"] == "Ready" and each["status"] == "True" for each in conditions)


def make_saved(claim: Body, pod: Body) -> Saved:
    """Return what the keeper saves of a member: the UIDs of its claim and its Pod, and a manifest for a new Pod.

    The manifest lacks the status, the label of the role, and the fields of one run, such as ``nodeName``.
    """
    metadata = pod["metadata"]
    labels = {key: value for key, value in metadata.get("labels", {}).items() if key != ROLE_LABEL}
    # With blockOwnerDeletion, some API servers demand a right on the owner, whose kind a data plane does not know.
    owners = [
        {key: value for key, value in owner.items() if key != "blockOwnerDeletion"}
        for owner in metadata.get("ownerReferences", [])
    ]
    kept = {"name": metadata["name"], "labels": labels, "ownerReferences": owners}
    kept["annotations"] = metadata.get("annotations", {})
    spec = {key: value for key, value in pod["spec"].items() if key not in _FIELDS_OF_A_RUN}
    body = {"apiVersion": "v1", "kind": "Pod", "metadata": kept, "spec": spec}
    return Saved(claim["metadata"]["uid"], metadata["uid"], body)


def parse_saved(data: Mapping[str, str], member: str) -> Saved | None:
    """Return the saved Pod of a member from the data of the keeper's ConfigMap, or None if it is missing or invalid."""
    try:
        values = json.loads(data[member + SAVED])
        saved = Saved(*(values[name] for name in Saved._fields))  # a later release may save more
        return saved if saved.pod["metadata"]["name"] == member else None
    except (LookupError, TypeError, ValueError):
        return None


def choose_step(seen: Seen) -> Step:
    """Decide whether the keeper saves, deletes or creates the Pod of a member, or does nothing.

    Nothing is done unless the member's claim exists and is not being deleted. A missing Pod is only created for the
    claim with which it was saved. A Pod that has ended is deleted once it is saved. For a paused member, the Pod is
    only saved.
    """
    # A claim that is being deleted lasts as long as its Pod, so even an ended Pod may be keeping the only data left.
    if seen.claim is None or _is_being_deleted(seen.claim):
        return Step.NOTHING
    if seen.pod is None:
        is_same_volume = seen.saved is not None and seen.saved.claim_uid == seen.claim["metadata"]["uid"]
        return Step.CREATE if is_same_volume and not seen.is_paused else Step.NOTHING
    if _is_being_deleted(seen.pod):
        return Step.NOTHING
    if seen.saved != make_saved(seen.claim, seen.pod):
        return Step.SAVE
    return Step.DELETE if has_ended(seen.pod) and not seen.is_paused else Step.NOTHING


def choose_wait(attempts: int) -> float:
    """Return the seconds for which a Pod must be missing before the keeper creates it.

    ``attempts`` is the number of Pods that the keeper has created since one was last ready. From three attempts on, the
    wait of 15 seconds doubles each time, up to 15 minutes. The reason is that the operator deletes such a Pod at once
    if somebody has stopped the database, and the keeper should not fight with the operator.
    """
    return min(_LONGEST_WAIT_SECONDS, OPERATOR_SECONDS * 2.0 ** min(max(0, attempts - 2), 10))


def parse_problem(log: str) -> str:
    """Return the text after ``WARNING:`` in ``log``, the last line of a keeper's log, or "" if it is no warning.

    That text says why the keeper has failed in its latest round.
    """
    return log.partition(" WARNING: ")[2].strip()


def _parse_refusal(answer: bytes) -> str:
    """Return the reason in an error response of the API server, as one line."""
    text = answer.decode(errors="replace")
    with suppress(LookupError, TypeError, ValueError):
        text = str(json.loads(text)["message"])
    return " ".join(text.split())


class Api:
    """Send requests to the API server of this cluster, for the objects in the namespace of the keeper's Pod."""

    def __init__(self) -> None:
        self._root = f"/api/v1/namespaces/{(_ACCOUNT / 'namespace').read_text()}"
        self._connection: HTTPSConnection | None = None

    def call(self, method: str, path: str, body: Body | None = None) -> Body | None:
        """Send one request with the keeper's token, and return the object with which the API server answers.

        ``path`` is relative to the namespace, such as ``pods/db-postgresql-0``. Returns None if the object does not
        exist (404), or if somebody else has created or replaced it first (409). Raises OSError for any other failure.
        """
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {(_ACCOUNT / 'token').read_text()}", "Content-Type": kind}
        connection = self._connection or self._connect()
        self._connection = None
        try:
            connection.request(method, f"{self._root}/{path}", json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            answer = response.read()
        except (OSError, HTTPException) as problem:
            connection.close()
            raise ConnectionError(f"{method} {path}: {problem!r}") from problem
        self._connection = connection
        if response.status in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
            return None
        if response.status >= HTTPStatus.MULTIPLE_CHOICES:
            raise ConnectionError(f"{method} {path}: {_parse_refusal(answer)}")
        return dict(json.loads(answer))

    @staticmethod
    def _connect() -> HTTPSConnection:
        """Return a new HTTPS connection to the API server that trusts the CA of the Pod's ServiceAccount."""
        context = ssl.create_default_context(cafile=_ACCOUNT / "ca.crt")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # the CAs of older clusters lack extensions that it demands
        address = (os.environ["KUBERNETES_SERVICE_HOST"], int(os.environ["KUBERNETES_SERVICE_PORT"]))
        return HTTPSConnection(*address, timeout=_REQUEST_SECONDS, context=context)


@dataclass
class Keeper:
    """Watch one member, save its Pod, and replace the Pod when it has ended or is missing."""

    api: Api
    config_map: str
    member: str
    missing_since: float | None = None  # since when the Pod is missing, by the monotonic clock
    attempts: int = 0  # see choose_wait

    def read(self) -> Seen:
        """Read the member's claim, its Pod, its saved Pod and whether it is paused. Raises OSError.

        The claim is read before the Pod, so that an old Pod is never saved for a new claim.
        """
        claim = self.api.call("GET", f"persistentvolumeclaims/{get_claim_name(self.member)}")
        pod = self.api.call("GET", f"pods/{self.member}")
        data = (self.api.call("GET", f"configmaps/{self.config_map}") or {}).get("data", {})
        return Seen(claim, pod, parse_saved(data, self.member), is_paused=self.member + PAUSED in data)

    def take_step(self) -> None:
        """Read the state of the member once, and save, delete or create its Pod if that is due. Raises OSError."""
        seen = self.read()
        step = choose_step(seen)
        if seen.pod and is_ready(seen.pod):
            self.attempts = 0
        if step is not Step.CREATE:
            self.missing_since = None
        if step is Step.SAVE and seen.claim and seen.pod:
            text = json.dumps(make_saved(seen.claim, seen.pod)._asdict())
            self.api.call("PATCH", f"configmaps/{self.config_map}", {"data": {self.member + SAVED: text}})
        elif step is Step.DELETE and seen.pod:
            options = {"preconditions": {"uid": seen.pod["metadata"]["uid"]}}
            if self.api.call("DELETE", f"pods/{self.member}", options):
                _logger.info("deleted the Pod of %s, which has ended", self.member)
        elif step is Step.CREATE and seen.saved:
            self._create_when_due(seen.saved)

    def _create_when_due(self, saved: Saved) -> None:
        """Create the saved Pod if the member has had no Pod for as long as ``choose_wait`` demands.

        This never sleeps: the first call notes the time, and a later call creates the Pod and counts the attempt.
        """
        if self.missing_since is None:
            self.missing_since = time.monotonic()
        if time.monotonic() - self.missing_since < choose_wait(self.attempts):
            return
        if self.api.call("POST", "pods", saved.pod):
            _logger.info("created the Pod of %s, because the operator has not", self.member)
            self.attempts += 1
        self.missing_since = None


def take_round(keepers: Sequence[Keeper], *, has_failed: bool) -> bool:
    """Let each keeper take one step for its member, log the failures, and return whether there were any.

    ``has_failed`` is the result of the round before. The log ends with a warning for as long as steps fail, and the
    playbook status reports that warning.
    """
    problems = []
    for keeper in keepers:
        try:
            keeper.take_step()
        except OSError as problem:
            problems.append(f"cannot keep {keeper.member}: {problem}")
    for text in problems:
        _logger.warning("%s", text)
    if has_failed and not problems:
        _logger.info("works again")
    return bool(problems)


def main() -> None:
    """Keep the members that the command line names, with 3 seconds between rounds, until a signal ends the program."""
    logging.basicConfig(level=logging.INFO, format=LOG_FORMAT)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # the first process of a container would ignore it
    config_map, *members = sys.argv[1:]
    api = Api()
    keepers = [Keeper(api, config_map, member) for member in members]
    has_failed = False
    while True:
        has_failed = take_round(keepers, has_failed=has_failed)
        time.sleep(_ROUND_SECONDS)


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
