"""Prints random pairs of Avro schemas, one JSON object a line, with the verdict of avro.compatibility.

Usage: avro_pairs.py SEED COUNT
"""

import copy
import json
import random
import sys
import warnings
from typing import Any

import avro.errors
import avro.schema
from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType

DEFAULTS = {"null": None, "boolean": True, "int": 1, "long": 1, "float": 1.5, "double": 1.5, "bytes": "a", "string": "a"}
PRIMITIVES = list(DEFAULTS)


class Generator:
    """Makes one schema, and variations of it."""

    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.names: list[str] = []
        self.count = 0

    def fresh(self, prefix: str) -> str:
        self.count += 1
        return f"{prefix}{self.count}"

    def named(self, kind: str) -> dict[str, Any]:
        # Full names throughout: unlike Java, Python does not qualify an alias with the namespace.
        name = self.rng.choice(["a.", "b."]) + self.fresh("T")
        self.names.append(name)
        return {"type": kind, "name": name}

    def schema(self, depth: int) -> Any:
        kinds = ["primitive"] * 3 + ["enum", "fixed", "name"]
        if depth > 0:
            kinds += ["record"] * 3 + ["union"] * 2 + ["array", "map"]
        match self.rng.choice(kinds):
            case "record":
                return self.record(depth)
            case "union":
                return [self.schema(depth - 1) for _ in range(self.rng.randint(1, 3))]
            case "array":
                return {"type": "array", "items": self.schema(depth - 1)}
            case "map":
                return {"type": "map", "values": self.schema(depth - 1)}
            case "enum":
                return self.named("enum") | self.symbols()
            case "fixed":
                return self.named("fixed") | {"size": self.rng.randint(1, 2)}
            case "name" if self.names:
                return self.rng.choice(self.names)
        return self.rng.choice(PRIMITIVES)

    def record(self, depth: int) -> dict[str, Any]:
        record = self.named("record")
        return record | {"fields": [self.field(depth - 1) for _ in range(self.rng.randint(1, 3))]}

    def field(self, depth: int) -> dict[str, Any]:
        field = {"name": self.fresh("f"), "type": self.schema(depth)}
        if self.rng.random() < 0.5 and field["type"] in PRIMITIVES:
            field["default"] = DEFAULTS[field["type"]]
        return field

    def symbols(self) -> Any:
        symbols = self.rng.sample(["A", "B", "C"], self.rng.randint(1, 3))
        return {"symbols": symbols} | ({"default": symbols[0]} if self.rng.random() < 0.3 else {})

    def rename(self, element: dict[str, Any], name: str) -> None:
        if self.rng.random() < 0.6:
            element["aliases"] = [element["name"]]
        element["name"] = name

    def vary(self, schema: Any) -> Any:
        """Returns the schema with one change somewhere. It may modify its argument."""
        roll = self.rng.random()
        if roll < 0.08:
            return self.schema(1)
        if isinstance(schema, list):
            return self.vary_union(schema)
        if roll < 0.2:
            return [self.rng.choice(PRIMITIVES), schema]
        if isinstance(schema, str):
            return self.rng.choice(PRIMITIVES)
        if roll < 0.32 and "name" in schema:
            self.rename(schema, self.rng.choice(["c" + schema["name"], "a." + self.fresh("T")]))
        elif schema["type"] == "record":
            self.vary_fields(schema["fields"])
        elif schema["type"] == "enum":
            schema.pop("default", None)
            schema |= self.symbols()
        elif schema["type"] == "fixed":
            schema["size"] = self.rng.randint(1, 2)
        else:
            key = "items" if "items" in schema else "values"
            schema[key] = self.vary(schema[key])
        return schema

    def vary_union(self, branches: list[Any]) -> Any:
        at = self.rng.randrange(len(branches))
        match self.rng.randrange(4):
            case 0:
                branches.insert(at, self.schema(1))
            case 1:
                return branches[:at] + branches[at + 1 :] or branches[at]
            case _:
                branches[at] = self.vary(branches[at])
        return branches

    def vary_fields(self, fields: list[Any]) -> Any:
        action = self.rng.randrange(6)
        if action == 0 or not fields:
            fields.append(self.field(1))
            return
        field = self.rng.choice(fields)
        if action == 1:
            fields.remove(field)
        elif action == 2:
            self.rename(field, self.fresh("f"))
        else:
            field.pop("default", None)
            field["type"] = self.vary(field["type"])


def repeats_a_branch(value: Any) -> bool:
    """Reports whether a union has a named type twice, which the specification forbids and Python accepts."""
    if isinstance(value, dict):
        return any(repeats_a_branch(member) for member in value.values())
    if not isinstance(value, list):
        return False
    names = [item.get("name", item["type"]) if isinstance(item, dict) else str(item) for item in value]
    return len(set(names)) < len(names) or any(repeats_a_branch(item) for item in value)


def pair(rng: random.Random) -> Any:
    """Returns a pair with its verdict, or None if one of the schemas is invalid."""
    generator = Generator(rng)
    first = generator.record(3) if rng.random() < 0.7 else generator.schema(2)
    second = copy.deepcopy(first)
    for _ in range(rng.randint(1, 3)):
        second = generator.vary(second)
    reader, writer = rng.sample([first, second], 2)
    if repeats_a_branch(reader) or repeats_a_branch(writer):
        return None
    try:
        parsed = [avro.schema.parse(json.dumps(schema)) for schema in (reader, writer)]
    except avro.errors.AvroException:
        return None
    result = ReaderWriterCompatibilityChecker().get_compatibility(*parsed)
    return {"reader": reader, "writer": writer, "compatible": result.compatibility is SchemaCompatibilityType.compatible}


def main() -> None:
    warnings.simplefilter("ignore")
    rng = random.Random(int(sys.argv[1]))
    for _ in range(int(sys.argv[2])):
        found = None
        while found is None:
            found = pair(rng)
        print(json.dumps(found))


main()
