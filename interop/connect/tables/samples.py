"""Records of all types in Avro, Protobuf and JSON, with the rows that they must become."""
import base64
import math
import random
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

from readers import Row
from table import Filters

# The records begin before 1970, where a division that rounds towards zero gives the wrong day.
START = datetime(1969, 12, 30, 22, tzinfo=UTC)

# The first bytes of long texts are the bounds of a file, and the last of them may be impossible to round up.
NAMES = ["", "Ada", "a/b c=d%", "é" * 40, "zz" + "\U0010ffff" * 30, "sixteen letters and then a", "sixteen letters and then z", None]
SCORES = [math.nan, -math.inf, math.inf, -0.0, 2.5, -1e-300, None]


def logical(base: str, name: str, **more: int) -> Row:
    """Returns one of Avro's logical types."""
    return {"type": base, "logicalType": name} | more


def avro_record(name: str, fields: Row) -> Row:
    """Returns a record whose unions are null by default."""
    return {"type": "record", "name": name, "fields": [
        {"name": field, "type": kind} | ({"default": None} if isinstance(kind, list) else {}) for field, kind in fields.items()
    ]}


def avro_schema(version: int) -> Row:
    """Version 2 widens three fields, drops one, and adds one at the top and one in a list."""
    line: Row = {"sku": "string", "counts": {"type": "array", "items": ["null", "int"]}}
    fields: Row = {
        "id": "long",
        "flag": "boolean",
        "small": "int",
        "ratio": "float",
        "score": ["null", "double"],
        "name": ["null", "string"],
        "raw": "bytes",
        "code": {"type": "fixed", "name": "Code", "size": 3},
        "state": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]},
        "price": logical("bytes", "decimal", precision=9, scale=2),
        "huge": logical("bytes", "decimal", precision=38, scale=10),
        "born": logical("int", "date"),
        "placed": logical("long", "timestamp-millis"),
        "opens": logical("int", "time-millis"),
        "exact": logical("long", "timestamp-micros"),
        "wall": logical("long", "local-timestamp-micros"),
        "closes": logical("long", "time-micros"),
        "token": logical("string", "uuid"),
        "tags": {"type": "map", "values": ["null", "double"]},
        "address": ["null", avro_record("Address", {"city": ["null", "string"], "zip": "int"})],
    }

    if version == 1:
        fields["legacy"] = "string"
    else:
        line["note"] = ["null", "string"]
        fields |= {"small": "long", "ratio": "double", "gift": ["null", "boolean"]}
        fields["price"] = logical("bytes", "decimal", precision=20, scale=2)

    return avro_record("Order", fields | {"lines": {"type": "array", "items": avro_record("Line", line)}})


def avro_sample(n: int, version: int, r: random.Random) -> tuple[Row, Row]:
    """Returns a record, and its row in a table that has had both versions."""
    placed = START + timedelta(minutes=40 * n, milliseconds=n)
    is_new = version == 2
    record: Row = {
        "id": n,
        "flag": n % 3 == 0,
        "small": 2**40 + n if is_new else n - 2**31,
        "ratio": n + 0.1 if is_new else n + 0.25,
        "score": r.choice(SCORES),
        "name": NAMES[n % len(NAMES)],
        "raw": b"\xff" * r.randrange(30),
        "code": r.randbytes(3),
        "state": "PAID" if n % 2 else "NEW",
        "price": Decimal((n - 20) * (10**15 + 1 if is_new else 129)).scaleb(-2),
        "huge": Decimal(f"{r.randrange(1 - 10**38, 10**38)}e-10"),
        "born": date(1969, 11, 1) + timedelta(days=n),
        "placed": placed,
        "opens": time(n % 24, 30, 15, 123000),
        "exact": placed + timedelta(microseconds=7),
        "wall": placed.replace(tzinfo=None) + timedelta(microseconds=9),
        "closes": time(23, 59, n % 60, 999999),
        "token": UUID(int=r.getrandbits(128)),
        "tags": {key: r.choice(SCORES) for key in r.sample(["a", "é", ""], n % 4)},
        "address": r.choice([None, {"city": None, "zip": 0}, {"city": "Köln", "zip": n}]),
        "lines": [{"sku": f"s{i}", "counts": [None, i][:i], "note": "new" if is_new else None} for i in range(n % 4)],
        "legacy": None if is_new else "old",
        "gift": True if is_new else None,
    }

    times = {"opens": record["opens"].isoformat("milliseconds"), "closes": record["closes"].isoformat()}
    return record, record | times | {"_timestamp": timestamp_of(n)}


def timestamp_of(n: int) -> datetime:
    """Returns the timestamp of a record. There are forty on each day."""
    return datetime(2020, 1, 1, tzinfo=UTC) + timedelta(minutes=36 * n)


