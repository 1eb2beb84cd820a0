"""Sends Avro records with references, nested types and two versions of a schema through the set avro into a table."""
import json
import os
import re
from datetime import UTC, date, datetime
from decimal import Decimal

from harness import KLAMM, Failure, run, until
from tables import Row, Sink, produce

MONEY = {"type": "record", "name": "Money", "namespace": "shop", "fields": [
    {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 2}},
]}
LINE = {"type": "record", "name": "Line", "namespace": "shop", "fields": [{"name": "price", "type": "shop.Money"}]}
FIELDS = [
    {"name": "id", "type": "long"},
    {"name": "lines", "type": {"type": "array", "items": "shop.Line"}},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}},
    {"name": "tags", "type": {"type": "map", "values": "double"}},
    {"name": "note", "type": ["null", "string"], "default": None},
    {"name": "channel", "type": ["string", "null"], "default": "web"},
]
ADDED = {"name": "gift", "type": ["null", "boolean"], "default": None}

SENT: Row = {
    "id": 1, "lines": [{"price": {"amount": -1234.5}}], "day": "1969-12-31", "at": "2026-03-01T09:30:00.123Z",
    "state": "PAID", "tags": {"é": 0.1}, "note": "ü", "channel": None,
}
STORED: Row = SENT | {
    "lines": [{"price": {"amount": Decimal("-1234.50")}}], "day": date(1969, 12, 31),
    "at": datetime(2026, 3, 1, 9, 30, 0, 123000, UTC), "tags": [("é", 0.1)],
}


def follow_advice(sink: Sink) -> None:
    """Asks for Confluent's converter, and does what the refusal says instead."""
    own = {key: value for key, value in sink.settings.items() if not key.startswith("value.converter")}
    try:
        sink.node.create(sink.name, own | {"value.converter": "io.confluent.connect.avro.AvroConverter"})
    except Failure as refusal:
        advice = str(refusal).replace("=URL", "=" + os.environ["KLAMM_REGISTRY"])
    else:
        raise Failure("the worker has accepted a converter that it lacks")

    if "klamm connect plugins add avro" not in advice:
        raise Failure(f"the refusal names no set: {advice}")
    sink.settings = own | dict(re.findall(r"(value\.converter[\w.-]*)=([^ ,]*\w)", advice))


def copy_versions(sink: Sink) -> None:
    """Raises a Failure unless the table gets both records unchanged."""

    def register(subject: str, schema: object, *flags: str) -> None:
        file = sink.node.work / "schema.avsc"
        file.write_text(json.dumps(schema))
        run(KLAMM, "schema", "create", subject, str(file), *flags)

    register("money", MONEY)
    register("shop/line", LINE, "--reference", "shop.Money=money:1")

    second = {"id": 2, "note": None, "channel": "phone", "gift": True}
    for fields, record in (FIELDS, SENT), ([*FIELDS, ADDED], SENT | second):
        order = {"type": "record", "name": "Order", "namespace": "shop", "fields": fields}
        register(f"{sink.name}-value", order, "--reference", "shop.Line=shop/line:1")
        produce(sink.name, [record], "--encode", "--partition", "0")

    def compare() -> None:
        want = [STORED | {"gift": None}, STORED | second]
        if (rows := sink.rows()) != want:
            raise Failure(f"the table has {rows}, want {want}")

    follow_advice(sink)
    sink.start()
    until(compare)
    run(KLAMM, "connect", "delete", sink.name, "-y")
