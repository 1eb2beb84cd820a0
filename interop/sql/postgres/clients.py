"""Checks psql, psycopg and SQLAlchemy. The PG variables of the environment name the server."""
import datetime
import decimal
import itertools
import os
import pty
import signal
import subprocess
import threading
from collections.abc import Callable

import psycopg
import psycopg2
import sqlalchemy

EARLIEST = "SET 'auto.offset.reset'='earliest'"
PUSH = "SELECT id FROM pgorders WHERE id > 998 EMIT CHANGES"
FAILURES = (
    AssertionError, OSError, psycopg.Error, psycopg2.Error, sqlalchemy.exc.SQLAlchemyError, subprocess.SubprocessError,
)


def check(test: Callable[[], None]) -> None:
    try:
        test()
        print("ok", test.__name__, flush=True)
    except FAILURES as e:
        print(f"FAIL {test.__name__}: {e!r}", flush=True)


def same(got: object, want: object) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


def psql(*args: str) -> str:
    done = subprocess.run(["psql", "-XAt", *args], check=False, capture_output=True, text=True, timeout=120)
    return done.stdout + done.stderr


@check
def psql_query() -> None:
    same(psql("-c", "SELECT region, count(*) FROM pgorders GROUP BY region"), "eu|1000\n")
    same(psql("-v", "FETCH_COUNT=7", "-c", "SELECT id FROM pgorders"), "".join(f"{i}\n" for i in range(1, 1001)))
    same(psql("-c", r"\copy (SELECT * FROM pgorders LIMIT 1) to stdout with csv header"), "id,region\n1,eu\n")


@check
def psql_error_has_a_caret() -> None:
    out = psql("-c", "SELECT regoin FROM pgorders")
    assert out.endswith("LINE 1: SELECT regoin FROM pgorders\n               ^\n"), out


@check
def psql_catalog() -> None:
    same(psql("-c", r"\dt pg*"), "public|pgorders|table|ann\npublic|pgvalues|table|ann\n")
    for command in (r"\dt", r"\d", r"\dt+"):
        assert "public|pgorders|table|ann" in psql("-c", command), command
    same(psql("-c", r"\d pgorders"), "id|bigint|||\nregion|text|||\n")
    same(psql("-c", r"\d+ public.pgorders"), "id|bigint||||plain|||\nregion|text||||extended|||\n")
    assert "n|numeric(30,2)|||\n" in psql("-c", r"\d pgvalues")
    assert "Did not find" in psql("-c", r"\d nothing")
    same(psql("-c", r"\dn"), "public|ann\n")
    assert psql("-c", r"\l").startswith("ksql|ann|UTF8")


@check
def psql_lists_what_does_not_exist() -> None:
    for command in ("di", "dv", "dm", "ds", "df", "dx", "dX", "dD"):
        same((command, psql("-c", "\\" + command).replace("Did not find any relations.\n", "")), (command, ""))
    for command in ("dn+", "l+", "du", "dp", "dT", "d+"):
        out = psql("-c", "\\" + command)
        assert "ERROR" not in out, (command, out)


@check
def psql_push_query_and_ctrl_c() -> None:
    screen, terminal = pty.openpty()  # psql prints to a pipe only when its buffer is full
    command = ["psql", "-Xq", "-c", EARLIEST, "-c", f"COPY ({PUSH}) TO STDOUT"]
    with subprocess.Popen(command, stdout=terminal, stderr=subprocess.PIPE, text=True) as p, open(screen) as lines:
        os.close(terminal)
        got = [lines.readline(), lines.readline()]
        p.send_signal(signal.SIGINT)
        assert "the statement was canceled" in p.communicate()[1]
    same(got, ["999\n", "1000\n"])


