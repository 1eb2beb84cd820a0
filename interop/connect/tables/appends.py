"""Tables with a row for each record."""
import io
import json
import random
import re
from pathlib import Path

import fastavro
import samples
from harness import KLAMM, run
from readers import Reader, Row
from table import OFTEN, Filters, Table
from topics import Writer

# The versions of the schema in turn, each for BATCH records. An old producer still writes after a new one.
VERSIONS = 1, 2, 1
BATCH = 40


def register(work: Path, topic: str, extension: str, schema: str) -> int:
    """Returns the id of a schema for a topic's values."""
    file = work / f"schema.{extension}"
    file.write_text(schema)
    return int(json.loads(run(KLAMM, "schema", "create", f"{topic}-value", str(file), "-o", "json"))["id"])


def accept_loss(error: str) -> None:
    """Runs the command that a task's error names."""
    run(KLAMM, "job", "accept", *re.findall(r"klamm job accept (\w+)", error)[:1], "-y")


def copy_avro(work: Path, table: Table, seed: int, filters: Filters, *flags: str) -> None:
    """Writes with fastavro."""
    topic, writer, r = table.name, Writer(), random.Random(seed)
    run(KLAMM, "topic", "create", topic, "--partitions=2", "-c", "retention.ms=-1")
    run(KLAMM, "schema", "compat", f"{topic}-value", "--set=NONE")  # Avro cannot widen a decimal

    rows: list[Row] = []
    for batch, version in enumerate(VERSIONS):
        schema = samples.avro_schema(version)
        header = b"\0" + register(work, topic, "avsc", json.dumps(schema)).to_bytes(4)

        for n in range(batch * BATCH, (batch + 1) * BATCH):
            record, row = samples.avro_sample(n, version, r)
            payload = io.BytesIO()
            fastavro.schemaless_writer(payload, schema, record)
            writer.send(topic, header + payload.getvalue(), partition=n % 2, timestamp=int(row["_timestamp"].timestamp()) * 1000)
            rows.append(row | {"_partition_id": n % 2, "_offset": n // 2})
        writer.flush()

        if batch == 0:
            table.create(topic, OFTEN, *flags)
        table.settle()

    table.expect(rows, filters)
    table.delete()


def copy_protobuf(work: Path, readers: list[Reader], seed: int) -> None:
    """Writes with klamm produce."""
    table, r = Table("protobuf", readers), random.Random(seed)

    rows: list[Row] = []
    for batch, version in enumerate(VERSIONS):
        schema = register(work, table.name, "proto", samples.proto_schema(version))
        pairs = [samples.proto_sample(n, version, r) for n in range(batch * BATCH, (batch + 1) * BATCH)]
        run(KLAMM, "produce", table.name, f"--schema-id={schema}", stdin="".join(json.dumps(m) + "\n" for m, _ in pairs))
        rows += [row for _, row in pairs]

        if batch == 0:
            table.create(table.name, OFTEN)
        table.settle()

    table.expect(rows, samples.PROTO_FILTERS)
    table.delete()


def copy_json(readers: list[Reader]) -> None:
    """The table infers its columns."""
    table = Table("json", readers)
    for i, record in enumerate(samples.JSON_RECORDS):
        run(KLAMM, "produce", table.name, stdin=json.dumps(record))
        if i == 0:
            table.create(table.name, OFTEN, *samples.JSON_TYPES)
        table.settle()

    filters: Filters = {"late IS NULL": lambda row: row["late"] is None, "id < 0": lambda row: row["id"] < 0}
    for reader in readers:
        rows = samples.JSON_ROWS
        if reader.program == "PyIceberg":  # it turns a file's null list of structs into an empty one, whoever wrote that
            rows = [*rows[:-1], rows[-1] | {"list": []}]
        Table(table.name, [reader]).expect(rows, filters)

    table.delete()


def refuse_fraction(readers: list[Reader]) -> None:
    """10.99 must not become 10. The task stops before it, and skips only that record when the loss is accepted."""
    table = Table("prices", readers)
    run(KLAMM, "produce", table.name, stdin='{"price": 10}')
    table.create(table.name, OFTEN)
    table.settle()

    run(KLAMM, "produce", table.name, stdin='{"price": 11}\n{"price": 10.99}\n{"price": 12}')
    error = table.await_failure("price")
    table.expect([{"price": 10}, {"price": 11}])

    accept_loss(error)
    table.reach([{"price": 10}, {"price": 11}, {"price": 12}])
    run(KLAMM, "table", "delete", table.name, "-y")
