"""Changes captured tables in ways that the log does not show. With only the required settings, the answers must become right by
themselves, or the connector must stop until the loss is accepted. DATABASES names the servers."""
import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

from harness import (
    FIRST_PORT,
    KLAMM,
    TIMEOUT_SECONDS,
    Failure,
    Server,
    check,
    new_work_dir,
    run,
    until,
)
from servers import DATABASE, VIEWS, Servers, create_connector, postgres_settings, psql

MYSQL = FIRST_PORT + 6

# Each case has a table of its own, with what happens to it in PostgreSQL, and in MySQL if that differs.
CASES = {
    "truncated": ["TRUNCATE @; INSERT INTO @ VALUES (9, 9, 9)"],
    "emptied": ["TRUNCATE @"],
    "swapped": [
        "BEGIN; ALTER TABLE @ DROP amount; ALTER TABLE @ RENAME other TO amount; COMMIT",
        "ALTER TABLE @ DROP amount, RENAME COLUMN other TO amount",
    ],
    "readded": ["ALTER TABLE @ DROP amount; ALTER TABLE @ ADD amount int"],
    "defaulted": ["ALTER TABLE @ DROP amount; ALTER TABLE @ ADD amount int DEFAULT 5; UPDATE @ SET amount = NULL WHERE id = 1"],
    "prepared": [
        """BEGIN; DELETE FROM @; PREPARE TRANSACTION 'a'; ROLLBACK PREPARED 'a';
            BEGIN; UPDATE @ SET amount = 7; PREPARE TRANSACTION 'b'; COMMIT PREPARED 'b'""",
        """XA START 'a'; DELETE FROM @; XA END 'a'; XA PREPARE 'a'; XA ROLLBACK 'a';
            XA START 'b'; UPDATE @ SET amount = 7; XA END 'b'; XA PREPARE 'b'; XA COMMIT 'b'""",
    ],
    "rekeyed": ["DELETE FROM @ WHERE id = 2"],
}
REKEY = [
    "ALTER TABLE rekeyed DROP CONSTRAINT rekeyed_pkey, ADD PRIMARY KEY (other)",
    "ALTER TABLE rekeyed DROP PRIMARY KEY, ADD PRIMARY KEY (other)",
]


def read(statement: str) -> tuple[str, str]:
    """Returns the rows and the notices of a statement."""
    done = subprocess.run(
        ["psql", "-XqAt", "-P", "null=NULL", VIEWS, "-c", statement],
        text=True, capture_output=True, timeout=TIMEOUT_SECONDS, check=False,
    )
    if done.returncode != 0:
        raise Failure(f"{statement}: {done.stderr}")

    return done.stdout.strip(), done.stderr


