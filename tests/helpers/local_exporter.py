"""Check what somebody can do with the login of the exporter."""

from helpers.local_postgresql import LocalPostgreSQL
from helpers.written_rows import NAMESPACE

_REFUSED = (
    "TABLE written",
    "INSERT INTO written VALUES (1)",
    "TABLE pg_shadow",
    "SELECT pg_promote()",
    "SELECT pg_switch_wal()",
    "CREATE TABLE public.own ()",
    "CREATE TEMPORARY TABLE own ()",
    "CREATE SCHEMA own",
    "SELECT lo_creat(-1)",
    "SELECT lo_create(0)",
    "SELECT lo_from_bytea(0, 'x')",
    "SELECT pg_logical_emit_message(false, 'x', 'x'::text)",
    "SELECT pg_logical_emit_message(false, 'x', 'x'::bytea)",
    "SET temp_file_limit = -1",
    "ALTER ROLE exporter CONNECTION LIMIT -1",
)


def check_exporter(database: LocalPostgreSQL) -> None:
    """Check that the role ``exporter`` can read the statistics of PostgreSQL, and cannot do harm.

    The role must not read or write data, create objects, write WAL or connect to ``template1``. Its temporary files,
    its connections and the queue of notifications must be limited.
    """

    def ask(name: str, *statements: str) -> str:
        uri = f"postgresql://exporter:{database.passwords['exporter']}@db/{name}"
        words = ["psql", uri, "-XAt", *(f"--command={each}" for each in statements)]
        return primary.execute(NAMESPACE, primary.member.name, "postgresql", words, 60)[1]

    primary = database.await_healthy()[0]
    assert ask("postgres", "SELECT count(state) FROM pg_stat_replication") == "2\n"
    output = ask("postgres", *_REFUSED)
    assert output.count("ERROR:  permission denied") == len(_REFUSED), output
    assert "pg_hba.conf rejects" in ask("template1", "SELECT")
    large = "SELECT count(*) FROM generate_series(1, 3000000)"
    assert "temp_file_limit" in ask("postgres", "SET work_mem = 64", large)
    assert primary.query("SELECT rolconnlimit FROM pg_roles WHERE rolname = 'exporter'") == "10"
    assert primary.query("SHOW max_notify_queue_pages") == "16384"
