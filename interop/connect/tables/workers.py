"""Two workers copy transactions into a table of appends and one of upserts, while they are killed, paused and rebalanced."""
import os
import random
import signal
from collections.abc import Callable
from functools import partial
from pathlib import Path

from devnode import BROKER, FIRST_WORKER, SESSIONS
from harness import KLAMM, TIMEOUT_SECONDS, Failure, Server, check, run, until
from readers import Reader, Row
from table import OFTEN, Table
from topics import Compacted, Writer

PARTITIONS = 6


class Worker(Server):
    """A process of klamm connect serve."""

    def __init__(self, work: Path, number: int) -> None:
        self.address = f"127.0.0.1:{FIRST_WORKER + number}"
        self.klamm = ("env", f"KLAMM_CONNECT=http://{self.address}", KLAMM)

        settings = SESSIONS | {
            "bootstrap.servers": f"127.0.0.1:{BROKER}", "group.id": "pair", "listeners": f"http://{self.address}",
            "warehouse": str(work / "pair"),
        } | {f"{kind}.storage.topic": f"pair-{kind}" for kind in ("config", "offset", "status")}
        file = work / f"worker-{number}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

        args = [KLAMM, "connect", "serve", "--config", str(file)]
        super().__init__(work / f"worker-{number}.log", args, lambda: run(*self.klamm, "connect", "list"))

    def send(self, how: signal.Signals) -> None:
        """Sends a signal."""
        if self.process:
            os.kill(self.process.pid, how)


class Pair:
    """Records flow before, during and after each fault. The broker is never killed, so the oracle is exact."""

    def __init__(self, work: Path, readers: list[Reader], seed: int) -> None:
        (work / "pair").mkdir()
        self.workers = [Worker(work, 0), Worker(work, 1)]
        self.random = random.Random(seed)

        run(KLAMM, "topic", "create", "payments", f"--partitions={PARTITIONS}")
        self.payments: list[Row] = []
        self.sent = 0
        self.stock = Compacted("stock", seed)
        self.writer = Writer({"transactional.id": "pair"})

        self.appends = Table("payments", readers, self.workers[0].klamm)
        self.upserts = Table("stock", readers, self.workers[0].klamm)

    def run(self, rounds: int) -> None:
        """Prints a result for each fault."""
        check("workers/start", self.start)
        for number in range(rounds):
            for fault in self.pause, self.kill:
                check(f"workers/{fault.__name__}-{number}", partial(self.strike, fault))
        check("workers/end", self.compare, self.appends.delete, self.upserts.delete)

    def close(self) -> None:
        """Kills the workers."""
        for worker in self.workers:
            worker.end()

    def start(self) -> None:
        """The second worker joins while the first one copies."""
        self.writer.producer.init_transactions(TIMEOUT_SECONDS)
        self.workers[0].start()
        self.write(commit=True)

        self.appends.create("payments", OFTEN, "-c", "tasks.max=4")
        self.upserts.create("stock", OFTEN)
        self.catch_up()
        self.workers[1].start()

    def strike(self, fault: Callable[[Worker], None]) -> None:
        """Applies a fault to a worker that has tasks."""
        self.random.shuffle(self.workers)
        victim, other = self.workers
        self.appends.klamm = self.upserts.klamm = other.klamm

        def has_task() -> None:
            self.flow()
            tasks = run(*other.klamm, "connect", "status", "table-default.payments", "-o", "json")
            if tasks.count(victim.address) < 2:
                raise Failure(f"{victim.address} has too few tasks: {tasks}")

        until(has_task)
        self.catch_up()
        fault(victim)
        self.catch_up()

    def pause(self, victim: Worker) -> None:
        """The worker wakes up with rows that the other one has committed since."""
        victim.send(signal.SIGSTOP)
        self.catch_up()
        victim.send(signal.SIGCONT)

    def kill(self, victim: Worker) -> None:
        """The other worker takes over its tasks, and then gives some back."""
        victim.end()
        self.catch_up()
        victim.start()

    def write(self, *, commit: bool) -> None:
        """Writes one transaction to both topics."""
        before = dict(self.stock.rows)
        rows = [{"id": self.sent + i, "committed": commit} for i in range(60)]
        self.sent += len(rows)

        self.writer.producer.begin_transaction()
        for row in rows:
            self.writer.send("payments", row, partition=row["id"] % PARTITIONS)
        self.stock.change(self.writer, 20)

        if commit:
            self.writer.producer.commit_transaction(TIMEOUT_SECONDS)
            self.payments += rows
        else:
            self.writer.producer.abort_transaction(TIMEOUT_SECONDS)
            self.stock.rows = before

    def flow(self) -> None:
        """Writes a transaction that may be aborted, and one that is not."""
        self.write(commit=self.random.random() < 0.5)
        self.write(commit=True)

    def catch_up(self) -> None:
        """Keeps records flowing until both tables have all that was written before. Newer ones are then still buffered."""
        self.flow()
        for table in self.appends, self.upserts:
            until(partial(self.flow_until, table, {}))

    def flow_until(self, table: Table, ends: dict[int, int]) -> None:
        """Raises a Failure unless the table has passed the ends that the first call has noted."""
        partitions = table.describe().get("partitions") or []
        self.flow()

        behind = [p for p in partitions if ends.setdefault(p["partition"], p["end"]) > p.get("next", -1)]
        if behind or not partitions:
            raise Failure(f"{table.name} does not reach {ends}: {partitions}")

    def compare(self) -> None:
        """Each committed record must be there once."""
        self.appends.reach(self.payments)
        self.upserts.reach(self.stock.rows.values())
