"""Reads views of pgbench's tables on three brokers, while the worker, the SQL server and a broker are killed in turn.

Each transaction adds one amount to an account, a teller, a branch and the history. So the four sums are equal in every state
that the database has had, and they must be in every answer.
"""
import os
import random
import signal
import subprocess
import tempfile
import threading
from contextlib import closing
from functools import partial
from pathlib import Path

from harness import FIRST_PORT, KLAMM, Failure, Server, check, new_work_dir, run, until
from servers import (
    CONNECT,
    DATABASE,
    POSTGRES,
    REST,
    VIEWS,
    WIRE,
    create_connector,
    postgres_settings,
    psql,
)

NODES = [1, 2, 3]
CLIENT_PORTS = {node: FIRST_PORT + 10 + node for node in NODES}
CONTROLLER_PORTS = {node: FIRST_PORT + 20 + node for node in NODES}
BROKERS = ",".join(f"127.0.0.1:{port}" for port in CLIENT_PORTS.values())

TABLES = ["accounts", "tellers", "branches", "history"]
SCHEMA = """
    CREATE TABLE accounts AS SELECT generate_series(1, 1000) AS id, 0::bigint AS amount;
    CREATE TABLE tellers AS SELECT generate_series(1, 10) AS id, 0::bigint AS amount;
    CREATE TABLE branches AS SELECT 1 AS id, 0::bigint AS amount;
    CREATE TABLE history (id bigserial, amount bigint);
    INSERT INTO history (amount) VALUES (0);
""" + "".join(f"ALTER TABLE {table} ADD PRIMARY KEY (id);" for table in TABLES)

# The branch comes first, so that transactions cannot deadlock. A large one takes several of the connector's commits.
TRANSACTION = r"""
    \set first random(1, 1001 - :rows)
    \set teller random(1, 10)
    \set delta random(1, 5000)
    BEGIN;
    UPDATE branches SET amount = amount + :rows * :delta;
    UPDATE accounts SET amount = amount + :delta WHERE id BETWEEN :first AND :first + :rows - 1;
    UPDATE tellers SET amount = amount + :rows * :delta WHERE id = :teller;
    INSERT INTO history (amount) VALUES (:rows * :delta);
    END;
"""
# The rows of each kind of transaction, and its weight.
WEIGHTS = {1: 98, 250: 2}

SUMS = "SELECT " + ", ".join(f"(SELECT sum(amount) FROM {table}) AS {table}" for table in TABLES)
READS = {
    "one view": "SELECT * FROM books",
    "several views": "SELECT * FROM " + ", ".join(f"{table}_total" for table in TABLES),
    "the tables": SUMS,
}


class Reader(threading.Thread):
    """Repeats a query, and keeps what it needs of the answers. A query may fail while a server is down."""

    def __init__(self, query: str) -> None:
        super().__init__(daemon=True)
        self.query = query
        self.stopped = threading.Event()
        self.answers = 0
        self.total = 0
        self.wrong: list[str] = []

    def run(self) -> None:
        while not self.stopped.wait(0.1):
            try:
                answer = psql(VIEWS, self.query).strip()
            except (Failure, subprocess.TimeoutExpired):
                continue

            self.answers += 1
            if is_balanced(answer):
                self.total = int(answer.split("|")[0])
            else:
                self.wrong.append(answer)


def is_balanced(row: str) -> bool:
    """Reports whether a row has the same sum for each table."""
    sums = row.split("|")
    return len(sums) == len(TABLES) and len(set(sums)) == 1 and sums[0].isdigit()