AVRO_FILTERS: Filters = {
    "id = 40": lambda row: row["id"] == 40,
    "id >= 79": lambda row: row["id"] >= 79,
    "small < -2147483640": lambda row: row["small"] < -2147483640,
    "small > 4000000000": lambda row: row["small"] > 4000000000,
    "ratio <= 0.25": lambda row: row["ratio"] <= 0.25,
    "score < -1": lambda row: row["score"] == -math.inf,
    "score = 2.5": lambda row: row["score"] == 2.5,
    "score IS NULL": lambda row: row["score"] is None,
    "name = 'sixteen letters and then z'": lambda row: row["name"] == NAMES[6],
    f"name = '{NAMES[4]}'": lambda row: row["name"] == NAMES[4],
    "name = 'a/b c=d%'": lambda row: row["name"] == NAMES[2],
    "name IS NULL": lambda row: row["name"] is None,
    "state = 'PAID'": lambda row: row["state"] == "PAID",
    "price < -1.29": lambda row: row["price"] < Decimal("-1.29"),
    "price > 99999999.00": lambda row: row["price"] > 99999999,
    "born < '1970-01-01'": lambda row: row["born"].year < 1970,
    "placed < '1969-12-31T12:00:00+00:00'": lambda row: row["placed"] < datetime(1969, 12, 31, 12, tzinfo=UTC),
    "placed >= '1970-01-01T00:00:00+00:00'": lambda row: row["placed"].year >= 1970,
    "exact <= '1969-12-30T22:00:00.000007+00:00'": lambda row: row["id"] == 0,
    "gift IS NULL": lambda row: row["gift"] is None,
    "_timestamp >= '2020-01-02T00:00:00+00:00'": lambda row: row["id"] >= 40,
}


def proto_schema(version: int) -> str:
    """Version 2 adds a field at the top and one in a list."""
    added = "optional string note = 20;" if version == 2 else ""
    return f"""
        syntax = "proto3";
        import "google/protobuf/timestamp.proto";
        message Order {{
          enum State {{ NEW = 0; PAID = 1; }}
          message Line {{ string sku = 1; repeated sint32 counts = 2; {added} }}
          int64 id = 1; bool flag = 2; uint32 small = 3; uint64 large = 4; float ratio = 5; optional double score = 6;
          optional string name = 7; bytes raw = 8; State state = 9; google.protobuf.Timestamp placed = 10;
          repeated Line lines = 11; map<string, int64> tags = 12; {added}
        }}"""


def proto_sample(n: int, version: int, r: random.Random) -> tuple[Row, Row]:
    """Returns a message as JSON, and its row in a table that has had both versions."""
    added = {"note": "new"} if version == 2 else {}
    lines = [{"sku": f"s{i}", "counts": [-i] * i} | added for i in range(n % 3)]
    row: dict[str, Any] = {
        "id": n,
        "flag": n % 2 == 0,
        "small": 2**32 - 1 - n,
        "large": Decimal(2**64 - 1 - n),
        "ratio": n + 0.5,
        "score": r.choice(SCORES),
        "name": NAMES[n % len(NAMES)],
        "raw": r.randbytes(n % 5),
        "state": "PAID" if n % 2 else "NEW",
        "placed": START + timedelta(hours=n, microseconds=n),
        "tags": {key: -n for key in ["a", "é"][:n % 3]},
    }

    message = row | added | {
        "large": str(row["large"]),
        "score": row["score"] and {"nan": "NaN", "inf": "Infinity", "-inf": "-Infinity"}.get(str(row["score"]), row["score"]),
        "raw": base64.b64encode(row["raw"]).decode(),
        "placed": row["placed"].isoformat().replace("+00:00", "Z"),
        "lines": lines,
    }
    return message, row | {"note": None} | added | {"lines": [{"note": None} | line for line in lines]}


PROTO_FILTERS: Filters = {
    "id < 3": lambda row: row["id"] < 3,
    "small >= 4294967294": lambda row: row["id"] <= 1,
    "placed > '1970-01-01T00:00:00+00:00'": lambda row: row["id"] >= 26,
    "note = 'new'": lambda row: row["note"],
}

# Each record is committed by itself. The fields "late" and "list" first show no type.
JSON_RECORDS: list[Row] = [
    {"id": 1, "price": 1.5, "late": None, "list": [], "user": {"name": "Ada"}, "any": {"a": [1]}, "cost": 10},
    {"id": 2**63 - 1, "price": 3, "late": True, "list": [{"a": 1}, None], "USER": {"age": 36}, "any": 7, "cost": 10.99},
    {"id": -3, "grid": [[1, 2], []], "a b.c": "é", "user": None, "any": "text", "placed": "2026-03-01T09:30:00.000001+01:00"},
]
JSON_TYPES = ["--type=any:string", "--type=cost:decimal(9,2)", "--type=placed:timestamptz"]
JSON_ROWS: list[Row] = [dict.fromkeys(["price", "late", "list", "user", "cost", "grid", "a b.c", "placed"]) | row for row in [
    {"id": 1, "price": 1.5, "user": {"name": "Ada", "age": None}, "any": '{"a":[1]}', "cost": Decimal(10)},
    {"id": 2**63 - 1, "price": 3.0, "late": True, "list": [{"a": 1}, None], "user": {"name": None, "age": 36}, "any": "7",
     "cost": Decimal("10.99")},
    {"id": -3, "grid": [[1, 2], []], "a b.c": "é", "any": "text", "placed": datetime(2026, 3, 1, 8, 30, 0, 1, UTC)},
]]
