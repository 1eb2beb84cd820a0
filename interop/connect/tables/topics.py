"""Writes records with librdkafka."""
import json
import random
from typing import Any

from confluent_kafka import Producer
from devnode import BROKER
from harness import KLAMM, TIMEOUT_SECONDS, Failure, run
from readers import Row


class Writer:
    """A producer that notices each lost record."""

    def __init__(self, settings: dict[str, str] | None = None) -> None:
        self.errors: list[object] = []
        self.producer = Producer({
            "bootstrap.servers": f"127.0.0.1:{BROKER}", "enable.idempotence": True, "partitioner": "murmur2_random",
            "log_level": 0, "on_delivery": self.note_delivery,
        } | (settings or {}))

    def send(self, topic: str, value: bytes | Row | None, **fields: Any) -> None:
        """Sends a row as JSON."""
        self.producer.produce(topic, json.dumps(value) if isinstance(value, dict) else value, **fields)

    def note_delivery(self, error: object, _: object) -> None:
        """Is called for each record."""
        if error:
            self.errors.append(error)

    def flush(self) -> None:
        """Returns once the broker has acknowledged all records."""
        if self.producer.flush(TIMEOUT_SECONDS) or self.errors:
            raise Failure(f"records were not written: {self.errors[:1]}")


class Compacted:
    """A compacted topic, and the last value of each key."""

    def __init__(self, name: str, seed: int, keys: int = 300) -> None:
        self.name = name
        self.random = random.Random(seed)
        self.keys = keys
        self.rows: dict[str, Row] = {}
        run(KLAMM, "topic", "create", name, "--partitions=3", "-c", "cleanup.policy=compact")

    def change(self, writer: Writer, count: int) -> None:
        """Sends values and tombstones. A key's region changes, so its row moves in a table that is partitioned by that."""
        for _ in range(count):
            key = f"k{self.random.randrange(self.keys)}"
            if self.random.random() < 0.2:
                writer.send(self.name, None, key=key)
                self.rows.pop(key, None)
            else:
                value = {"region": self.random.choice(["north", "süd", None]), "stock": self.random.randrange(10**6)}
                writer.send(self.name, value, key=key)
                self.rows[key] = value | {"_key": key}

        writer.flush()
