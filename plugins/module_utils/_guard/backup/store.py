# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Read and write the objects of backups in the store with rclone, which encrypts their contents."""

from __future__ import annotations

import hashlib
import json
import os
import re
import select
import subprocess
import tempfile
import time
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Any

from ..files import write_file
from ..places import RCLONE, STORE_SETTINGS, TEMPORARY
from .archive import Archive, find_latest_history

CHUNK = 2**20
SECRET_SETTINGS = ("access_key_id", "secret_access_key", "key")
_POLL_SECONDS = 0.2
_GZIP = 31  # as zlib names that format


class StoreError(Exception):
    """Report that the store cannot be used, or that an object in it is damaged. The message has no secrets."""


def read_settings() -> dict[str, Any]:
    """Return the settings of the store from the mounted Secret, or raise StoreError if it cannot be read.

    ``make_store_settings`` in rules/backups.py defines the keys, some of which have secrets. The kubelet replaces the
    settings while the Pod runs.
    """
    try:
        return dict(json.loads(STORE_SETTINGS.read_text()))
    except OSError as problem:
        raise StoreError("this Pod lacks the Secret with the settings of the store") from problem


def compress(content: bytes) -> bytes:
    """Compress these bytes in the format of gzip, at the fastest level."""
    compressor = zlib.compressobj(1, wbits=_GZIP)
    return compressor.compress(content) + compressor.flush()


