"""Apache's Iceberg sink must stop where it would skip records, and hand a table to the built-in sink with each record once."""
import json
import os
import socket
from contextlib import closing
from functools import partial
from typing import Any
from urllib.request import urlopen

from harness import KLAMM, Failure, Server, check, run, until
from node import CATALOG, CONNECT, S3, SESSION_MS, Node
from pyiceberg.catalog import load_catalog
from pyiceberg.exceptions import NoSuchTableError
from pyiceberg.table import StaticTable

ALLOW_CASTS = "klamm.iceberg.java.allow.casts"


class Lake:
    """A connector that copies numbers from the topic of its name into the table shop.NAME."""

    def __init__(self, node: Node, name: str, catalog: dict[str, str]) -> None:
        self.node = node
        self.name = name
        self.catalog = catalog
        self.written = 0
        self.settings = {f"iceberg.catalog.{key}": value for key, value in catalog.items()} | {
            "name": name,
            "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector",
            "topics": name,
            "key.converter": "org.apache.kafka.connect.converters.ByteArrayConverter",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
            "iceberg.tables": f"shop.{name}",
            "iceberg.tables.auto-create-enabled": "true",
            "iceberg.tables.evolve-schema-enabled": "false",
            "iceberg.control.topic": f"control-{name}",
            "iceberg.control.commit.interval-ms": "1000",
            "iceberg.control.commit.timeout-ms": "2000",
            "iceberg.kafka.session.timeout.ms": str(SESSION_MS),
            "iceberg.kafka.heartbeat.interval.ms": "1000",
        }
        run(KLAMM, "topic", "create", name, "--partitions", "2")
        create_topic(f"control-{name}")

    def put(self, changes: dict[str, str]) -> None:
        """Creates or changes the connector. An empty value removes its key."""
        self.settings = {key: value for key, value in (self.settings | changes).items() if value}
        file = self.node.work / f"{self.name}.json"
        file.write_text(json.dumps({"name": self.name, "config": self.settings}))
        run(KLAMM, "connect", "create", str(file), "--replace")

    def expect_refusal(self, reason: str) -> None:
        """Raises a Failure unless the worker refuses the connector."""
        try:
            self.put({})
        except Failure as failure:
            if reason in str(failure):
                return
            raise
        raise Failure("the connector was accepted")

    def write(self) -> None:
        """Writes the next numbers. The second partition stays empty."""
        lines = "".join(json.dumps({"id": self.written + i}) + "\n" for i in range(100))
        run(KLAMM, "produce", self.name, "--partition", "0", stdin=lines)
        self.written += 100

    def table(self) -> Any:
        """Returns the table as it is now."""
        try:
            if self.catalog["type"] == "hadoop":
                return StaticTable.from_metadata(f"{self.node.work}/hadoop/shop/{self.name}")

            wanted = {key: self.catalog[key] for key in ("uri", "warehouse", "s3.endpoint", "client.region")}
            return load_catalog("lake", **wanted).load_table(f"shop.{self.name}")
        except (FileNotFoundError, NoSuchTableError) as error:
            raise Failure(f"the table does not exist: {error}") from error

    def await_rows(self) -> None:
        """Waits until the table has each number once."""

        def expect() -> None:
            ids = sorted(self.table().scan().to_arrow()["id"].to_pylist())
            if ids != list(range(self.written)):
                raise Failure(f"the table has {len(ids)} rows with {len(set(ids))} ids, want {self.written}: {self.status()}")

        until(expect)

    def await_announced(self) -> None:
        """Waits until the tasks have committed the offsets of all numbers."""

        def expect() -> None:
            offsets = map(json.loads, run(KLAMM, "group", "export").splitlines())
            if sum(o["offset"] for o in offsets if o["group"] == f"connect-{self.name}") != self.written:
                raise Failure("the group is behind")

        until(expect)

    def status(self) -> str:
        """Returns the states and the errors of the connector and its tasks."""
        with urlopen(f"http://127.0.0.1:{CONNECT}/connectors/{self.name}/status") as response:
            return str(response.read().decode())

    def await_tasks(self, count: int) -> None:
        """Waits until so many tasks in Java share the partitions."""

        def expect() -> None:
            members = run(KLAMM, "group", "describe", f"connect-{self.name}", "-o", "json")
            if not all(f"connector-consumer-{self.name}-{task}" in members for task in range(count)):
                raise Failure(f"the group lacks a task: {members}")

        until(expect)

    def await_status(self, *parts: str) -> None:
        """Waits until the status has all these texts."""

        def expect() -> None:
            status = self.status()
            if not all(part in status for part in parts):
                raise Failure(f"the status lacks one of {parts}: {status[:2000]}")

        until(expect)

    def delete(self) -> None:
        """Deletes the connector."""
        run(KLAMM, "connect", "delete", self.name, "-y")