@check
def psycopg_values() -> None:
    at = datetime.datetime(2026, 12, 31, 23, 59, 1, 500000, datetime.UTC)
    number = decimal.Decimal("1234567890123456789012.50")
    row = ("py'", True, -1, 2**53 + 1, 0.25, number, b"\0\xff", at.date(), at.time(), at, [1, None])
    with psycopg.connect() as c:
        for style in ("%s", "%t", "%b"):
            parameters = ", ".join([style] * len(row))
            same(c.execute(f"INSERT INTO pgvalues VALUES ({parameters}, MAP('x' := 1))", row).rowcount, 1)
        for binary in (False, True):
            found = c.execute("SELECT * FROM pgvalues WHERE k = %s AND ts = %s", [row[0], at], binary=binary)
            same(found.fetchall(), [(*row, {"x": 1})] * 3)


@check
def psycopg_prepares_and_recovers() -> None:
    with psycopg.connect() as c:
        for i in range(1, 9):
            found = c.execute("SELECT id FROM pgorders WHERE id >= %s AND region = %s LIMIT %s", [i, "eu", 1])
            same(found.fetchall(), [(i,)])
        try:
            c.execute("SELECT nothing FROM pgorders")
            raise AssertionError("no error")
        except psycopg.errors.UndefinedColumn:
            c.rollback()
        c.cursor().executemany("INSERT INTO pgvalues (k, i) VALUES (%s, %s)", [("many", 1), ("many", None)])
        same(c.execute("SELECT i FROM pgvalues WHERE k = 'many'").fetchall(), [(1,), (None,)])


@check
def psycopg_commits_and_rolls_back() -> None:
    insert = "INSERT INTO pgvalues (k, i) VALUES ('atomic', %s)"
    with psycopg.connect() as c:
        c.execute(insert, [1])
        c.rollback()

        c.execute(insert, [2])
        with c.transaction(force_rollback=True):  # a savepoint
            c.execute(insert, [3])
        c.execute(insert, [4])

    with psycopg.connect() as c:
        same(c.execute("SELECT i FROM pgvalues WHERE k = 'atomic'").fetchall(), [(2,), (4,)])


@check
def psycopg_named_cursor() -> None:
    with psycopg.connect() as c, c.cursor("pages") as cursor:
        cursor.execute("SELECT id FROM pgorders WHERE id > %s", [100])
        same(cursor.fetchmany(2), [(101,), (102,)])
        same(len(list(cursor)), 898)


@check
def psycopg_push_query_and_cancel() -> None:
    with psycopg.connect(autocommit=True) as c:
        c.execute(EARLIEST)
        got: list[object] = []
        try:
            for (n,) in c.cursor().stream(PUSH):
                got.append(n)
                if n == 1000:
                    threading.Thread(target=c.cancel_safe).start()
        except psycopg.errors.QueryCanceled:
            got.append("canceled")
        same(got, [999, 1000, "canceled"])
        same(c.execute("SELECT 1").fetchone(), (1,))


@check
def sqlalchemy_query() -> None:
    orders = sqlalchemy.table("pgorders", sqlalchemy.column("id"))
    with sqlalchemy.create_engine("postgresql+psycopg://").connect() as c:
        same(c.execute(sqlalchemy.select(orders).where(orders.c.id > 999)).all(), [(1000,)])


@check
def sqlalchemy_reflection() -> None:
    for driver in ("psycopg", "psycopg2"):
        with sqlalchemy.create_engine(f"postgresql+{driver}:///postgres").connect() as c:
            inspector = sqlalchemy.inspect(c)
            assert {"pgorders", "pgvalues"} <= set(inspector.get_table_names())
            same((inspector.get_schema_names(), inspector.get_view_names()), (["public"], []))
            assert not inspector.has_table("nothing")

            types = [str(column["type"]) for column in inspector.get_columns("pgvalues")]
            same(types[3:6], ["BIGINT", "DOUBLE PRECISION", "NUMERIC(30, 2)"])

            orders = sqlalchemy.Table("pgorders", sqlalchemy.MetaData(), autoload_with=c)
            same(c.execute(sqlalchemy.select(orders).where(orders.c.id > 999)).all(), [(1000, "eu")])