def decompress(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the decompressed content of these chunks, and raise StoreError unless they are a whole gzip file."""
    decompressor = zlib.decompressobj(_GZIP)
    try:
        for chunk in chunks:
            yield decompressor.decompress(chunk, CHUNK)
            while decompressor.unconsumed_tail:
                yield decompressor.decompress(decompressor.unconsumed_tail, CHUNK)
        yield decompressor.flush()
    except zlib.error as problem:
        raise StoreError(f"a file is damaged ({problem})") from problem
    if not decompressor.eof:
        raise StoreError("a file is damaged (its end is missing)")


def _make_variables(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return the environment variables that define rclone's remote ``store:``, which is the encrypted bucket.

    ``settings`` is the result of ``read_settings``. The obscured key and the CA are kept in temporary files for this.
    """
    style = settings["addressing_style"] or ("path" if settings["endpoint_url"] else "virtual")
    values = {
        "s3_type": "s3",
        "s3_provider": "Other" if settings["endpoint_url"] else "AWS",
        "s3_endpoint": settings["endpoint_url"],
        "s3_region": settings["region"],
        "s3_force_path_style": str(style == "path"),
        "s3_access_key_id": settings["access_key_id"],
        "s3_secret_access_key": settings["secret_access_key"],
        "s3_no_check_bucket": "true",
        "store_type": "crypt",
        "store_remote": f"s3:{settings['bucket']}",
        "store_filename_encryption": "off",
        "store_password": _keep(settings["key"], _obscure).read_text(),
    }
    variables = {f"RCLONE_CONFIG_{name.upper()}": value for name, value in values.items()}
    own_ca = {"RCLONE_CA_CERT": str(_keep(settings["ca"], str))} if settings["ca"] else {}
    return {**variables, **own_ca, "RCLONE_CONFIG": os.devnull, "HOME": str(TEMPORARY)}


def _keep(text: str, convert: Callable[[str], str]) -> Path:
    """Write ``convert(text)`` to a temporary file that is named by the hash of ``text``, and return its path.

    If that file exists already, ``convert`` is not called.
    """
    path = TEMPORARY / f"store-{hashlib.sha256(text.encode()).hexdigest()}"
    if not path.exists():
        own = path.with_suffix(f".{os.getpid()}")
        write_file(own, convert(text))
        own.replace(path)
    return path


def _obscure(key: str) -> str:
    """Return the encryption key in the obscured form, which is the only one in which rclone takes a password."""
    done = subprocess.run([RCLONE, "obscure", "-"], input=key, capture_output=True, text=True, check=True)
    return done.stdout.strip()


class Store:
    """Read and write the objects in one folder of the bucket, by default the archive of this database.

    All methods raise StoreError, and paths are relative to the folder. A request fails if rclone neither reads nor
    writes for ``seconds``, because its own timeouts do not end a request that hangs. It also fails if ``is_cancelled``
    returns True while it waits.
    """

    def __init__(self, folder: str = "", seconds: float = 300, is_cancelled: Callable[[], bool] = bool) -> None:
        self.settings = read_settings()
        self.folder: str = folder or self.settings["archive"]
        self._seconds = seconds
        self._is_cancelled = is_cancelled
        try:
            self._variables = _make_variables(self.settings)
        except (OSError, subprocess.CalledProcessError) as problem:
            raise StoreError(f"cannot run rclone: {problem}") from problem

    def list_objects(self, folder: str = "") -> dict[str, int]:
        """Map the path of each object to the time at which the store received it, in seconds since the epoch.

        ``folder`` limits the list to a subfolder, and must end with a slash, such as ``done/``.
        """
        options = ["--recursive", "--files-only", "--format=tp", "--time-format=unix", "--use-server-modtime"]
        lines = [line.partition(";") for line in self._list(folder, *options)]
        return {folder + path: int(seconds) for seconds, _separator, path in lines}

    def list_folders(self) -> list[str]:
        """Return the folders directly in this folder, each with its whole path in the bucket."""
        return [f"{self.folder}/{line.rstrip('/')}" for line in self._list("", "--dirs-only")]

    def _list(self, folder: str, *options: str) -> list[str]:
        """Run ``rclone lsf`` with these options on a subfolder, and return the lines of its output."""
        return b"".join(self._run(["lsf", *options, self._locate(folder)])).decode(errors="replace").splitlines()

    def read_archive(self) -> Archive:
        """List all objects in this folder, and return the archive that they form."""
        return self._make_archive(self.list_objects())

    def go_back(self, archive: Archive, target: float | None) -> Archive:
        """Return the archive from which to restore to the time ``target``, which as a rule is ``archive`` itself.

        If a member went on alone after that time and lacked archived WAL, the result is the archive as it was before
        that member's timeline. A ``target`` of None means the end of the archive.
        """
        while target is not None and (objects := archive.select_before_loss(target)):
            archive = self._make_archive(objects)
        return archive

    def _make_archive(self, objects: Mapping[str, int]) -> Archive:
        """Download the latest history file among these objects, and return the archive that they form.

        ``objects`` maps each path to the time at which it was stored. Without a history file, nothing is downloaded,
        and the archive is on the timeline 1.
        """
        history = find_latest_history([*objects])[1]
        return Archive(objects, b"".join(decompress(self.download(history.path))).decode() if history else "")

    def download(self, path: str) -> Iterator[bytes]:
        """Yield the decrypted content of an object in chunks. A missing object is no error, and yields nothing."""
        return self._run(["cat", self._locate(path)])

    def write(self, path: str, content: bytes) -> None:
        """Encrypt these bytes, and save them as the object with this path."""
        b"".join(self._run(["rcat", f"--size={len(content)}", self._locate(path)], [content]))

    def upload(self, path: str, chunks: Iterable[bytes], most: int) -> None:
        """Encrypt a stream of at most ``most`` bytes, and upload it in parts as the object with this path.

        ``most`` only decides the size of the parts. If ``chunks`` raises an error, no object is made.
        """
        part = max(16, most // 9000 // 2**20 + 1)  # in MiB. S3 accepts at most 10,000 parts
        options = [f"--s3-chunk-size={part}M", "--s3-upload-concurrency=2", "--low-level-retries=10"]
        b"".join(self._run(["rcat", *options, self._locate(path)], chunks))

    def delete(self, paths: Sequence[str]) -> None:
        """Delete the objects with these paths, 500 in each run of rclone."""
        for start in range(0, len(paths), 500):
            lines = "".join(f"{path}\n" for path in paths[start : start + 500]).encode()
            b"".join(self._run(["delete", "--files-from-raw=-", "--no-traverse", self._locate("")], [lines]))

    def _locate(self, path: str) -> str:
        """Return the name by which rclone knows this path, such as ``store:FOLDER/PATH``."""
        return f"store:{self.folder}/{path}"

    def _run(self, words: Sequence[str], chunks: Iterable[bytes] = ()) -> Iterator[bytes]:
        """Run rclone with these arguments and ``chunks`` as its input, and yield its output.

        Nothing runs until the caller iterates. Raises StoreError if rclone fails.
        """
        options = ["--retries=1", "--low-level-retries=3", "--contimeout=10s", "--timeout=60s", "--buffer-size=4M"]
        command = [str(RCLONE), *options, *words]
        pipe = subprocess.PIPE
        with tempfile.TemporaryFile() as errors:
            process = subprocess.Popen(command, bufsize=0, stdin=pipe, stdout=pipe, stderr=errors, env=self._variables)
            with process:
                try:
                    yield from self._exchange(process, chunks)
                except BaseException:
                    _end(process)  # before its input is closed, or it would store a part as the whole
                    raise
            if process.returncode:
                errors.seek(0)
                raise StoreError(self._explain(errors.read().decode(errors="replace")))

    def _exchange(self, process: subprocess.Popen[bytes], chunks: Iterable[bytes]) -> Iterator[bytes]:
        """Write all chunks to the input of rclone, close that input, and then yield the output of rclone."""
        source = _get_pipe(process.stdout)
        target = _get_pipe(process.stdin)
        os.set_blocking(target.fileno(), False)
        with suppress(BrokenPipeError):  # it has failed, and says why
            for chunk in chunks:
                rest = memoryview(chunk)
                while rest:
                    self._wait([], [target])
                    rest = rest[target.write(rest) or 0 :]
        target.close()
        while True:
            self._wait([source], [])
            if not (chunk := source.read(CHUNK)):
                return
            yield chunk

    def _wait(self, readable: Sequence[IO[bytes]], writable: Sequence[IO[bytes]]) -> None:
        """Wait until one of these pipes is ready, and raise StoreError after the timeout or if it is cancelled."""
        end = time.monotonic() + self._seconds
        while not any(select.select(readable, writable, [], _POLL_SECONDS)):
            if time.monotonic() > end or self._is_cancelled():
                raise StoreError("the store does not answer in time")

    def _explain(self, errors: str) -> str:
        """Turn the error output of rclone into one short message without secrets."""
        for name in SECRET_SETTINGS:
            errors = errors.replace(self.settings[name], "***")
        line = re.sub(r"^[\d/]+ [\d:]+ \w+ *: ", "", errors.strip().rpartition("\n")[2])
        if "failed to authenticate" in line:
            return "a file cannot be decrypted: the key is another one, or the file is damaged"
        if "directory not found" in line:
            return f"the bucket {self.settings['bucket']} does not exist"
        return line[-200:] or "rclone was killed"


def _get_pipe(pipe: IO[bytes] | None) -> IO[bytes]:
    """Return this pipe of a process, or raise ValueError if it is None."""
    if pipe is None:
        raise ValueError("the process has no such pipe")
    return pipe


def _end(process: subprocess.Popen[bytes]) -> None:
    """Terminate rclone, and kill it after 0.3 seconds, in which it can delete the parts of its upload."""
    process.terminate()
    with suppress(subprocess.TimeoutExpired):
        process.wait(0.3)
    process.kill()
    process.wait()
