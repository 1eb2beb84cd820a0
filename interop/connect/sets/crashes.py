"""Kills the JVM and Klamm at the moments that could lose or repeat records."""
import json
import random
import time
from collections import Counter
from collections.abc import Callable
from functools import partial

from harness import KLAMM, Failure, check, run, until
from tables import PARTITIONS, Row, Sink, produce

BACKLOG = 60_000


def record(number: int) -> Row:
    """Returns the record with an id."""
    return {"id": number, "text": f"é{number * 7919 % 1000}"}


class Crashes:
    """Writes numbered records to a sink's topic. No write overlaps a kill, so all are acknowledged, and the oracle is exact."""

    def __init__(self, sink: Sink, seed: int) -> None:
        self.sink = sink
        self.random = random.Random(seed)
        self.written = 0

    def run(self, rounds: int) -> None:
        """Prints a result for each crash."""
        name, node = self.sink.name, self.sink.node
        self.write_backlog()
        check(f"{name}/before-first-commit", self.sink.start, self.after_handover, node.kill_jvm, self.compare)

        moments = {"after-handover": self.after_handover, "after-commit": self.after_commit, "at-random": self.at_random}
        for number in range(rounds):
            for victim, kill in {"jvm": node.kill_jvm, "klamm": node.kill_and_start}.items():
                moment = list(moments)[(number + (victim == "jvm")) % len(moments)]
                check(f"{name}/{victim}-{moment}", moments[moment], kill, self.write_backlog, self.compare)

        # A commit could still repeat old files, so the last comparison follows one more.
        check(f"{name}/end", self.after_commit, self.compare, self.sink.delete)

    def write(self, count: int, partition: int) -> None:
        """Writes the next records."""
        records = [record(self.written + i) for i in range(count)]
        produce(self.sink.name, records, "--partition", str(partition))
        self.written += count

    def write_backlog(self) -> None:
        """Writes to all partitions."""
        for partition in range(PARTITIONS):
            self.write(BACKLOG // PARTITIONS, partition)

    def write_until_change(self, read: Callable[[], object]) -> None:
        """Keeps records flowing, and returns as soon as a value differs from its present one."""
        before = read()

        def changed() -> None:
            self.write(50, self.random.randrange(PARTITIONS))
            if read() == before:
                raise Failure(f"{read.__name__} stays at {before}")

        until(changed)

    def handed_over(self) -> int:
        """Returns how many records the tasks have put into files, and will not read again."""
        offsets = map(json.loads, run(KLAMM, "group", "export").splitlines())
        return sum(o["offset"] for o in offsets if o["group"] == f"connect-{self.sink.name}")

    def snapshot(self) -> object:
        """Returns the id of the table's last commit."""
        return self.sink.table().metadata.current_snapshot_id

    def after_handover(self) -> None:
        """Returns when files wait for the table's commit, so that a crash could lose them."""
        self.write_until_change(self.handed_over)

    def after_commit(self) -> None:
        """Returns when the table has a commit that the sink may not have noted, so that a crash could repeat it."""
        self.write_until_change(self.snapshot)

    def at_random(self) -> None:
        """Returns at any point between two commits."""
        self.after_commit()
        end = time.monotonic() + self.random.uniform(0.1, 2)
        self.write_until_change(lambda: time.monotonic() > end)

    def compare(self) -> None:
        """Waits until the table has each record once."""
        until(partial(self.expect, [record(number) for number in range(self.written)]))

    def expect(self, want: list[Row]) -> None:
        """Raises a Failure unless the table has exactly these rows."""
        rows = self.sink.rows()
        if rows != want:
            ids = Counter(row["id"] for row in rows)
            missing = sum(row["id"] not in ids for row in want)
            raise Failure(f"the table differs: of {len(want)} records, {missing} are missing and {len(rows) - len(ids)} repeated")
