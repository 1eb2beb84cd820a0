"""Copies a materialized view with every type into PostgreSQL, as Avro and without a handwritten schema."""
from functools import partial
from pathlib import Path

from harness import KLAMM, Failure, run, until
from servers import DATABASE, POSTGRES, REGISTRY, VIEWS, psql

COLUMNS = """id int PRIMARY KEY, flag boolean, big bigint, real_number double precision, price numeric(10, 2), mean numeric,
    name text, data bytea, day date, slot time, wall timestamp, instant timestamptz, wall3 timestamp(3), instant3 timestamptz(3),
    span interval, document jsonb, token uuid, numbers int[], instants timestamptz[]"""
ROWS = r"""(1, true, 9007199254740993, 0.1, 12.50, 1.2345678901234567890123456789, 'é"', '\x00ff', '2024-02-29',
        '13:14:15.123456', '2024-03-31 02:30:00.654321', '2024-03-31 02:30:00.000001+02', '2024-03-31 02:30:00.125',
        '2024-03-31 02:30:00.125+02', '1 mon -2 days 03:00:00.5', '{"a": [1, null]}', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11',
        ARRAY[1, NULL], ARRAY[timestamptz '2024-01-01 00:00:00.000001Z']),
    (2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
    (3, false, -1, 'NaN', -0.01, -5, '', '', '1900-01-01', '24:00:00', 'infinity', '0001-01-01 00:00:00Z', '1960-01-01',
        '1960-01-01 00:00:00.5Z', '-1 day', 'null', '00000000-0000-0000-0000-000000000000', '{}', NULL)"""

VIEW = "MATERIALIZED VIEW everything WITH (kafka_topic='everything', format='AVRO') AS SELECT "

CONFLUENT = ["connector.class=JdbcSink", "connection.user=klamm"]

# The sink of each table. Only the first table exists before. No time may depend on the zone of a sink.
SINKS = {
    "declared": [*CONFLUENT, "table.name.format=declared"],
    "created": [*CONFLUENT, "table.name.format=created", "db.timezone=America/New_York"],
    "evolved": [
        "connector.class=io.debezium.connector.jdbc.JdbcSinkConnector",
        "connection.username=klamm",
        "collection.name.format=evolved",
        "use.time.zone=Asia/Tokyo",
    ],
}


def copy_view(work: Path) -> None:
    """Raises a Failure unless each sink's table gets the rows, and follows a replacement of the view."""
    psql(DATABASE, f"CREATE TABLE typed ({COLUMNS}); INSERT INTO typed VALUES {ROWS}; CREATE TABLE declared (LIKE typed INCLUDING ALL)")
    psql(VIEWS, f"""CREATE TABLE typed ({COLUMNS}) WITH (kafka_topic='typed', format='JSON', partitions=1);
        INSERT INTO typed VALUES {ROWS}; CREATE {VIEW} * FROM typed""")

    for table, settings in SINKS.items():
        create_sink(work, table, settings)
    until(partial(compare, "* FROM typed"))

    replacement = "*, 2 * id AS twice FROM typed WHERE id <> 2"
    psql(VIEWS, f"CREATE OR REPLACE {VIEW} {replacement}")
    until(partial(compare, replacement))


def create_sink(work: Path, name: str, settings: list[str]) -> None:
    """Starts a connector that reads the view's topic."""
    common = [
        f"name={name}",
        "topics=everything",
        f"connection.url=jdbc:postgresql://127.0.0.1:{POSTGRES}/klamm",
        "connection.password=klamm-test",
    ]
    for part in "key", "value":
        common += [f"{part}.converter=AvroConverter", f"{part}.converter.schema.registry.url=http://127.0.0.1:{REGISTRY}"]

    file = work / f"{name}.properties"
    file.write_text("\n".join(common + settings))
    run(KLAMM, "connect", "create", str(file))


def compare(query: str) -> None:
    """Compares the view and the tables with PostgreSQL's own answer."""
    want = psql(DATABASE, f"SELECT {query} ORDER BY id")
    for url, table in [(VIEWS, "everything")] + [(DATABASE, table) for table in SINKS]:
        got = psql(url, f"SELECT * FROM {table} ORDER BY id")
        if got != want:
            raise Failure(f"{table} has {got!r} instead of {want!r}")
