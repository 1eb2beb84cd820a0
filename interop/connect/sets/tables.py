"""Sinks that are variants of the guide's, and their tables."""
import json
from functools import partial
from typing import Any

from harness import KLAMM, Failure, run, until
from node import SESSION_MS, Node, expect_running, parse_properties
from pyiceberg.catalog import load_catalog
from pyiceberg.exceptions import NoSuchTableError
from pyiceberg.table import StaticTable

PARTITIONS = 6

Row = dict[str, Any]


class Sink:
    """Copies the topic of its name into the table shop.NAME."""

    def __init__(self, node: Node, page: str, name: str) -> None:
        self.node = node
        self.page = page
        self.name = name
        self.settings = parse_properties((node.work / "lake.properties").read_text()) | {
            "topics": name,
            "tasks.max": "2",
            "iceberg.tables": f"shop.{name}",
            "iceberg.control.commit.timeout-ms": "4000",
            "consumer.override.session.timeout.ms": str(SESSION_MS),
            "consumer.override.heartbeat.interval.ms": "1000",
            "iceberg.kafka.session.timeout.ms": str(SESSION_MS),
            "iceberg.kafka.heartbeat.interval.ms": "1000",
            "iceberg.kafka.transaction.timeout.ms": "15000",
        }
        run(KLAMM, "topic", "create", name, "--partitions", str(PARTITIONS))

    def replace(self, prefix: str, block: str) -> None:
        """Replaces the settings with a prefix by a block of the guide."""
        text = self.page.split(f"```properties {block}\n")[1].split("```")[0]
        kept = {key: value for key, value in self.settings.items() if not key.startswith(prefix)}
        self.settings = kept | parse_properties(text)

    def start(self) -> None:
        """Creates the connector."""
        self.node.create(self.name, self.settings)

    def delete(self) -> None:
        """Deletes the connector, which must be healthy."""
        until(partial(expect_running, self.name))
        run(KLAMM, "connect", "delete", self.name, "-y")

    def table(self) -> Any:
        """Returns the table as it is now."""
        try:
            if self.settings["iceberg.catalog.type"] == "hadoop":
                return StaticTable.from_metadata(f"{self.node.work}/warehouse/shop/{self.name}")

            properties = {key.removeprefix("iceberg.catalog."): value for key, value in self.settings.items()}
            wanted = {key: properties[key] for key in ("uri", "warehouse", "s3.endpoint", "client.region")}
            return load_catalog("lake", **wanted).load_table(f"shop.{self.name}")
        except (FileNotFoundError, NoSuchTableError) as error:
            raise Failure(f"the table does not exist: {error}") from error

    def rows(self) -> list[Row]:
        """Returns all rows, sorted by id."""
        scan = self.table().scan()
        formats = {task.file.file_format.name for task in scan.plan_files()}
        if formats != {"PARQUET"}:
            raise Failure(f"the table's files have the formats {formats}")

        return list(scan.to_arrow().sort_by("id").to_pylist())


def produce(topic: str, records: list[Row], *flags: str) -> None:
    """Returns once the broker has acknowledged all records."""
    run(KLAMM, "produce", topic, *flags, stdin="".join(json.dumps(record) + "\n" for record in records))
