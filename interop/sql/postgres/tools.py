"""Checks pandas, pgcli, DuckDB and dbt. The PG variables of the environment name the server."""
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable

import duckdb
import duckdb_extension_postgres_scanner
import pandas
from pgcli.pgexecute import PGExecute


def check(test: Callable[[], None]) -> None:
    try:
        test()
        print("ok", test.__name__, flush=True)
    except Exception as e:  # noqa: BLE001 each tool has its own exceptions
        print(f"FAIL {test.__name__}: {e!r}", flush=True)


def same(got: object, want: object) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


def run(folder: str, *command: str) -> str:
    environment = {**os.environ, "XDG_CONFIG_HOME": folder, "DO_NOT_TRACK": "1"}
    done = subprocess.run(
        command, cwd=folder, env=environment, check=False, capture_output=True, text=True, timeout=300,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@check
def pandas_reads_a_table() -> None:
    frame = pandas.read_sql_table("pgorders", "postgresql+psycopg:///postgres")
    same((list(frame.columns), len(frame), int(frame["id"].sum())), (["id", "region"], 1000, 500500))


@check
def pgcli_completes_and_queries() -> None:
    session = PGExecute("postgres", os.environ["PGUSER"], "", os.environ["PGHOST"], os.environ["PGPORT"])
    same((session.search_path(), session.schemata()), (["pg_catalog", "public"], ["pg_catalog", "public"]))
    same(session.databases(), ["postgres"])
    assert ("public", "pgorders") in list(session.tables())
    assert ("public", "pgorders", "id", "bigint", False, None) in list(session.table_columns())
    for listing in (session.views, session.view_columns, session.foreignkeys, session.functions):
        same(list(listing()), [])
    list(session.datatypes())

    with tempfile.TemporaryDirectory() as folder:
        pgcli = (sys.executable, "-m", "pgcli", "postgres", "-c")
        assert "500500" in run(folder, *pgcli, "SELECT sum(id) FROM pgorders")
        assert "pgvalues" in run(folder, *pgcli, r"\dt")
        assert "region" in run(folder, *pgcli, r"\d pgorders")


@check
def duckdb_attaches() -> None:
    extension = next(pathlib.Path(duckdb_extension_postgres_scanner.__path__[0]).rglob("*.duckdb_extension"))
    with duckdb.connect(config={"autoinstall_known_extensions": False}) as c:
        c.execute(f"LOAD '{extension}'")
        c.execute("ATTACH 'dbname=postgres' AS klamm (TYPE postgres, READ_ONLY)")
        assert ("pgorders",) in c.execute("SELECT table_name FROM duckdb_tables()").fetchall()
        columns = [row[:2] for row in c.execute("DESCRIBE klamm.pgorders").fetchall()]
        same(columns, [("id", "BIGINT"), ("region", "VARCHAR")])
        same(c.execute("SELECT count(*) FROM klamm.pgorders").fetchall(), [(1000,)])
        same(c.execute("SELECT * FROM klamm.pgorders WHERE id > 999 AND region = 'eu'").fetchall(), [(1000, "eu")])
        same(c.execute("SELECT * FROM klamm.pgorders WHERE id < 0").fetchall(), [])
        values = c.execute("SELECT DISTINCT l, n::text, y, a FROM klamm.pgvalues WHERE k = 'java'").fetchall()
        same(values, [(2**53 + 1, "1234567890123456789012.50", b"\0\xff", [1, 2])])


@check
def dbt_debugs_and_shows() -> None:
    with tempfile.TemporaryDirectory() as folder:
        project = pathlib.Path(folder)
        (project / "dbt_project.yml").write_text("{name: shop, profile: shop, config-version: 2}")
        target = f"type: postgres, host: {os.environ['PGHOST']}, port: {os.environ['PGPORT']}, user: ann, password: ''"
        output = f"{{{target}, dbname: postgres, schema: public}}"
        (project / "profiles.yml").write_text(f"shop: {{target: dev, outputs: {{dev: {output}}}}}")
        (project / "models").mkdir()
        sources = "{version: 2, sources: [{name: public, tables: [{name: pgorders}]}]}"
        (project / "models/sources.yml").write_text(sources)
        (project / "models/total.sql").write_text("select sum(id) as total from {{ source('public', 'pgorders') }}")

        assert "All checks passed" in run(folder, os.environ["DBT"], "debug")
        shown = run(folder, os.environ["DBT"], "show", "--select", "total", "--output", "json")
        assert '"total": 500500' in shown, shown
