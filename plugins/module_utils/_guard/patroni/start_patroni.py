# Private to this collection.
"""Start Patroni with its patches, as soon as the guard knows that this is safe for the member's volume."""

from __future__ import annotations

import faulthandler
import json
import os
import signal
import sys
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from typing import Any

from ..election import election
from ..election.election import EMPTY, State
from ..election.keys import Etcd
from ..election.peers import Peers, ask_own_guard
from ..files import delete_data, link_data, write_file
from ..passwords import get_password, list_passwords
from ..places import (
    API_USER,
    BOOTSTRAP,
    CONFIGURATION,
    COPY_PASSWORD,
    FILES,
    HELD,
    PATRONI_FILE,
    REFUSED,
    RESTORE_SOURCE,
    SERVICE,
    SERVICE_FILE,
    STOP,
    list_etcd_hosts,
    read_run,
)
from . import patches
from .patroni_api import answers, send

_NAME = Path("/proc/self/comm")
_PAUSE = 0.1
_FILE_SECONDS = 0.5
_ETCD_SECONDS = 0.5
_REFUSAL_SECONDS = 10.0  # between two attempts with data that Patroni refuses
_HEALTH = "/health?exclude=NOSPACE"  # an etcd that is full still serves logins and reads
_TIMEOUTS = ("keepalives_idle=3", "keepalives_interval=1", "keepalives_count=3", "tcp_user_timeout=6000")


def order_etcd_hosts(failed_host: str = "") -> str:
    """Return the ``HOST:PORT`` of all etcd members, joined by commas and with a healthy one first.

    This is a value for the variable ``PATRONI_ETCD3_HOSTS``. Patroni logs in at the first etcd member alone, so it does
    not start if that member is down or has no quorum. The search begins with the etcd member in this cluster. If the
    last login has failed at ``failed_host``, it begins after that host, because a member can be healthy and still too
    slow for Patroni.

    Raises ConnectionError with the reason for each member if none is healthy.
    """
    hosts = [*list_etcd_hosts()]
    reasons = []
    if failed_host in hosts:
        following = hosts.index(failed_host) + 1
        hosts = hosts[following:] + hosts[:following]
    for host in hosts:
        try:
            status, body = send(host, _HEALTH)
        except OSError as problem:
            reasons.append(f"{host}: {problem}")
            continue
        if status == HTTPStatus.OK:
            return ",".join(dict.fromkeys([host, *hosts]))
        reasons.append(f"{host}: {' '.join(body.decode(errors='replace').split())}")
    raise ConnectionError(f"no member of etcd is healthy ({'; '.join(reasons)})")


def _limit_sessions() -> None:
    """Give Patroni's SQL sessions TCP timeouts, by writing a service file of libpq and naming it in the environment.

    Without them, its main loop would wait for hours for a lost primary.
    """
    write_file(SERVICE_FILE, "\n".join([f"[{SERVICE['PGSERVICE']}]", *_TIMEOUTS, ""]))
    os.environ.update(SERVICE)


def _hears_a_member() -> bool:
    """Check whether the guard says that this member is the elected primary, and hears another member."""
    own = ask_own_guard()[0]
    return own is not None and election.is_winner(own) and len(own.unreachable) < election.MEMBERS - 1


def _await_data_or_source() -> State:
    """Wait until this member has data, may create the database, or may copy a primary, and return its state.

    With an empty volume and an empty etcd, Patroni would create a second database.
    """
    while True:
        own = ask_own_guard()[0]
        if own and (own.role != EMPTY or election.may_create(own) or COPY_PASSWORD.exists()):
            return own
        time.sleep(_PAUSE)


def _await_start(failed_host: str) -> tuple[State, str]:
    """Wait until Patroni can start safely, and return the member's state and a value for ``PATRONI_ETCD3_HOSTS``.

    The member must have data, or be allowed to create the database or to copy a primary, and an etcd member must be
    healthy. That one comes first in the value. ``failed_host``, at which the last login has failed, is tried last. The
    wait has no time limit.

    Without etcd, Patroni would end the container, and the kubelet would soon wait five minutes before each start.
    """
    sys.stderr.write("Patroni starts when this volume has data, or when both other guards have answered\n")
    logged = ""
    while True:
        try:
            return _await_data_or_source(), order_etcd_hosts(failed_host)
        except ConnectionError as problem:
            if str(problem) != logged:
                logged = str(problem)
                sys.stderr.write(f"Patroni waits, because {logged}. If that lasts, run status\n")
            time.sleep(_ETCD_SECONDS)


def _prepare_creation() -> None:
    """Delete this member's data, and give Patroni an empty data directory for a new database.

    If an interrupted creation has left data, or a restore is requested, this first deletes the key ``initialize`` from
    the coordinator, and waits for that without a time limit. Patroni would not begin again with that key. Otherwise the
    key stays: if all three volumes are lost, no empty database must take their place.
    """
    while any(FILES.glob("*")) or RESTORE_SOURCE.exists():
        try:
            Etcd(Peers()).delete("initialize")
            break
        except OSError as problem:
            sys.stderr.write(f"{problem}\n")
            time.sleep(1)
    delete_data()
    FILES.mkdir()
    link_data()


