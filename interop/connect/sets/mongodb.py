"""Runs the three connectors of the set mongodb on a real server."""
import json
from contextlib import closing
from functools import partial
from typing import Any

from harness import KLAMM, Failure, Server, check, run, until
from node import MONGODB, SESSION_MS, Node, expect_running
from pymongo import MongoClient
from pymongo.errors import PyMongoError

URL = f"mongodb://127.0.0.1:{MONGODB}/?replicaSet=rs0"
STRING = "org.apache.kafka.connect.storage.StringConverter"
JSON = "org.apache.kafka.connect.json.JsonConverter"

CONNECTORS = {
    "debezium": {
        "connector.class": "io.debezium.connector.mongodb.MongoDbConnector",
        "mongodb.connection.string": URL,
        "collection.include.list": "shop.items",
        "topic.prefix": "debezium",
        "transforms": "flat",
        "transforms.flat.type": "io.debezium.connector.mongodb.transforms.ExtractNewDocumentState",
        "key.converter": STRING,
        "value.converter": JSON,
        "value.converter.schemas.enable": "false",
    },
    "source": {
        "connector.class": "com.mongodb.kafka.connect.MongoSourceConnector",
        "connection.uri": URL,
        "database": "shop",
        "collection": "items",
        "topic.prefix": "own",
        "startup.mode": "copy_existing",
        "publish.full.document.only": "true",
        "key.converter": STRING,
        "value.converter": STRING,
    },
    "sink": {
        "connector.class": "com.mongodb.kafka.connect.MongoSinkConnector",
        "connection.uri": URL,
        "database": "copy",
        "collection": "items",
        "topics": "own.shop.items",
        "document.id.strategy": "com.mongodb.kafka.connect.sink.processor.id.strategy.ProvidedInValueStrategy",
        "document.id.strategy.overwrite.existing": "true",
        "key.converter": STRING,
        "value.converter": STRING,
        "consumer.override.session.timeout.ms": str(SESSION_MS),
        "consumer.override.heartbeat.interval.ms": "1000",
    },
}


class Shop:
    """A collection, and its copies in a topic and in another database. Both sources are at least once."""

    def __init__(self, node: Node, client: Any) -> None:
        self.node = node
        self.client = client
        self.written = 0

    def initiate(self) -> None:
        """Raises a Failure until the server is the primary of its replica set."""
        try:
            hello = self.client.admin.command("hello")
            if "setName" not in hello:
                member = {"_id": 0, "host": f"127.0.0.1:{MONGODB}"}
                self.client.admin.command("replSetInitiate", {"_id": "rs0", "members": [member]})
        except PyMongoError as error:
            raise Failure(str(error)) from error

        if not hello["isWritablePrimary"]:
            raise Failure("MongoDB is not the primary")

    def connect(self) -> None:
        """Adds the set to the running worker, and starts its connectors."""
        run(KLAMM, "connect", "plugins", "add", "mongodb")
        run(KLAMM, "topic", "create", "debezium.shop.items", "own.shop.items", "--partitions", "1")
        for name, settings in CONNECTORS.items():
            self.node.create(name, settings)

    def change(self) -> None:
        """Inserts documents, and updates some of all."""
        items = self.client.shop.items
        items.insert_many([{"_id": self.written + i, "name": f"é{i}", "stock": 0} for i in range(500)])
        items.update_many({"_id": {"$mod": [7, 0]}}, {"$inc": {"stock": 1}})
        self.written += 500

    def compare(self) -> None:
        """Waits until both copies equal the collection."""
        want = {item["_id"]: item for item in self.client.shop.items.find()}

        def same() -> None:
            events = run(KLAMM, "consume", "debezium.shop.items", "-o", "start:end").splitlines()
            for name, items in {"debezium": map(json.loads, events), "sink": self.client["copy"].items.find()}.items():
                got = {item["_id"]: item for item in items}
                if got != want:
                    raise Failure(f"{name} has {len(got)} of {len(want)} documents, or some differ")

        until(same)
        for name in CONNECTORS:
            until(partial(expect_running, name))


def copy_collection(node: Node) -> None:
    """Prints a result for each step."""
    with MongoClient("127.0.0.1", MONGODB, directConnection=True, serverSelectionTimeoutMS=1000) as client:
        shop = Shop(node, client)
        args = ["interop/internal/databases", "run", "mongodb", f"{node.work}/mongodb", str(MONGODB)]
        with closing(Server(node.work / "mongodb.log", args, shop.initiate)) as server:
            check("mongodb/snapshot", server.start, shop.change, shop.connect, shop.compare)
            check("mongodb/changes", shop.change, shop.compare)
            check("mongodb/killed-jvm", shop.change, node.kill_jvm, shop.change, shop.compare)
