"""Tables with a row for each key."""
import json
import random
from functools import partial

import psycopg
from devnode import DATABASE, POSTGRES, VIEWS, DevNode
from harness import KLAMM, check, run, until
from psycopg.rows import dict_row
from readers import Reader, Row
from table import OFTEN, Table
from topics import Compacted, Writer

TOPIC = "erp.public.items"
TOTALS = "SELECT shelf, count(*) AS items, sum(price) AS total FROM items GROUP BY shelf"

# PostgreSQL keeps this text outside its row, so its log lacks it in an update of other columns.
LARGE_TEXT = "(SELECT string_agg(md5(id || '-' || i), '') FROM generate_series(1, 300) i)"


def copy_compacted(table: Table, seed: int, rounds: int, *flags: str) -> None:
    """One round makes the maintenance rewrite files with deleted rows. Three also make it merge small ones."""
    topic, writer = Compacted(table.name, seed), Writer()
    topic.change(writer, 400)
    table.create(topic.name, OFTEN, "--partition-by=region", *flags)

    for _ in range(3 * rounds):
        table.settle()
        topic.change(writer, 50)

    table.reach(topic.rows.values(), {
        "region = 'süd'": lambda row: row["region"] == "süd",
        "region IS NULL": lambda row: row["region"] is None,
        "stock < 200000": lambda row: row["stock"] < 200000,
    })
    table.delete()


class Capture:
    """A table in PostgreSQL, and three tables from its topic: one without flags, one that commits often, and one of a view."""

    def __init__(self, node: DevNode, readers: list[Reader], seed: int) -> None:
        self.node = node
        self.random = random.Random(seed)
        self.database = psycopg.connect(DATABASE, autocommit=True, row_factory=dict_row, prepare_threshold=None)
        self.next_id = 1

        self.plain = Table("default.erp_public_items", readers)
        self.often = Table("erp.items", readers)
        self.totals = Table("erp.totals", readers)

    def run(self, rounds: int) -> None:
        """Prints a result for each step."""
        check("capture/snapshot", self.start, self.compare)
        for number in range(rounds):
            change = partial(self.change, 30)
            check(f"capture/kill-{number}", change, partial(self.alter, number), self.node.kill_and_start, change, self.compare)
            check(f"capture/truncate-{number}", change, self.truncate, change, self.compare)

        check("capture/end", self.plain.delete, self.often.delete, self.totals.delete, self.database.close)
        run(KLAMM, "connect", "delete", "erp", "-y")

    def start(self) -> None:
        """The connector has only the required settings."""
        self.database.execute("""CREATE TABLE items (
            id int PRIMARY KEY, shelf int NOT NULL, price numeric(9, 2), weight float8, sold boolean, made date, seen timestamptz,
            packed timestamp, token uuid, sizes int[], photo bytea, manual text)""")
        self.insert(100)

        settings = {
            "name": "erp", "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": "127.0.0.1", "database.port": str(POSTGRES), "database.dbname": "klamm",
            "database.user": "klamm", "database.password": "klamm-test",
            "topic.prefix": "erp", "table.include.list": "public.items",
        }
        file = self.node.work / "erp.json"
        file.write_text(json.dumps({"name": "erp", "config": settings}))
        run(KLAMM, "connect", "create", str(file))

        until(lambda: run(KLAMM, "table", "create", TOPIC))
        self.often.create(TOPIC, OFTEN)

        run("psql", f"postgres://127.0.0.1:{VIEWS}", "-v", "ON_ERROR_STOP=1",
            "-c", f"CREATE TABLE items WITH (kafka_topic='{TOPIC}', format='DEBEZIUM')",
            "-c", f"CREATE MATERIALIZED VIEW totals WITH (kafka_topic='totals', format='AVRO') AS {TOTALS}")
        self.totals.create("totals", OFTEN)

    def insert(self, count: int) -> None:
        """Every fifth row has a large value."""
        self.database.execute(f"""
            INSERT INTO items SELECT
                id, id % 7, nullif(id % 11, 0) * -1.01, CASE WHEN id % 9 > 0 THEN id / 3.0::float8 END, id % 2 = 0,
                date '1969-12-01' + id, timestamptz '2026-03-01 09:30:00.000001+01' + id * interval '1 hour',
                timestamp '1969-12-31 23:59:59.999999' + id * interval '1 day', md5(id::text)::uuid, ARRAY[id, NULL],
                sha256(id::text::bytea), CASE WHEN id % 5 = 0 THEN {LARGE_TEXT} END
            FROM generate_series({self.next_id}, {self.next_id + count - 1}) id""")
        self.next_id += count

    def change(self, count: int) -> None:
        """Runs random statements."""
        for _ in range(count):
            some = f"id % 23 = {self.random.randrange(23)}"
            match self.random.randrange(6):
                case 0:
                    self.insert(15)
                case 1:
                    self.database.execute(f"DELETE FROM items WHERE {some}")
                case 2:
                    self.database.execute(f"UPDATE items SET manual = {LARGE_TEXT} || {self.next_id} WHERE {some}")
                case 3:
                    self.database.execute(f"UPDATE items SET id = -id WHERE {some}")
                case _:
                    self.database.execute(f"UPDATE items SET price = price + 1, shelf = (shelf + 1) % 7 WHERE {some}")

    def alter(self, number: int) -> None:
        """Adds a column."""
        self.database.execute(f"ALTER TABLE items ADD COLUMN extra{number} bigint")
        self.database.execute(f"UPDATE items SET extra{number} = id WHERE id % 3 = 0")

    def truncate(self) -> None:
        """Leaves only new rows."""
        self.database.execute("TRUNCATE items")
        self.insert(60)

    def select(self, query: str) -> list[Row]:
        """Returns PostgreSQL's answer."""
        return list(self.database.execute(query).fetchall())

    def compare(self) -> None:
        """The sink cannot know when the topic is complete, so the first two comparisons wait."""
        items = self.select("SELECT * FROM items")
        until(partial(self.often.expect, items))
        until(partial(self.totals.expect, self.select(TOTALS)))

        # This table would commit in a minute, or when it has read the backlog after a start.
        run(KLAMM, "connect", "restart", f"table-{self.plain.name}")
        self.plain.reach(items, {"shelf = 3": lambda row: row["shelf"] == 3})