def _make_file(bootstrap: Mapping[str, Any]) -> str:
    """Return the text of Patroni's configuration file, with the present passwords and the ``bootstrap`` part.

    The text is JSON. ``bootstrap`` is empty, or has the one key ``bootstrap``, and is merged in at the top level.
    """
    configuration = json.loads(CONFIGURATION.read_text())
    configuration["restapi"]["authentication"] = {"username": API_USER, "password": get_password(API_USER)}
    configuration["etcd3"]["password"] = get_password("etcd")
    return json.dumps(configuration | bootstrap)


def _update_file(bootstrap: Mapping[str, Any]) -> None:
    """Keep Patroni's configuration file up to date for ever, and make Patroni reload it after each change.

    The file changes when a password does, and loses its ``bootstrap`` part when the database has been created.
    """
    while True:
        time.sleep(_PAUSE if bootstrap else _FILE_SECONDS)
        if bootstrap and (own := ask_own_guard()[0]) and own.number:
            bootstrap = {}
        with suppress(OSError):  # its files are just being replaced
            if (text := _make_file(bootstrap)) != PATRONI_FILE.read_text():
                write_file(PATRONI_FILE, text)
                _await_handler()
                os.kill(os.getpid(), signal.SIGHUP)


def _await_handler() -> None:
    """Wait until Patroni has installed its handler for SIGHUP, because that signal would end it before."""
    while not callable(signal.getsignal(signal.SIGHUP)):
        time.sleep(_PAUSE)


def _run_patroni(etcd_hosts: str) -> None:
    """Run Patroni in this process, and start this program again if Patroni fails to log in to etcd or exits early.

    ``etcd_hosts`` is the value for ``PATRONI_ETCD3_HOSTS``. Patroni exits if the data is not that of this database. The
    container must stay then, or ``repair`` could not get in.
    """
    variables = dict(os.environ)  # Patroni removes its own
    os.environ["PATRONI_ETCD3_HOSTS"] = etcd_hosts
    from patroni.__main__ import main as run_patroni

    sys.argv = ["patroni", str(PATRONI_FILE)]
    next_start = [sys.executable, "-m", f"{__package__}.start_patroni"]
    try:
        run_patroni()
    except patches.EtcdLoginError as problem:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        sys.stderr.write(f"Patroni cannot log in to etcd, and is started again: {problem}\n")
        next_start.append(etcd_hosts.partition(",")[0])
        time.sleep(_ETCD_SECONDS)
    except SystemExit as end:
        if not end.code:
            raise
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        sys.stderr.write("Patroni has exited, and is started again. If that goes on, run repair\n")
        _NAME.write_text(REFUSED)
        time.sleep(_REFUSAL_SECONDS)
    else:
        return
    os.execve(sys.executable, next_start, variables)  # noqa: S606


def _stay_held() -> None:
    """Wait for as long as a playbook holds this member, and stop its PostgreSQL if that still runs.

    PostgreSQL runs without Patroni if the guard has killed Patroni, and the next Patroni has waited for etcd since.
    """
    while STOP.exists():
        _NAME.write_text(HELD)
        run, status = read_run()
        if run and status != "stopping":
            with suppress(ProcessLookupError):
                os.kill(int(run.split()[0]), signal.SIGINT)  # a fast shutdown, as Patroni would ask for
        time.sleep(_PAUSE)


def main(failed_host: str = "") -> None:
    """Wait until the member may start, patch Patroni, write its configuration file, and run it.

    ``failed_host`` is the etcd member at which the previous Patroni could not log in, as ``HOST:PORT``. If this member
    is the one that creates the database, any data on its volume is deleted first.
    """
    faulthandler.register(signal.SIGQUIT)  # see launcher.py
    _stay_held()
    _NAME.write_text("patroni")
    patches.fix_etcd_errors()
    patches.give_up_first_login()
    patches.drop_token_after_errors()
    patches.try_etcd_passwords(lambda: list_passwords("etcd"))
    patches.return_to_etcd_member(next(iter(list_etcd_hosts())), lambda host: answers(host, "/health", 0.5))
    patches.widen_failsafe(_hears_a_member)
    patches.keep_slots_on_their_timeline()
    patches.limit_headers()
    patches.verify_members()
    patches.notice_stop_at_once()
    _limit_sessions()
    own, etcd_hosts = _await_start(failed_host)
    is_creator = election.may_create(own)
    bootstrap = {"bootstrap": json.loads(BOOTSTRAP.read_text())} if is_creator else {}
    write_file(PATRONI_FILE, _make_file(bootstrap))
    if is_creator:
        _prepare_creation()
    threading.Thread(target=_update_file, args=[bootstrap], daemon=True).start()
    _run_patroni(etcd_hosts)


if __name__ == "__main__":
    main(*sys.argv[1:])