class Copies:
    """The tables of one database server, with a connector of its name."""

    def __init__(self, servers: Servers, name: str) -> None:
        self.servers = servers
        self.name = name
        self.schema = "public" if name == "postgres" else "klamm"
        self.dialect = 0 if name == "postgres" else -1

    def execute(self, statements: str) -> str:
        """Returns the rows of some statements in the database."""
        if self.name == "postgres":
            return psql(DATABASE, statements).strip()

        login = ["--no-defaults", "--host=127.0.0.1", f"--port={MYSQL}", "--user=klamm", "--password=klamm-test", "--ssl"]
        return run("mariadb", *login, "--batch", "--skip-column-names", "klamm", stdin=statements).strip().replace("\t", "|")

    def capture(self) -> None:
        """Creates the tables and their views, which must be right and without a notice."""
        for table in CASES:
            self.execute(f"""CREATE TABLE {table} (id int PRIMARY KEY, amount int, other int NOT NULL);
                INSERT INTO {table} VALUES (1, 1, 100), (2, 2, 200), (3, 3, 300)""")

        create_connector(self.servers.work, self._settings())
        self._each(lambda table: until(partial(self._declare, table)))
        self._each(lambda table: until(partial(self._check_right, table)))

    def change(self) -> None:
        """Changes each table, and waits until the answers are right again."""
        for table, statements in CASES.items():
            self.execute(statements[self.dialect].replace("@", table))

        self._each(lambda table: until(partial(self._check_right, table)))

    def rekey(self) -> None:
        """A new key stops the connector, and the command in its error repairs the copy."""
        self.execute(REKEY[self.dialect])

        def accept() -> None:
            status = subprocess.run(
                [KLAMM, "connect", "status", self.name, "-o", "json"],
                text=True, capture_output=True, timeout=TIMEOUT_SECONDS, check=False,
            )
            if not (found := re.search(r"rekeyed has changed.*klamm job accept (\w+)", status.stdout)):
                raise Failure(f"the connector has the status {status.stdout}")

            run(KLAMM, "job", "accept", found[1], "-y")

        until(accept)

        # Until it is declared again, the table refuses the new keys.
        def declare_again() -> None:
            psql(VIEWS, f"DROP TABLE IF EXISTS {self.name}_rekeyed CASCADE")
            self._declare("rekeyed")
            self._check_right("rekeyed")

        until(declare_again)

    def pause(self) -> None:
        """A connector that does not run gives a notice, and misses nothing."""
        run(KLAMM, "connect", "pause", self.name)
        until(partial(self._check_loud, "truncated", "paused"))

        self.execute("TRUNCATE truncated; INSERT INTO truncated VALUES (1, 4, 4)")
        run(KLAMM, "connect", "resume", self.name)
        until(partial(self._check_right, "truncated"))

    def _settings(self) -> list[str]:
        if self.name == "postgres":
            return postgres_settings(self.name)

        return [
            f"name={self.name}",
            "connector.class=" + ("MySqlConnector" if self.name == "mysql" else "MariaDbConnector"),
            "database.hostname=127.0.0.1",
            f"database.port={MYSQL}",
            "database.user=klamm",
            "database.password=klamm-test",
            "database.server.id=77",
            f"topic.prefix={self.name}",
        ]

    def _each(self, step: Callable[[str], object]) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(step, CASES))

    def _declare(self, table: str) -> None:
        ours = f"{self.name}_{table}"
        psql(VIEWS, f"""CREATE TABLE {ours} WITH (kafka_topic='{self.name}.{self.schema}.{table}', format='DEBEZIUM');
            CREATE MATERIALIZED VIEW {ours}_total AS SELECT count(*) AS n, sum(amount) AS total FROM {ours}""")

    def _queries(self, table: str) -> dict[str, str]:
        """Returns our queries, each with the database's."""
        ours = f"{self.name}_{table}"
        total, lookup = "SELECT count(*), sum(amount) FROM ", "SELECT amount FROM {} WHERE id = 1"
        return {
            f"SELECT * FROM {ours}_total": total + table,
            total + ours: total + table,
            lookup.format(ours): lookup.format(table),
        }

    def _check_right(self, table: str) -> None:
        for query, theirs in self._queries(table).items():
            if (got := read(query)) != (want := (self.execute(theirs), "")):
                raise Failure(f"{query} gives {got}, want {want}")

    def _check_loud(self, table: str, words: str) -> None:
        for statement in *self._queries(table), f"REFRESH MATERIALIZED VIEW {self.name}_{table}_total":
            if words not in (notices := read(statement)[1]):
                raise Failure(f"{statement} has the notices {notices!r}, want {words!r}")


def run_cases(servers: Servers, name: str) -> None:
    """Runs the cases on a server that is ready."""
    copies = Copies(servers, name)
    check(f"copies-{name}", copies.capture, copies.change, copies.rekey, copies.pause)


def main() -> None:
    """Runs all checks."""
    work = new_work_dir("copies")

    with tempfile.TemporaryDirectory() as database_dir, closing(Servers(work, database_dir)) as servers:
        check("copies", servers.start)
        for name in os.environ.get("DATABASES", "postgres mariadb").split():
            if name == "postgres":
                run_cases(servers, name)
                continue

            args = ["interop/internal/databases", "run", name, str(work / name), str(MYSQL)]
            database = Server(work / f"{name}.log", args, partial(Copies(servers, name).execute, "SELECT 1"))
            try:
                check(f"start-{name}", database.start)
                run_cases(servers, name)
            finally:
                database.end(signal.SIGKILL)


if __name__ == "__main__":
    main()