class Bank:
    """The servers, the load and the readers."""

    def __init__(self, work: Path, database_dir: str) -> None:
        self.work = work
        self.random = random.Random(int(os.environ.get("SEED", "1")))
        self.readers = {name: Reader(query) for name, query in READS.items()}
        os.environ.update(HOME=str(work), KLAMM_BROKERS=BROKERS, KLAMM_CONNECT=f"http://127.0.0.1:{CONNECT}")

        database = ["interop/internal/databases", "run", "postgres", database_dir, str(POSTGRES)]
        self.database = Server(work / "postgres.log", database, lambda: psql(DATABASE, "SELECT 1"))
        self.brokers = [self._broker(node) for node in NODES]

        # Short sessions let a new process take over from a killed one soon.
        worker = [
            KLAMM, "connect", "serve", f"--listen=http://127.0.0.1:{CONNECT}",
            "--override=session.timeout.ms=4000", "--override=heartbeat.interval.ms=500",
            "--override=scheduled.rebalance.max.delay.ms=0",
            "--override=offset.storage.partitions=2", "--override=status.storage.partitions=2",
        ]
        self.worker = Server(work / "worker.log", worker, lambda: run(KLAMM, "connect", "list"))

        sql = [
            KLAMM, "sql", "serve", f"--listen=http://127.0.0.1:{REST}",
            f"--override=klamm.postgres.listener=127.0.0.1:{WIRE}", f"--override=ksql.streams.state.dir={work}/state",
        ]
        self.sql = Server(work / "sql.log", sql, lambda: psql(VIEWS, "SELECT 1"))

        load = ["pgbench", "--no-vacuum", "--client=2", "--rate=30", "--time=86400"]
        for rows, weight in WEIGHTS.items():
            script = work / f"rows-{rows}.sql"
            script.write_text(f"\\set rows {rows}\n{TRANSACTION}")
            load.append(f"--file={script}@{weight}")
        self.load = Server(work / "pgbench.log", [*load, DATABASE], lambda: None)

    def start(self) -> None:
        """Captures the tables while they change, and creates the views."""
        for broker in self.brokers:
            broker.launch()
        self.database.start()
        for broker in self.brokers:
            until(broker.probe)
        self.worker.start()
        self.sql.start()

        psql(DATABASE, SCHEMA)
        self.load.start()
        create_connector(self.work, [
            *postgres_settings("bank"),
            "max.batch.size=100",
            "topic.creation.default.partitions=2",
            "topic.creation.default.replication.factor=3",
        ])

        for table in TABLES:
            until(partial(psql, VIEWS, f"CREATE TABLE {table} WITH (kafka_topic='bank.public.{table}', format='DEBEZIUM')"))
        psql(VIEWS, f"CREATE MATERIALIZED VIEW books WITH (kafka_topic='books') AS {SUMS}")
        for table in TABLES:
            psql(VIEWS, f"CREATE MATERIALIZED VIEW {table}_total AS SELECT sum(amount) AS {table} FROM {table}")

        self._refresh()
        for reader in self.readers.values():
            reader.start()

    def kill_broker(self) -> None:
        """Kills any broker."""
        self.kill(self.random.choice(self.brokers))

    def kill(self, server: Server) -> None:
        """Kills a server, and starts it again."""
        server.end()
        server.start()

    def catch_up(self) -> None:
        """Waits until each reader has seen what the database has now. None may have seen unequal sums."""
        total = int(psql(DATABASE, "SELECT amount FROM branches"))

        def check_readers() -> None:
            for name, reader in self.readers.items():
                if reader.total <= total and not reader.wrong:
                    raise Failure(f"the reader of {name} stays at {reader.total}, and the database had {total}")

        until(check_readers)
        for name, reader in self.readers.items():
            if reader.wrong:
                raise Failure(f"{len(reader.wrong)} of {reader.answers} reads of {name} have unequal sums: {reader.wrong[:3]}")

    def finish(self) -> None:
        """Compares the last answers with the database, and checks the cuts that the view's topic still has."""
        self.load.end()

        def compare() -> None:
            want = psql(DATABASE, SUMS)
            self._refresh()
            for name, query in READS.items():
                if (got := psql(VIEWS, query)) != want:
                    raise Failure(f"{name} gives {got}, and the database {want}")

        until(compare)

        columns = ", ".join(f"{table} numeric" for table in TABLES)
        psql(VIEWS, f"CREATE STREAM cuts ({columns}) WITH (kafka_topic='books', value_format='JSON')")
        cuts = psql(VIEWS, f"SELECT {', '.join(TABLES)} FROM cuts WHERE coalesce({', '.join(TABLES)}) IS NOT NULL").split()
        if torn := [cut for cut in cuts if not is_balanced(cut)] or not cuts:
            raise Failure(f"the view has published {len(cuts)} cuts, with these unequal sums: {torn}")

        print(f"{len(cuts)} cuts, and the reads:", {name: reader.answers for name, reader in self.readers.items()})

    def close(self) -> None:
        """Ends all that runs."""
        for reader in self.readers.values():
            reader.stopped.set()
        for server in self.load, self.sql, self.worker, *self.brokers:
            server.end()
        self.database.end(signal.SIGQUIT)

    def _refresh(self) -> None:
        for view in "books", *(f"{table}_total" for table in TABLES):
            psql(VIEWS, f"REFRESH MATERIALIZED VIEW {view}")

    def _broker(self, node: int) -> Server:
        address = f"127.0.0.1:{CLIENT_PORTS[node]}"
        file = self.work / f"{node}.properties"
        file.write_text("\n".join([
            f"node.id={node}",
            "process.roles=broker,controller",
            f"listeners=PLAINTEXT://{address},CONTROLLER://127.0.0.1:{CONTROLLER_PORTS[node]}",
            "controller.listener.names=CONTROLLER",
            "controller.quorum.bootstrap.servers=" + ",".join(f"127.0.0.1:{port}" for port in CONTROLLER_PORTS.values()),
            f"log.dirs={self.work}/data-{node}",
            "admin.listener=",
            "default.replication.factor=3",
            "offsets.topic.num.partitions=3",
            "transaction.state.log.num.partitions=3",
            "group.min.session.timeout.ms=4000",
            "group.initial.rebalance.delay.ms=0",
            "group.streams.initial.rebalance.delay.ms=0",
        ]))

        probe = partial(run, KLAMM, "topic", "list", f"--brokers={address}")
        return Server(self.work / f"broker-{node}.log", [KLAMM, "server", f"--config={file}"], probe)


def main() -> None:
    """Runs all checks."""
    work = new_work_dir("bank")

    with tempfile.TemporaryDirectory() as database_dir, closing(Bank(work, database_dir)) as bank:
        check("bank", bank.start, bank.catch_up)
        for _ in range(int(os.environ.get("ROUNDS", "1"))):
            check("bank-killed-worker", partial(bank.kill, bank.worker), bank.catch_up)
            check("bank-killed-server", partial(bank.kill, bank.sql), bank.catch_up)
            check("bank-killed-broker", bank.kill_broker, bank.catch_up)
        check("bank-end", bank.finish)


if __name__ == "__main__":
    main()
