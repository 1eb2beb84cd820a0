"""Runs the parts of the suite that its arguments name, on one node."""
import os
import signal
import sys
import tempfile
from contextlib import ExitStack, closing, suppress
from functools import partial

from appends import copy_avro, copy_json, copy_protobuf, refuse_fraction
from devnode import CONNECT, DATABASE, POSTGRES, DevNode
from guide import follow_guide, read_guide
from harness import KLAMM, Server, check, new_work_dir, run, until
from logins import read_with_logins
from readers import DuckDB, PyIceberg, Reader
from samples import AVRO_FILTERS
from stores import (
    AZURITE_FLAGS,
    AZURITE_PROPERTIES,
    MINIO_FLAGS,
    start_azurite,
    start_minio,
)
from table import Table
from upserts import Capture, copy_compacted
from workers import Pair

ROUNDS = int(os.environ.get("ROUNDS", "1"))
SEED = int(os.environ.get("SEED", "1"))

PARTITIONINGS = "year(placed),state", "bucket(id,3),truncate(name,3)", "month(born),name", "hour(exact),truncate(price,500)"


class Lake:
    """Has a method for each part."""

    def __init__(self, stack: ExitStack) -> None:
        self.work = new_work_dir("tables")

        # PostgreSQL's user may be unable to enter the work directory.
        data = stack.enter_context(tempfile.TemporaryDirectory())
        args = ["interop/internal/databases", "run", "postgres", data, str(POSTGRES)]
        self.database = Server(self.work / "postgres.log", args, lambda: run("psql", DATABASE, "-c", "SELECT 1"))
        stack.callback(self.database.end, signal.SIGQUIT)
        self.database.launch()

        self.node = stack.enter_context(closing(DevNode(self.work)))
        self.node.start()

        self.readers: list[Reader] = [DuckDB(), PyIceberg()]
        if os.environ.get("SPARK") == "true":
            from spark import Spark  # the short form lacks it

            self.spark = stack.enter_context(closing(Spark(self.work)))
            self.readers.append(self.spark)
        until(self.database.probe)

    def guide(self) -> None:
        page = read_guide("docs/build/iceberg.md", {8083: CONNECT, 5432: POSTGRES})
        check("guide", partial(follow_guide, self.work, page))

        for name in "orders", "shop.customers":
            run(KLAMM, "table", "delete", name, "-y")
        run(KLAMM, "connect", "delete", "shop", "-y")
        until(lambda: run("psql", DATABASE, "-c", "SELECT pg_drop_replication_slot('debezium')"))
        run("psql", DATABASE, "-c", "DROP PUBLICATION dbz_publication")

    def appends(self) -> None:
        check("avro", partial(copy_avro, self.work, Table("avro", self.readers), SEED, AVRO_FILTERS))
        check("protobuf", partial(copy_protobuf, self.work, self.readers, SEED))
        check("json", partial(copy_json, self.readers))
        check("fraction", partial(refuse_fraction, self.readers))

    def partitions(self) -> None:
        for i, spec in enumerate(PARTITIONINGS):
            check(f"partitions/{spec}", partial(self.copy_partitioned, Table(f"partitioned{i}", self.readers), spec))

    def copy_partitioned(self, table: Table, spec: str, *flags: str) -> None:
        filters = {condition: matches for condition, matches in AVRO_FILTERS.items() if condition.split()[0] in spec}
        copy_avro(self.work, table, SEED, filters, f"--partition-by={spec}", *flags)

    def s3(self) -> None:
        with closing(start_minio(self.work)):
            self.copy_to_store("s3", self.readers, MINIO_FLAGS)

    def azure(self) -> None:
        with closing(start_azurite(self.work)):
            self.copy_to_store("azure", [PyIceberg(AZURITE_PROPERTIES)], AZURITE_FLAGS)

    def copy_to_store(self, name: str, readers: list[Reader], flags: list[str]) -> None:
        check(f"{name}/avro", partial(self.copy_partitioned, Table(f"{name}_avro", readers), "day(placed)", *flags))
        check(f"{name}/compacted", partial(copy_compacted, Table(f"{name}_compacted", readers), SEED, ROUNDS, *flags))

    def logins(self) -> None:
        read_with_logins(self.work, self.readers)

    def shared(self) -> None:
        from shared import Shared  # it needs Spark

        Shared(self.work, self.readers, self.spark, SEED).run()

    def compacted(self) -> None:
        check("compacted", partial(copy_compacted, Table("compacted", self.readers), SEED, ROUNDS))

    def capture(self) -> None:
        Capture(self.node, self.readers, SEED).run(ROUNDS)

    def workers(self) -> None:
        with closing(Pair(self.work, self.readers, SEED)) as pair:
            pair.run(ROUNDS)


def main(parts: list[str]) -> None:
    with ExitStack() as stack:
        lake = Lake(stack)
        for part in parts:
            with suppress(SystemExit):  # a failed check ends only its part
                getattr(lake, part)()


if __name__ == "__main__":
    main(sys.argv[1:])
