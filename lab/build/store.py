"""Keep finished builds in a cache, in which the name of each build contains a hash of its sources."""

import fcntl
import hashlib
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from lab.settings import cache_root

Log = Callable[[str], None]
_REPORT_INTERVAL = 9.0  # seconds. Two blocks in a row can double the pause, and 20 s without output are too long


@contextmanager
def reporting(log: Log, what: str, usual_seconds: int, progress: Callable[[], str] = str) -> Iterator[None]:
    """Log every few seconds while the block runs what it does, how far it is, and how long it usually takes.

    ``progress`` returns a text that stands before the seconds, such as ``"10 of 80 packages, "``.
    """
    ended, started = threading.Event(), time.monotonic()

    def report() -> None:
        while not ended.wait(_REPORT_INTERVAL):
            seconds = time.monotonic() - started
            log(f"{what}: {progress()}{seconds:.0f} s so far, usually {usual_seconds} s")

    thread = threading.Thread(target=report, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def content_key(parts: Iterable[str | bytes | Path]) -> str:
    """Return a hash of texts, bytes and the contents of files, as 16 hexadecimal digits."""
    digest = hashlib.sha256()
    for part in parts:
        data = part.read_bytes() if isinstance(part, Path) else part.encode() if isinstance(part, str) else part
        digest.update(len(data).to_bytes(8, "big"))  # ["ab"] and ["a", "b"] must differ
        digest.update(data)
    return digest.hexdigest()[:16]


def build_path(kind: str, name: str, key: str) -> Path:
    """Return the folder ``kind/name-key`` of a build in the cache, whether or not the build exists."""
    return cache_root() / kind / f"{name}-{key}"


def build_once(kind: str, name: str, key: str, make: Callable[[Path], None], log: Log) -> Path:
    """Return the folder ``kind/name-key`` in the cache, and let ``make`` build it first if it does not exist.

    ``make`` fills an empty temporary folder, which is renamed afterwards, so an interrupted build starts from scratch.
    Other processes wait for a build of the same name. After a build, only the three latest builds of the name are kept.
    """
    target = build_path(kind, name, key)
    if target.is_dir():
        return target
    target.parent.mkdir(parents=True, exist_ok=True)
    with (target.parent / f".{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if target.is_dir():
            return target
        started = time.monotonic()
        partial = target.with_name(f".{target.name}.partial")
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir()
        try:
            make(partial)
        except BaseException:
            shutil.rmtree(partial, ignore_errors=True)
            raise
        partial.rename(target)
        seconds = time.monotonic() - started
        if seconds >= 1:
            log(f"{name}: built in {seconds:.0f} s")
        _remove_old_builds(target, name)
    return target


def _remove_old_builds(target: Path, name: str, keep: int = 3) -> None:
    """Delete all but the latest builds of a name, so that the cache does not grow without limit."""
    builds = [path for path in target.parent.glob(f"{name}-*") if len(path.name) == len(target.name)]
    builds.sort(key=lambda path: path.stat().st_mtime, reverse=True)
    for old in builds[keep:]:
        with suppress(OSError):
            shutil.rmtree(old)
