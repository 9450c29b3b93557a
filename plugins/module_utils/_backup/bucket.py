# Private to this collection.
"""Keep backups in a bucket of an S3 store.

boto3 finds the credentials itself, in its environment variables, files or roles. So the credentials are never options
or results.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from .._kube.errors import ModuleError
from .._spec.operations import BucketSpec
from .folder import Folder

with suppress(ImportError):  # only needed for S3; _make_client reports if it is missing
    import boto3
    from boto3.exceptions import Boto3Error
    from botocore.config import Config
    from botocore.exceptions import BotoCoreError, ClientError
    from s3transfer.exceptions import RetriesExceededError

_MISSING_LIBRARY = (
    "s3: cannot be used, because the Python package boto3 is missing where the task runs. Install it for that Python, "
    "for example: pip install boto3"
)
_CONNECT_SECONDS = 10
_READ_SECONDS = 60
# Many stores other than AWS refuse the checksums that newer versions of boto3 add to each request.
_CHECKSUM_SETTINGS = ("request_checksum_calculation", "response_checksum_validation")


class Bucket:
    """Keep the files of backups as objects under one prefix of an S3 bucket.

    S3 shows an object only when all of it was uploaded. Snapshots wait in ``folder`` before an upload and after a
    download. The methods raise ModuleError.
    """

    def __init__(self, options: BucketSpec, folder: Folder) -> None:
        self._options = options
        self._folder = folder
        self._bucket = options.bucket
        self._prefix = options.prefix
        self.client = _make_client(options)

    @property
    def location(self) -> str:
        """Return the URL ``s3://bucket/prefix``, for messages."""
        return f"s3://{self._bucket}/{self._prefix}"

    def list_sizes(self) -> dict[str, int]:
        """Return the size in bytes of each object directly under the prefix, by its name without the prefix."""
        with self._reported("list"):
            pages = self.client.get_paginator("list_objects_v2").paginate(
                Bucket=self._bucket, Prefix=self._prefix, Delimiter="/"
            )
            objects = [entry for page in pages for entry in page.get("Contents") or []]
        return {entry["Key"].removeprefix(self._prefix): entry["Size"] for entry in objects}

    def read(self, name: str) -> bytes:
        """Return the content of a small object, which is empty if another run has just deleted the object."""
        with self._reported("read from"):
            try:
                response = self.client.get_object(Bucket=self._bucket, Key=self._prefix + name)
            except self.client.exceptions.NoSuchKey:
                return b""
            return bytes(response["Body"].read())

    def write(self, name: str, data: bytes) -> None:
        """Upload these bytes as a small object, or replace the object."""
        with self._reported("write to"):
            self.client.put_object(Bucket=self._bucket, Key=self._prefix + name, Body=data)

    def prepare(self, name: str) -> Path:
        """Create an empty temporary file on this host for the content of an object, and return its path."""
        return self._folder.prepare(name)

    def add(self, source: Path, name: str) -> None:
        """Upload a finished temporary file in parts as the object ``name``, and delete the file on this host."""
        with self._reported("write to"):
            self.client.upload_file(str(source), self._bucket, self._prefix + name)
        self._folder.discard(name)

    def fetch(self, name: str) -> Path:
        """Download an object into a temporary file that only its owner can read, and return the file's path.

        Call ``discard`` when the file is no longer needed.
        """
        path = self._folder.prepare(name)
        try:
            # download_file would replace the file by one that others can read.
            with self._reported("read from"), self._folder.reported("write to"), path.open("wb") as file:
                self.client.download_fileobj(self._bucket, self._prefix + name, file)
        except ModuleError:
            self._folder.discard(name)
            raise
        return path

    def discard(self, name: str) -> None:
        """Delete the temporary file for an object on this host, if there is one. The object is not touched."""
        self._folder.discard(name)

    def delete(self, name: str) -> None:
        """Delete an object from the bucket, and its temporary file from this host."""
        with self._reported("delete from"):
            self.client.delete_object(Bucket=self._bucket, Key=self._prefix + name)
        self._folder.discard(name)

    @contextmanager
    def _reported(self, verb: str) -> Iterator[None]:
        """Turn the errors of boto3 in a ``with`` block into a ModuleError that says "cannot VERB s3://bucket/prefix".

        ``verb`` is a text such as "read from". The message has no credentials.
        """
        try:
            yield
        except (Boto3Error, BotoCoreError, ClientError, RetriesExceededError) as problem:
            raise ModuleError(
                f"cannot {verb} {self.location}: {problem}. Check the options in s3, and the credentials that boto3 "
                "uses."
            ) from problem


def _make_client(options: BucketSpec) -> Any:
    """Return boto3's S3 client for the option ``s3``, or raise ModuleError if that is wrong or boto3 is missing."""
    try:
        session = boto3.session.Session(profile_name=options.profile, region_name=options.region)
    except NameError as problem:
        raise ModuleError(_MISSING_LIBRARY) from problem
    except BotoCoreError as problem:
        raise ModuleError(f"s3: {problem}. Correct the option profile.") from problem
    try:
        return session.client(
            "s3",
            endpoint_url=options.endpoint_url,
            verify=options.ca_cert,
            config=_make_config(options),
        )
    except (BotoCoreError, ValueError) as problem:
        raise ModuleError(f"s3: {problem}. Correct the options in s3.") from problem


def _make_config(options: BucketSpec) -> Any:
    """Return the timeouts, retries, checksum settings and addressing style for boto3's S3 client."""
    settings: dict[str, Any] = {}
    if options.endpoint_url:
        known = [name for name in _CHECKSUM_SETTINGS if name in Config.OPTION_DEFAULTS]  # older versions add none
        settings = dict.fromkeys(known, "when_required")
    if options.addressing_style:
        settings["s3"] = {"addressing_style": options.addressing_style}
    return Config(
        connect_timeout=_CONNECT_SECONDS, read_timeout=_READ_SECONDS, retries={"mode": "standard"}, **settings
    )
