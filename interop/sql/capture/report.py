"""Follows docs/build/database-to-view.md on three nodes, each with a broker and the guide's services. Then it kills
them in turn while the database changes, and the table that the guide's sink fills must equal the database's own answer."""
import os
import random
import signal
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path

from guide import follow_guide, read_guide
from harness import FIRST_PORT, KLAMM, Failure, Server, check, new_work_dir, run, until
from servers import DATABASE, POSTGRES, psql

NODES = [1, 2, 3]
CLIENT, CONTROLLER, CONNECT, REGISTRY, REST, WIRE = (
    {node: FIRST_PORT + 27 + 3 * kind + node for node in NODES} for kind in range(6)
)

REVENUE = """SELECT c.id, c.name, count(o.id), sum(o.amount)
    FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY c.id ORDER BY 1"""
COPY = "SELECT id, name, orders, total FROM revenue ORDER BY 1"

# The guide's customers never change, so only their first events have them.
CHANGES = [
    "INSERT INTO customers VALUES ({customer} + 3, 'c{n}') ON CONFLICT (id) DO UPDATE SET name = 'c{n}'",
    "DELETE FROM customers WHERE id = {customer} + 3",
    "INSERT INTO orders VALUES ({order}, {customer}, {n} / 100.0) ON CONFLICT (id) DO UPDATE SET amount = {n} / 100.0",
    "INSERT INTO orders VALUES ({order}, {customer}, NULL) ON CONFLICT (id) DO UPDATE SET customer = {customer}",
    "DELETE FROM orders WHERE id = {order}",
    "BEGIN; UPDATE orders SET amount = amount + 1; PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p'",
    "BEGIN; DELETE FROM customers; PREPARE TRANSACTION 'p'; ROLLBACK PREPARED 'p'",
]


class Report:
    """PostgreSQL and the three nodes."""

    def __init__(self, work: Path, database_dir: str) -> None:
        self.work = work
        self.random = random.Random(int(os.environ.get("SEED", "1")))

        (work / "klamm").symlink_to(KLAMM)
        os.environ.update(
            PATH=f"{work}:{os.environ['PATH']}",
            HOME=str(work),
            KLAMM_BROKERS=",".join(f"127.0.0.1:{port}" for port in CLIENT.values()),
            KLAMM_CONNECT=f"http://127.0.0.1:{CONNECT[1]}",
        )

        database = ["interop/internal/databases", "run", "postgres", database_dir, str(POSTGRES)]
        self.database = Server(work / "postgres.log", database, lambda: psql(DATABASE, "SELECT 1"))
        self.nodes = [self._node(node) for node in NODES]

    def start(self) -> None:
        """Returns once all answer."""
        for node in self.nodes:
            node.launch()
        self.database.start()
        for node in self.nodes:
            until(node.probe)

    def follow(self) -> None:
        """Runs the guide as it is printed."""
        ports = {5432: POSTGRES, 5433: WIRE[1]}
        follow_guide(self.work, read_guide("docs/build/database-to-view.md", ports))

    def expire(self) -> None:
        """Waits until retention has emptied a topic that is younger than the captured ones, and then reads those anew."""
        run(KLAMM, "topic", "create", "younger")
        run(KLAMM, "produce", "younger", stdin="a record\n")

        def check_empty() -> None:
            if run(KLAMM, "consume", "younger", "-o", "start:end", "-q"):
                raise Failure("retention keeps the record")

        until(check_empty)
        self.change()
        psql(views_of(1), "ALTER MATERIALIZED VIEW revenue REBUILD; REFRESH MATERIALIZED VIEW revenue")

    def change(self) -> None:
        """Makes random changes, with a truncation among them."""
        statements = [
            change.format(customer=self.random.randrange(12), order=self.random.randrange(60), n=self.random.randrange(9999))
            for change in self.random.choices(CHANGES, k=200)
        ]
        statements.insert(self.random.randrange(100), "TRUNCATE orders")
        psql(DATABASE, ";\n".join(statements))

    def kill(self, node: Server) -> None:
        """Kills a node while changes are on their way, and changes more before it returns."""
        self.change()
        with ThreadPoolExecutor() as pool:
            changing = pool.submit(self.change)
            node.end()
            changing.result()

        self.change()
        node.start()

    def compare(self) -> None:
        """Waits until the sink's table, and the view on each node, have the database's answer."""
        want = psql(DATABASE, REVENUE)

        def check_equal(url: str) -> None:
            if (got := psql(url, COPY)) != want:
                raise Failure(f"{url} has {got!r} instead of {want!r}")

        for url in DATABASE, *map(views_of, NODES):
            until(partial(check_equal, url))

    def close(self) -> None:
        """Ends all that runs."""
        for node in self.nodes:
            node.end()
        self.database.end(signal.SIGQUIT)

    def _node(self, node: int) -> Server:
        file = self.work / f"{node}.properties"
        file.write_text("\n".join([
            f"node.id={node}",
            "process.roles=broker,controller",
            f"listeners=PLAINTEXT://127.0.0.1:{CLIENT[node]},CONTROLLER://127.0.0.1:{CONTROLLER[node]}",
            "controller.listener.names=CONTROLLER",
            "controller.quorum.bootstrap.servers=" + ",".join(f"127.0.0.1:{port}" for port in CONTROLLER.values()),
            f"log.dirs={self.work}/data-{node}",
            "admin.listener=",
            "default.replication.factor=3",
            "klamm.services=registry,connect,sql",
            f"klamm.registry.listeners=http://127.0.0.1:{REGISTRY[node]}",
            f"klamm.connect.listeners=http://127.0.0.1:{CONNECT[node]}",
            f"klamm.sql.listeners=http://127.0.0.1:{REST[node]}",
            f"klamm.sql.klamm.postgres.listener=127.0.0.1:{WIRE[node]}",
            # The rest only shortens the test. Five seconds stand for the week of retention.
            "log.retention.ms=5000",
            "log.retention.check.interval.ms=500",
            "offsets.topic.num.partitions=3",
            "transaction.state.log.num.partitions=3",
            "group.initial.rebalance.delay.ms=0",
            "group.streams.initial.rebalance.delay.ms=0",
            "klamm.connect.scheduled.rebalance.max.delay.ms=0",
        ]))

        def probe() -> None:
            run(KLAMM, "connect", "list", f"--url=http://127.0.0.1:{CONNECT[node]}")
            psql(views_of(node), "SELECT 1")

        return Server(self.work / f"node-{node}.log", [KLAMM, "server", f"--config={file}"], probe)


def views_of(node: int) -> str:
    """Returns the URL of a node's SQL server."""
    return f"postgres://127.0.0.1:{WIRE[node]}"


def main() -> None:
    """Runs all checks."""
    work = new_work_dir("report")

    with tempfile.TemporaryDirectory() as database_dir, closing(Report(work, database_dir)) as report:
        check("guide", report.start, report.follow, report.compare)
        check("report-retention", report.expire, report.compare)
        for _ in range(int(os.environ.get("ROUNDS", "1"))):
            for number, node in zip(NODES, report.nodes, strict=True):
                check(f"report-killed-node-{number}", partial(report.kill, node), report.compare)


if __name__ == "__main__":
    main()
