# Private to this collection.
"""Calculate how many connections to the primary the PgBouncers may keep.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..._findings.finding import Finding
from ..._guard.election.election import MEMBERS

PROXIES = 2  # in each data plane
POOLERS = MEMBERS * PROXIES  # only the data planes with a member have any
FOR_LOGINS = 2  # connections of each PgBouncer, on which it looks up passwords
_OF_OWN_ACCOUNTS = 20  # Patroni, the guard, the exporter, and up to three of each PgBouncer
_LARGEST_DEFAULT = 10
_SHARE = 0.75  # of the free connections, by default. The others are for clients on port 5432


def _count_free(parameters: Mapping[str, str]) -> int | None:
    """Return how many connections are left for applications, or None if a parameter is no plain number.

    That is ``max_connections`` without the reserved connections and 20 for our own accounts. The result can be
    negative.
    """
    texts = [parameters.get(name, "0") for name in ("superuser_reserved_connections", "reserved_connections")]
    try:
        return int(parameters["max_connections"]) - sum(map(int, texts)) - _OF_OWN_ACCOUNTS
    except ValueError:
        return None


def choose_pool_size(requested: int, users: int, parameters: Mapping[str, str]) -> int:
    """Return how many connections each PgBouncer may keep for one user.

    That is ``requested``, unless it is 0. The default is from 1 to 10, and is chosen so that the pools of this number
    of ``users`` take at most three quarters of the free connections, if that is possible.
    """
    fitting = int(_SHARE * (_count_free(parameters) or 0) / (POOLERS * max(users, 1)))
    return requested or max(1, min(fitting, _LARGEST_DEFAULT))


def check_pools(key: str, requested: int, users: int, parameters: Mapping[str, str]) -> list[Finding]:
    """Return a risk if all pools together could take more connections than the server leaves for applications.

    ``requested`` is the pool size, or 0 for the default. ``users`` is the number of users, and ``parameters`` are all
    that the members get. There is no risk if ``max_connections`` or a number of reserved connections is no plain
    number.
    """
    size = choose_pool_size(requested, users, parameters)
    free = _count_free(parameters)
    users = max(users, 1)
    total = POOLERS * users * size
    if free is None or total <= free:
        return []
    return [
        Finding(
            f"postgresql.pools={key}:{total}",
            key,
            f"its pools can take {total} connections ({POOLERS} PgBouncers, {users} users, and {size} for each), but "
            f"max_connections leaves {max(free, 0)} for applications",
            "some applications could lock the others out",
            "Raise max_connections in postgresql_parameters, or lower postgresql_pool_size. If only some users take "
            "port 6432, add this id to kubeblocks_accept",
        )
    ]