@check
def query_builder_of_a_dashboard() -> None:
    """Uses the constructs with which Grafana's data source finds tables and columns."""
    path = "string_to_array(current_setting('search_path'), ',')"
    on_path = f"""quote_ident(table_schema) IN (
        SELECT CASE WHEN trim(names[n]) = 'me' THEN user ELSE trim(names[n]) END
        FROM generate_series(array_lower({path}, 1), array_upper({path}, 1)) AS n, {path} names)"""
    same(psql("-c", "SELECT current_setting('server_version_num')::int / 10000"), "15\n")
    same(psql("-c", "SELECT extversion FROM pg_extension WHERE extname = 'nothing'"), "")

    schemas = "SELECT schema_name FROM information_schema.schemata WHERE schema_name NOT IN ('pg_catalog') ORDER BY 1"
    same(psql("-c", schemas), "public\n")

    qualified = "quote_ident(table_schema) || '.' || quote_ident(table_name)"
    tables = f"""SELECT CASE WHEN {on_path} THEN quote_ident(table_name) ELSE {qualified} END AS "table"
        FROM information_schema.tables WHERE quote_ident(table_schema) NOT IN ('pg_catalog', 'information_schema')
        ORDER BY CASE WHEN {on_path} THEN 0 ELSE 1 END, 1"""
    assert "pgorders\npgvalues\n" in psql("-c", tables), psql("-c", tables)

    for table in ("public.pgorders", "pgorders"):
        parts = f"parse_ident('{table}')"
        columns = f"""SELECT quote_ident(column_name) AS "column", data_type AS "type" FROM information_schema.columns
            WHERE CASE WHEN array_length({parts}, 1) = 2
                THEN quote_ident(table_schema) = ({parts})[1] AND quote_ident(table_name) = ({parts})[2]
                ELSE quote_ident(table_name) = '{table}' AND {on_path} END"""
        same(psql("-c", columns), "id|bigint\nregion|text\n")


@check
def time_series_of_a_dashboard() -> None:
    """Uses the expressions to which Grafana's macros expand, for a column of a topic and for the time of a record."""
    start = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
    first = int(start.timestamp())
    in_range = "BETWEEN '2026-01-01T00:00:00Z' AND '2026-01-01T00:01:30.123456789Z'"

    with psycopg.connect(dbname="postgres", autocommit=True) as c:
        c.execute("CREATE STREAM series (at TIMESTAMPTZ, seconds BIGINT, host STRING, load DOUBLE) "
                  "WITH (kafka_topic='dashboard', partitions=1, value_format='JSON', timestamp='at')")
        for offset, load in ((0, 1), (30, 2), (61, 4), (100, 8)):
            at = start + datetime.timedelta(seconds=offset)
            c.execute("INSERT INTO series VALUES (%s, %s, 'a', %s)", [at, first + offset, load])

    for database, time in itertools.product(("postgres", "ksql"), ("at", '"at"', "rowtime")):
        with psycopg.connect(dbname=database) as c:
            def rows(sql: str) -> list[tuple[object, ...]]:
                return list(c.execute(sql).fetchall())

            grouped = f"""SELECT floor(extract(epoch from {time})/%s)*%s AS "time", host AS metric, avg(load)
                FROM series WHERE {time} {in_range} GROUP BY 1, 2 ORDER BY 1"""
            same(rows(grouped % ("60", "60")), [(first, "a", 1.5), (first + 60, "a", 4)])
            same([row[0] for row in rows(grouped % ("0.5", "0.5"))], [first, first + 30, first + 61])
            same([row[0] for row in rows(grouped % ("2.592e+06", "2.592e+06"))], [first // 2592000 * 2592000])

            epochs = f"""SELECT extract(epoch from {time}) as "time" FROM series
                WHERE {time} > '2026-01-01T00:01:30Z'"""
            same(rows(epochs), [(first + 100,)])
            same(rows('SELECT at AS "time", load FROM series ORDER BY "time" LIMIT 1'), [(start, 1)])

            by_seconds = f"""SELECT floor((seconds)/60)*60 AS "time", count(*) FROM series
                WHERE seconds >= {first} AND seconds <= {first + 90} GROUP BY "time" ORDER BY "time" """
            same(rows(by_seconds), [(first, 2), (first + 60, 1)])
