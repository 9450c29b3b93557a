"""Clients whose drivers cancel a commit after two seconds, and try again. Run in the network of a Pod.

Arguments: the address of the proxy and its ports. It prints a line when all are connected, and begins when it has read
one. It then prints the key of each row that a driver has reported as written. The password is in PGPASSWORD.
"""

from __future__ import annotations

import asyncio
import os
import sys
import uuid
from contextlib import suppress
from typing import Any

import asyncpg
import psycopg

TIMEOUT = 2
# The second attempt finds the row of the first, so it writes no WAL, and waits for no replica.
INSERT = "INSERT INTO written VALUES ('{}') ON CONFLICT DO NOTHING"


async def connect(driver: str, url: str) -> Any:
    if driver == "asyncpg":
        return await asyncpg.connect(url)
    return await psycopg.AsyncConnection.connect(url, autocommit=True)


async def write(key: str, first: Any, second: Any) -> None:
    with suppress(OSError, psycopg.Error, asyncpg.PostgresError, asyncpg.InterfaceError):
        try:
            await asyncio.wait_for(first.execute(INSERT.format(key)), TIMEOUT)
        except TimeoutError:
            await second.execute(INSERT.format(key))
        print(key, flush=True)


async def main(host: str, *ports: str) -> None:
    clients = []
    for port in ports:
        url = f"postgresql://postgres@{host}:{port}/postgres?sslmode=require"
        for driver in ("asyncpg", "psycopg"):
            clients.append((f"{driver}-{port}-{uuid.uuid4()}", await connect(driver, url), await connect(driver, url)))
    print("connected", flush=True)
    sys.stdin.readline()
    await asyncio.wait([asyncio.create_task(write(*each)) for each in clients], timeout=60)
    os._exit(0)  # the drivers would try to close their connections properly


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
