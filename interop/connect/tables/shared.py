"""Spark changes two tables in Apache's REST catalog while the sink writes them."""
import os
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

from appends import accept_loss
from devnode import CATALOG
from harness import Failure, Server, check, until
from pyiceberg.catalog import load_catalog
from readers import Reader, Row
from spark import Spark
from stores import answers
from table import Table, summarize
from topics import Compacted, Writer

URL = f"http://127.0.0.1:{CATALOG}"

# Spark's commits must survive the sink's, which come far more often than usual.
FLAGS = f"--catalog={URL}", "--interval=2s", "-ciceberg.tables.auto-create-props.commit.retry.num-retries=20"

# Iceberg's errors for a change that another commit has overtaken. Its users repeat it.
CONFLICTS = "ValidationException", "CommitFailedException", "Cannot commit"
ATTEMPTS = 10


class Shared:
    """A table of appends and one of upserts."""

    def __init__(self, work: Path, readers: list[Reader], spark: Spark, seed: int) -> None:
        self.work = work
        self.spark = spark
        self.writer = Writer()
        self.lines = ""

        # Iceberg refuses to rewrite a file that has got position deletes meanwhile, so upserts pause for the next attempts.
        self.conflicted = threading.Event()

        self.appends = Table("shared.clicks", readers)
        self.clicks: list[Row] = []
        self.sent = 0
        self.renamed: Row = {}

        self.upserts = Table("shared.levels", readers)
        self.levels = Compacted("levels", seed, keys=3000)

    def run(self) -> None:
        """Prints a result for each of Spark's changes."""
        warehouse = self.work / "data/warehouse/apache"  # connectors may use this directory
        warehouse.mkdir(parents=True)
        args = [
            "java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", os.environ["CATALOG_JARS"],
            "interop/connect/tables/Catalog.java", str(CATALOG), str(warehouse),
        ]

        with closing(Server(self.work / "catalog.log", args, partial(answers, f"{URL}/v1/config"))) as catalog:
            check("shared/start", catalog.start, self.start, self.compare)
            check("shared/compact", partial(self.while_writing, self.compact), self.compare)
            check("shared/delete", partial(self.while_writing, self.delete), self.note_deletes, self.compare)
            check("shared/rename", self.rename, self.compare)
            check("shared/expire", partial(self.while_writing, self.expire), self.compare)
            check("shared/merge", self.merge_files_of_spark, self.compare)
            check("shared/roll-back", self.roll_back, self.compare)
            check("shared/end", self.appends.delete, self.upserts.delete)

    def start(self) -> None:
        """Creates both tables."""
        self.put_fixed("fixed0")
        self.put_fixed("fixed1")
        self.levels.change(self.writer, 5000)
        self.write()
        self.appends.create("clicks", *FLAGS)
        self.upserts.create("levels", *FLAGS, "--partition-by=region")

        self.settle()
        self.lines = next(lines for _, reader, lines in self.appends.ways() if reader is self.spark)

    def write(self) -> None:
        """Writes a few records to both topics."""
        for _ in range(20):
            click = {"id": self.sent, "page": f"p{self.sent % 7}", "spans": [{"ms": self.sent / 4}]}
            self.writer.send("clicks", click)
            self.clicks.append(click | self.renamed)
            self.sent += 1

        if not self.conflicted.is_set():
            self.levels.change(self.writer, 10)

    def settle(self) -> None:
        """Waits for the commits of both tables."""
        self.appends.settle()
        self.upserts.settle()

    def compare(self) -> None:
        """Compares both tables with their oracles."""
        self.appends.reach(self.clicks)
        self.upserts.reach(self.levels.rows.values())

    def while_writing(self, change: Callable[[], None]) -> None:
        """Records flow during and after a change, which must not use the oracles."""
        done = threading.Event()

        def keep_writing() -> None:
            while not done.wait(0.5):
                self.write()

        with ThreadPoolExecutor() as pool:
            writing = pool.submit(keep_writing)
            try:
                change()
            finally:
                done.set()
            writing.result()

        self.write()

    def sql(self, statement: str) -> list[Any]:
        """Returns the rows of a statement."""
        conflict = ""
        for _ in range(ATTEMPTS):
            try:
                rows = list(self.spark.sql(self.lines, statement).to_pylist())
            except Exception as error:
                conflict = summarize(error)
                if not any(text in conflict for text in CONFLICTS):
                    raise Failure(f"{statement}: {conflict}") from error
                self.conflicted.set()
            else:
                self.conflicted.clear()
                return rows

        raise Failure(f"{statement} has failed {ATTEMPTS} times: {conflict}")

    def call(self, procedure: str, table: Table, arguments: str = "") -> None:
        """Calls a procedure until it has done something. It may find no work just after the sink's own maintenance."""

        def attempt() -> None:
            [result] = self.sql(f"CALL lake.system.{procedure}(table => '{table.name}'{arguments})")
            if not any(result.values()):
                raise Failure(f"{procedure} has not changed {table.name}")

        until(attempt)

    def compact(self) -> None:
        """Rewrites all kinds of files."""
        everything = ", options => map('rewrite-all', 'true')"
        self.call("rewrite_position_delete_files", self.upserts, everything)
        for table in self.appends, self.upserts:
            self.call("rewrite_data_files", table, everything)
            self.call("rewrite_manifests", table)

    def delete(self) -> None:
        """Deletes with position deletes and by rewriting files."""
        self.sql("DELETE FROM lake.shared.clicks WHERE id < 5")
        self.sql("ALTER TABLE lake.shared.clicks SET TBLPROPERTIES ('write.delete.mode' = 'merge-on-read')")
        self.sql("DELETE FROM lake.shared.clicks WHERE id = 10")

        self.sql("ALTER TABLE lake.shared.levels SET TBLPROPERTIES ('write.delete.mode' = 'merge-on-read')")
        self.sql("DELETE FROM lake.shared.levels WHERE _key IN ('fixed0', 'fixed1')")

    def note_deletes(self) -> None:
        """Brings the oracles up to date, and writes one of the deleted keys again."""
        self.clicks = [click for click in self.clicks if click["id"] >= 5 and click["id"] != 10]
        del self.levels.rows["fixed0"]
        self.put_fixed("fixed1")
        self.write()

    def put_fixed(self, key: str) -> None:
        """Writes a key that the random changes leave alone."""
        value = {"region": "north", "stock": self.sent}
        self.writer.send("levels", value, key=key)
        self.levels.rows[key] = value | {"_key": key}

    def rename(self) -> None:
        """A renamed column keeps its values, and the field of the old name gets a new column.

        The sink learns of it with its next commit, so the records of that commit still go into the renamed column.
        """
        self.sql("ALTER TABLE lake.shared.clicks RENAME COLUMN page TO path")
        self.write()
        self.settle()

        self.clicks = [click | {"path": click["page"], "page": None} for click in self.clicks]
        self.renamed = {"path": None}
        self.write()

    def expire(self) -> None:
        """Leaves only the last snapshot."""
        for table in self.appends, self.upserts:
            self.call("expire_snapshots", table, ", older_than => TIMESTAMP '2200-01-01 00:00:00', retain_last => 1")

    def merge_files_of_spark(self) -> None:
        """The sink's maintenance must replace the files of a compaction."""
        def files() -> set[str]:
            queries = (f"SELECT file_path FROM lake.{table.name}.data_files" for table in (self.appends, self.upserts))
            return {row["file_path"] for query in queries for row in self.sql(query)}

        for table in self.appends, self.upserts:
            self.call("rewrite_data_files", table, ", options => map('rewrite-all', 'true')")
        written = files()

        def are_gone() -> None:
            self.write()
            self.settle()
            if left := written & files():
                raise Failure(f"the table still has {left}")

        until(are_gone)

    def roll_back(self) -> None:
        """The task must stop at its next commit, and read the records again when the loss is accepted."""
        for table in self.appends, self.upserts:
            head = load_catalog("lake", uri=URL).load_table(table.name).current_snapshot()
            self.write()
            self.settle()

            self.sql(f"CALL lake.system.rollback_to_snapshot('{table.name}', {head.snapshot_id})")
            self.write()
            accept_loss(table.await_failure("rolled back"))
            self.settle()
