"""In PostgreSQL 14, every user may create objects in the schema public of a new database."""

from __future__ import annotations

from pathlib import Path

from helpers.local_postgresql import make_postgresql
from helpers.teams import Teams


def test_new_databases_get_extensions_that_are_not_trusted(tmp_path: Path) -> None:
    """No team has been able to connect yet, so nobody has to accept a risk."""
    entries = [{"name": "maps"}, {"name": "shop", "owner": "shop"}]
    with make_postgresql(tmp_path, version=14) as database:
        database.start()
        teams = Teams(database)
        lines = teams.declare([each | {"extensions": ["earthdistance"]} for each in entries])
        assert {"create extension earthdistance in maps", "create extension earthdistance in shop"} <= {*lines}
        assert not [line for line in lines if line.startswith("postgresql/db: ")]
