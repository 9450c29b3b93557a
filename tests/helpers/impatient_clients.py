"""Write rows with drivers that cancel a commit after two seconds, and then try again.

This program runs in the network of a Pod. The arguments are the address of the proxy and its ports, and the password is
in PGPASSWORD. The program prints a line when all clients are connected, and begins to write when it has read a line. It
then prints the key of each row that a driver has reported as written.
"""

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
    """Return a new connection in autocommit mode, made by the driver ``asyncpg`` or else by psycopg."""

    if driver == "asyncpg":
        return await asyncpg.connect(url)
    return await psycopg.AsyncConnection.connect(url, autocommit=True)


async def write(key: str, first: Any, second: Any) -> None:
    """Insert a row through the first connection, and after a timeout again through the second.

    Prints the key if the driver reports success, and nothing after an error.
    """

    with suppress(OSError, psycopg.Error, asyncpg.PostgresError, asyncpg.InterfaceError):
        try:
            await asyncio.wait_for(first.execute(INSERT.format(key)), TIMEOUT)
        except TimeoutError:
            await second.execute(INSERT.format(key))
        print(key, flush=True)


async def main(host: str, *ports: str) -> None:
    """Connect both drivers to each port, wait for a line of input, and let each client write one row.

    The process ends when all clients are done, or 60 seconds after they began.
    """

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
