"""Test the requests that boto3 would send to a store.

The requests are intercepted. tests/etcd/test_backup_s3.py has a real store.
"""

from io import BytesIO
from pathlib import Path
from typing import Any

import pytest
from botocore.awsrequest import AWSPreparedRequest, AWSResponse
from urllib3 import HTTPResponse

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.bucket import Bucket
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.folder import Folder
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import BucketSpec
from helpers.specs import to_spec

STORE = "https://store.example.com"


def write_and_capture(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, **options: Any) -> AWSPreparedRequest:
    """Write a small file to a bucket with these options, and return the request instead of sending it."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "tester")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "only for this test")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "none"))
    unset = dict.fromkeys(("endpoint_url", "profile", "ca_cert", "addressing_style"))
    bucket = Bucket(
        to_spec(BucketSpec, {**unset, "bucket": "backups", "prefix": "", "region": "eu-west-1", **options}), Folder("")
    )
    requests = []

    def respond(request: AWSPreparedRequest, **_details: Any) -> AWSResponse:
        requests.append(request)
        return AWSResponse(request.url, 200, {}, HTTPResponse(BytesIO()))

    bucket.client.meta.events.register("before-send.s3", respond)
    bucket.write("a.json", b"{}")
    return requests[0]


def test_other_stores_get_plain_requests(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Check that uploads to stores other than AWS have neither chunks nor a checksum.

    Several stores refuse an upload in chunks with a checksum at the end, which is boto3's default.
    """
    request = write_and_capture(monkeypatch, tmp_path, endpoint_url=STORE)
    assert request.url == f"{STORE}/backups/a.json"
    assert "aws-chunked" not in str(request.headers) and "checksum" not in str(request.headers)
    assert "checksum" in str(write_and_capture(monkeypatch, tmp_path).headers), "AWS accepts it"


def test_bucket_in_the_name_of_the_host(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    request = write_and_capture(monkeypatch, tmp_path, endpoint_url=STORE, addressing_style="virtual")
    assert request.url == "https://backups.store.example.com/a.json"
