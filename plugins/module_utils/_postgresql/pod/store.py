# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Reads and writes the objects of backups with rclone, which encrypts their contents."""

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

from .archive import Archive, find_latest_history
from .files import write_file
from .places import RCLONE, STORE_SETTINGS, TEMPORARY

CHUNK = 2**20
SECRET_SETTINGS = ("access_key_id", "secret_access_key", "key")
_POLL_SECONDS = 0.2
_GZIP = 31  # as zlib names that format


class StoreError(Exception):
    """Its text has no secrets."""


def read_settings() -> dict[str, Any]:
    """See rules/backups.py. The kubelet replaces them while the Pod runs. Raises StoreError."""
    try:
        return dict(json.loads(STORE_SETTINGS.read_text()))
    except OSError as problem:
        raise StoreError("this Pod lacks the Secret with the settings of the store") from problem


def compress(content: bytes) -> bytes:
    compressor = zlib.compressobj(1, wbits=_GZIP)
    return compressor.compress(content) + compressor.flush()


def decompress(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Raises StoreError unless they are a whole file of gzip."""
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
    """With them rclone knows the remote ``store:``, which is the bucket."""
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
    """The path of a file with the converted text. It is made once in each container."""
    path = TEMPORARY / f"store-{hashlib.sha256(text.encode()).hexdigest()}"
    if not path.exists():
        own = path.with_suffix(f".{os.getpid()}")
        write_file(own, convert(text))
        own.replace(path)
    return path


def _obscure(key: str) -> str:
    """rclone only takes a password in this form."""
    done = subprocess.run([RCLONE, "obscure", "-"], input=key, capture_output=True, text=True, check=True)
    return done.stdout.strip()


class Store:
    """One folder of the bucket, by default the archive of this database. All methods raise StoreError.

    ``seconds``: for which rclone may neither read nor write. Its own timeouts do not end a request that hangs.
    ``is_cancelled``: asked while it runs.
    """

    def __init__(self, folder: str = "", seconds: float = 300, is_cancelled: Callable[[], bool] = bool) -> None:
        self.settings = read_settings()
        self.folder: str = folder or self.settings["archive"]
        self._seconds, self._is_cancelled = seconds, is_cancelled
        try:
            self._variables = _make_variables(self.settings)
        except (OSError, subprocess.CalledProcessError) as problem:
            raise StoreError(f"cannot run rclone: {problem}") from problem

    def list_objects(self, folder: str = "") -> dict[str, int]:
        """Path → when it was stored. ``folder``: with a slash at its end."""
        options = ["--recursive", "--files-only", "--format=tp", "--time-format=unix", "--use-server-modtime"]
        lines = [line.partition(";") for line in self._list(folder, *options)]
        return {folder + path: int(seconds) for seconds, _separator, path in lines}

    def list_folders(self) -> list[str]:
        return [f"{self.folder}/{line.rstrip('/')}" for line in self._list("", "--dirs-only")]

    def _list(self, folder: str, *options: str) -> list[str]:
        return b"".join(self._run(["lsf", *options, self._locate(folder)])).decode(errors="replace").splitlines()

    def read_archive(self) -> Archive:
        return self._make_archive(self.list_objects())

    def go_back(self, archive: Archive, target: float | None) -> Archive:
        """The part of it that has the commits up to this time."""
        while target is not None and (objects := archive.select_before_loss(target)):
            archive = self._make_archive(objects)
        return archive

    def _make_archive(self, objects: Mapping[str, int]) -> Archive:
        history = find_latest_history([*objects])[1]
        return Archive(objects, b"".join(decompress(self.download(history.path))).decode() if history else "")

    def download(self, path: str) -> Iterator[bytes]:
        """A missing object is empty."""
        return self._run(["cat", self._locate(path)])

    def write(self, path: str, content: bytes) -> None:
        b"".join(self._run(["rcat", f"--size={len(content)}", self._locate(path)], [content]))

    def upload(self, path: str, chunks: Iterable[bytes], most: int) -> None:
        """Of at ``most`` so many bytes. If ``chunks`` raises an error, no object is made."""
        part = max(16, most // 9000 // 2**20 + 1)  # S3 takes 10,000
        options = [f"--s3-chunk-size={part}M", "--s3-upload-concurrency=2", "--low-level-retries=10"]
        b"".join(self._run(["rcat", *options, self._locate(path)], chunks))

    def delete(self, paths: Sequence[str]) -> None:
        for start in range(0, len(paths), 500):
            lines = "".join(f"{path}\n" for path in paths[start : start + 500]).encode()
            b"".join(self._run(["delete", "--files-from-raw=-", "--no-traverse", self._locate("")], [lines]))

    def _locate(self, path: str) -> str:
        return f"store:{self.folder}/{path}"

    def _run(self, words: Sequence[str], chunks: Iterable[bytes] = ()) -> Iterator[bytes]:
        """Its output."""
        options = ["--retries=1", "--low-level-retries=3", "--contimeout=10s", "--timeout=60s", "--buffer-size=4M"]
        command, pipe = [str(RCLONE), *options, *words], subprocess.PIPE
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
        source, target = _get_pipe(process.stdout), _get_pipe(process.stdin)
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
        end = time.monotonic() + self._seconds
        while not any(select.select(readable, writable, [], _POLL_SECONDS)):
            if time.monotonic() > end or self._is_cancelled():
                raise StoreError("the store does not answer in time")

    def _explain(self, errors: str) -> str:
        for name in SECRET_SETTINGS:
            errors = errors.replace(self.settings[name], "***")
        line = re.sub(r"^[\d/]+ [\d:]+ \w+ *: ", "", errors.strip().rpartition("\n")[2])
        if "failed to authenticate" in line:
            return "a file cannot be decrypted: the key is another one, or the file is damaged"
        if "directory not found" in line:
            return f"the bucket {self.settings['bucket']} does not exist"
        return line[-200:] or "rclone was killed"


def _get_pipe(pipe: IO[bytes] | None) -> IO[bytes]:
    if pipe is None:
        raise ValueError("the process has no such pipe")
    return pipe


def _end(process: subprocess.Popen[bytes]) -> None:
    """If it gets the time, rclone deletes the parts of its upload."""
    process.terminate()
    with suppress(subprocess.TimeoutExpired):
        process.wait(0.3)
    process.kill()
    process.wait()
