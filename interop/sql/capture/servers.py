"""The processes of the suite: PostgreSQL, a node with a registry and Connect, and a SQL server."""
import os
import signal
from pathlib import Path

from harness import FIRST_PORT, KLAMM, Server, run

POSTGRES, REGISTRY, CONNECT, REST, WIRE, BROKER = range(FIRST_PORT, FIRST_PORT + 6)

DATABASE = f"postgres://klamm:klamm-test@127.0.0.1:{POSTGRES}/klamm"
VIEWS = f"postgres://127.0.0.1:{WIRE}"


def psql(url: str, statements: str) -> str:
    """Returns the rows of some statements, one on each line."""
    return run("psql", "-XqAt", "-P", "null=NULL", "-v", "ON_ERROR_STOP=1", url, stdin=statements)


def create_connector(work: Path, settings: list[str]) -> None:
    """Adds a connector to the worker."""
    file = work / "connector.properties"
    file.write_text("\n".join(settings))
    run(KLAMM, "connect", "create", str(file))


def postgres_settings(name: str) -> list[str]:
    """Returns what each connector for the suite's PostgreSQL needs."""
    return [
        f"name={name}",
        "connector.class=io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname=127.0.0.1",
        f"database.port={POSTGRES}",
        "database.user=klamm",
        "database.password=klamm-test",
        "database.dbname=klamm",
        f"topic.prefix={name}",
        f"slot.name={name}",
        f"publication.name={name}",
    ]


class Servers:
    """All three, with their files in one directory. Commands find them through the environment."""

    def __init__(self, work: Path, database_dir: str) -> None:
        self.work = work
        self.state = work / "state"

        (work / "klamm").symlink_to(KLAMM)
        os.environ.update(
            PATH=f"{work}:{os.environ['PATH']}",
            HOME=str(work),
            XDG_RUNTIME_DIR=str(work),
            PGTZ="UTC",
            KLAMM_BROKERS=f"127.0.0.1:{BROKER}",
            KLAMM_CONNECT=f"http://127.0.0.1:{CONNECT}",
        )

        database = ["interop/internal/databases", "run", "postgres", database_dir, str(POSTGRES)]
        self.database = Server(work / "postgres.log", database, lambda: psql(DATABASE, "SELECT 1"))

        node = [
            KLAMM, "dev", f"--listen=127.0.0.1:{BROKER}", f"--data-dir={work}/data",
            "--override=klamm.services=registry,connect",
            f"--override=klamm.registry.listeners=http://127.0.0.1:{REGISTRY}",
            f"--override=klamm.connect.listeners=http://127.0.0.1:{CONNECT}",
        ]
        self.node = Server(work / "node.log", node, lambda: run(KLAMM, "connect", "list"))

        sql = [
            KLAMM, "sql", "serve", f"--brokers=127.0.0.1:{BROKER}", f"--listen=http://127.0.0.1:{REST}",
            f"--override=klamm.postgres.listener=127.0.0.1:{WIRE}",
            f"--override=ksql.schema.registry.url=http://127.0.0.1:{REGISTRY}",
            f"--override=ksql.streams.state.dir={self.state}",
        ]
        self.sql = Server(work / "sql.log", sql, lambda: psql(VIEWS, "SELECT 1"))

    def start(self) -> None:
        """Returns once all answer."""
        for server in self.database, self.node, self.sql:
            server.start()

    def close(self) -> None:
        """Ends those that run."""
        self.sql.end()
        self.node.end()
        self.database.end(signal.SIGQUIT)
