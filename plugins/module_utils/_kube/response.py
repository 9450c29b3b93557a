# Private to this collection.
"""Read the responses of API servers within limits of size and time.

A response that is too large must not stop the run for the other clusters.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from .errors import ApiError

_TEMPORARY_ERRORS = (500, 502, 503, 504)
# The limit for one object, one page of a list, or the output of one command. Kubernetes keeps at most 1.5 MB per
# object.
MAX_BYTES = 64 * 2**20
_PART_BYTES = 2**16
_PAGE, _SMALL_PAGE = 500, 10  # objects per page
_LIST_SECONDS = 300.0  # after that, an API server does not continue a list either


class ResponseLimitError(Exception):
    """Report that a response is too large, or that a list does not end."""


@dataclass(frozen=True)
class Response:
    """Hold an HTTP response that has been read completely."""

    status: int
    reason: str | None
    headers: Mapping[str, str]
    data: bytes

    def parse_object(self) -> dict[str, Any] | None:
        """Return the JSON object in the body, an empty dictionary for an empty body, or None for anything else."""
        try:
            body = json.loads(self.data) if self.data else {}
        except ValueError, RecursionError:
            return None
        return body if isinstance(body, dict) else None


def read_response(response: Any) -> Response:
    """Read the body of a response of urllib3 that was requested without its content, and return a Response.

    Raises ResponseLimitError if the body is larger than MAX_BYTES, and passes on the errors of urllib3.
    """
    data = bytearray()
    for part in response.stream(_PART_BYTES):
        data += part
        if len(data) > MAX_BYTES:
            response.close()
            raise ResponseLimitError(f"its response has more than {MAX_BYTES >> 20} MB")
    response.release_conn()
    return Response(response.status, response.reason, response.headers, bytes(data))


def read_pages(read_page: Callable[[dict[str, str]], Any]) -> list[dict[str, Any]]:
    """Read a list of the Kubernetes API page by page, and return all its objects.

    ``read_page`` gets the query parameters of one page, and returns that page or None. If a page is too large, smaller
    pages are requested. Passes on the ApiError of ``read_page``, and raises ResponseLimitError if the list does not
    end.
    """
    query = {"limit": str(_PAGE)}
    items = list[dict[str, Any]]()
    end = time.monotonic() + _LIST_SECONDS
    while time.monotonic() < end:
        try:
            page = read_page(query) or {}
        except ApiError as problem:
            if not isinstance(problem.__cause__, ResponseLimitError) or query["limit"] == str(_SMALL_PAGE):
                raise
            query["limit"] = str(_SMALL_PAGE)  # anybody can create many large objects
            continue
        items += page.get("items") or []
        token = (page.get("metadata") or {}).get("continue")
        if not token:
            return items
        if token == query.get("continue"):
            break
        query["continue"] = token
    raise ResponseLimitError("the list does not end")


def read_error_message(data: bytes, default: str | None) -> str:
    """Return the message in the body of an API server's error response, or ``default`` if there is none.

    If ``default`` is None or empty too, the result is ``no reason given``.
    """
    try:
        return str(json.loads(data)["message"])
    except ValueError, KeyError, TypeError, RecursionError:
        return default or "no reason given"


def get_retry_pause(status: int, retry_after: str, *, is_first_read: bool) -> float | None:
    """Return how many seconds to wait before a failed request is repeated, or None if it must not be repeated.

    An API server that is overloaded says in the header Retry-After when to try again. After HTTP 429 or 5xx, a number
    in ``retry_after`` is the result, but at least 1. A server that is being replaced sends no such header, nor does its
    load balancer. Then only the first attempt of a read is repeated, after 1 second and only for HTTP 500, 502, 503 or
    504, because the error may be permanent.
    """
    if status != 429 and status < 500:
        return None
    if retry_after.isdigit():
        return max(1.0, float(retry_after))
    return 1.0 if is_first_read and status in _TEMPORARY_ERRORS else None
