"""Run a real S3 store with a private CA, whose objects are the files of a folder."""

import os
import signal
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import (
    CertificateSpec,
    create_ca,
    sign_certificate,
)
from helpers.waiting import wait_until
from lab.build.programs import S3, build

BUCKET = "backups"
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "the secret of the store"}
KEY = "the key of all backups in these tests"


class S3Store:
    """Run an S3 store with TLS at this address, with its files below ``folder``.

    The constructor writes the certificates and ``key_file``, the file with the key of the backups. ``serving`` starts
    the server. ``bucket`` is the folder with the objects.
    """

    def __init__(self, folder: Path, address: str, port: int = 7070) -> None:
        self.folder, self.bucket, self._host = folder, folder / "objects" / BUCKET, f"{address}:{port}"
        self.bucket.mkdir(parents=True)
        for name, content in sign_certificate(create_ca("store"), CertificateSpec("", "store", [address]), 2).items():
            (folder / name).write_bytes(content)
        self.key_file, self._pid = folder / "key", 0
        self.key_file.write_text(f"{KEY}\n")

    @property
    def options(self) -> dict[str, Any]:
        """Return the value of the variable ``backup_s3`` that leads to this store."""
        place = {"bucket": BUCKET, "prefix": "prod/", "endpoint_url": f"https://{self._host}", "region": "us-east-1"}
        return {**place, "ca_cert": str(self.folder / "ca.crt"), "addressing_style": "path", "secret": "default/s3"}

    @contextmanager
    def serving(self, enter: Sequence[str] = (), credentials: Mapping[str, str] = CREDENTIALS) -> Iterator[None]:
        """Run the server of the store during the block, which begins when the server responds.

        ``enter`` is the beginning of a command that runs in the network with the store's address. ``credentials`` has
        the access key and then the secret key that the server accepts.
        """
        tls = ["--cert", str(self.folder / "tls.crt"), "--key", str(self.folder / "tls.key")]
        command = [str(build(S3, print) / "versitygw"), "--port", self._host, *tls, "posix", str(self.bucket.parent)]
        variables = dict(zip(("ROOT_ACCESS_KEY", "ROOT_SECRET_KEY"), credentials.values(), strict=True))
        ask = [*enter, "curl", "-sko", os.devnull, "--noproxy", "*", f"https://{self._host}"]
        with (
            (self.folder / "store.log").open("ab") as log,
            subprocess.Popen(
                ["setpriv", "--pdeathsig=KILL", *enter, *command], env=os.environ | variables, stdout=log, stderr=log
            ) as process,
        ):
            try:
                self._pid = process.pid
                wait_until(lambda: not subprocess.run(ask, check=False).returncode, "the store responds")
                yield
            finally:
                process.kill()

    @contextmanager
    def hanging(self) -> Iterator[None]:
        """Freeze the server until the block ends, so that it accepts connections and answers nothing."""
        os.kill(self._pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self._pid, signal.SIGCONT)

    def list_files(self, pattern: str = "**/*") -> list[Path]:
        """Return the sorted paths of the encrypted files (``.bin``) in the bucket that match a glob pattern."""
        return sorted(path for path in self.bucket.glob(pattern) if path.suffix == ".bin")