def create_topic(name: str) -> None:
    """Creates a control topic."""
    run(KLAMM, "topic", "create", name, "--partitions", "1")


def replace_topic(name: str) -> None:
    """Deletes a control topic and creates it again, unless a client of the sink has done that."""
    run(KLAMM, "topic", "delete", name, "--confirm", name, "--now", "--wait")
    run(KLAMM, "topic", "create", name, "--partitions", "1", "--if-not-exists")


def lose_control_topic(node: Node) -> None:
    """Replaces the control topic under a connector, and then between two connectors."""
    lake = Lake(node, "guarded", {"type": "hadoop", "warehouse": f"file://{node.work}/hadoop"})
    check("apache/casts", partial(lake.expect_refusal, "stores 10.99 as 10"))
    check("apache/start", lake.write, partial(lake.put, {ALLOW_CASTS: "true"}), lake.await_rows)

    is_held = partial(lake.await_status, "FAILED", "would skip records", "iceberg.control.topic")
    check("apache/replaced-topic", partial(replace_topic, "control-guarded"), is_held, lake.write)

    use_second = partial(lake.put, {"iceberg.control.topic": "control-second"})
    check("apache/new-topic", partial(create_topic, "control-second"), use_second, lake.await_rows)

    remembers = partial(lake.await_status, "FAILED", "table shop.guarded remembers offsets")
    check("apache/old-table", lake.delete, partial(replace_topic, "control-second"), use_second, remembers, lake.delete)


def hand_over(node: Node) -> None:
    """Moves a connector to the built-in sink: too early, then in time, and then once more."""
    lake = Lake(node, "moved", {
        "type": "rest",
        "uri": f"http://127.0.0.1:{CATALOG}",
        "warehouse": "s3://warehouse",
        "io-impl": "org.apache.iceberg.aws.s3.S3FileIO",
        "client.region": "us-east-1",
        "s3.endpoint": f"http://127.0.0.1:{S3}",
        "s3.path-style-access": "true",
    })
    in_java = partial(lake.put, {"klamm.runtime": "java", ALLOW_CASTS: "true", "iceberg.control.commit.timeout-ms": "2000"})
    built_in = partial(lake.put, {"klamm.runtime": "klamm", "tasks.max": "1"})
    check("apache/rest", lake.write, in_java, lake.await_rows)

    # The coordinator waits for the task that has no records. The edit also shows that the connector stays in Java.
    stall = partial(lake.put, {"klamm.runtime": "", "tasks.max": "2", "iceberg.control.commit.timeout-ms": "600000"})
    check("apache/announced", stall, partial(lake.await_tasks, 2), lake.write, lake.await_announced)
    check("apache/too-early", built_in, partial(lake.await_status, "FAILED", "has announced"))
    check("apache/commit", in_java, lake.await_rows)
    check("apache/continue", built_in, lake.write, lake.await_rows, lake.await_announced)
    check("apache/and-again", in_java, lake.write, lake.await_rows, built_in, lake.write, lake.await_rows, lake.delete)


def check_apache_sink(node: Node) -> None:
    """Prints a result for each step."""
    lose_control_topic(node)

    def create_bucket() -> None:
        try:
            for port in (S3, CATALOG):
                socket.create_connection(("127.0.0.1", port)).close()
        except OSError as error:
            raise Failure(f"SeaweedFS does not listen yet: {error}") from error

        weed = os.environ["XDG_CACHE_HOME"] + "/klamm-systems/seaweedfs/bin/weed"
        command = "s3tables.bucket -create -name warehouse -account 000000000000\n"
        said = run(weed, "shell", f"-master=127.0.0.1:{S3 + 2}.{S3 + 3}", stdin=command)
        if "bucket/warehouse" not in said:
            raise Failure(f"the bucket was not created: {said}")

    args = ["env", f"ICEBERG_PORT={CATALOG}", "interop/internal/stores", "run", "seaweedfs", f"{node.work}/moves", str(S3)]
    with closing(Server(node.work / "moves.log", args, create_bucket)) as store:
        store.start()
        hand_over(node)
