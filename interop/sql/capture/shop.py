"""Compares tables of change events, and materialized views over them, with the database that they come from."""
import os
import random
import shutil
import tempfile
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

from harness import Failure, Server, check, new_work_dir, until
from servers import (
    DATABASE,
    REGISTRY,
    VIEWS,
    Servers,
    create_connector,
    postgres_settings,
    psql,
)
from sink import copy_view

TABLES = ["buyers", "sales"]
SCHEMA = """
    CREATE TABLE buyers (region text, id int PRIMARY KEY, token uuid, born date DEFAULT '2000-01-01',
        tags text[], profile jsonb, bio text);
    CREATE TABLE sales (shop smallint, id bigint, buyer int, amount numeric(9, 2), rate numeric, is_paid boolean,
        placed timestamp, seen timestamptz, slot time, receipt bytea, PRIMARY KEY (shop, id));
    CREATE TABLE progress (id int PRIMARY KEY, mark int);
    INSERT INTO progress VALUES (1, 0);
    ALTER TABLE buyers ALTER bio SET STORAGE EXTERNAL; -- so that updates leave it out
"""

# The further settings of each connector. The first has only the required ones.
ENCODINGS = {
    "json": [],
    "avro": [
        "topic.creation.default.partitions=3",
        "key.converter=AvroConverter",
        "value.converter=AvroConverter",
        f"key.converter.schema.registry.url=http://127.0.0.1:{REGISTRY}",
        f"value.converter.schema.registry.url=http://127.0.0.1:{REGISTRY}",
    ],
}

# In a query, @ stands for the prefix of an encoding's tables.
VIEW_QUERIES = {
    "joined": """SELECT b.id, b.token, md5(b.bio) AS bio, s.amount, s.placed, s.seen
        FROM @buyers b FULL JOIN @sales s ON s.buyer = b.id""",
    "totals": """SELECT region, count(*) AS n, count(DISTINCT buyer) AS buyers, sum(amount) AS total,
        round(avg(rate), 4)::numeric(12, 4) AS rate, max(placed) AS latest
        FROM @buyers b LEFT JOIN @sales s ON s.buyer = b.id GROUP BY 1""",
    "largest": "SELECT shop, id, amount FROM @sales ORDER BY amount DESC, shop, id LIMIT 5",
    "modest": """SELECT id, born FROM @buyers b WHERE NOT EXISTS
        (SELECT 1 FROM @sales s WHERE s.buyer = b.id AND amount > (SELECT avg(amount) FROM @sales))""",
}
PULL_QUERIES = ["SELECT * FROM @buyers", "SELECT * FROM @sales", "SELECT * FROM @buyers WHERE id IN (1, 2, 3, 4)"]

INSERTS = [
    """INSERT INTO buyers VALUES (nullif('r' || {n} % 4, 'r0'), {buyer}, md5('{n}')::uuid, date '1960-01-01' + {n},
        ARRAY['a', NULL, '{n}'], jsonb_build_object('n', {n}), repeat(md5('{n}'), 100)) ON CONFLICT DO NOTHING""",
    """INSERT INTO sales VALUES ({n} % 2, {sale}, nullif({buyer}, 0), {n} / 100.0 - 20, trim_scale({n} / 8.0),
        {n} % 3 = 0, timestamp '1969-12-31 23:00' + {n} * interval '1.000001 s',
        timestamptz '2026-03-01 09:00+01' + {n} * interval '1.000001 s', time '00:00' + {n} * interval '1.000001 s',
        decode(md5('{n}'), 'hex')) ON CONFLICT DO NOTHING""",
]
CHANGES = 2 * INSERTS + [
    "UPDATE buyers SET region = 'r' || {n} % 4 WHERE id = {buyer}",
    "UPDATE buyers SET bio = repeat(md5('{n}'), 100) WHERE id = {buyer}",
    "UPDATE buyers SET id = {sale} WHERE id = {buyer} AND NOT EXISTS (SELECT FROM buyers WHERE id = {sale})",
    "UPDATE sales SET amount = amount + 0.01, buyer = {buyer} WHERE id % 20 = {sale} % 20",
    "UPDATE buyers SET born = NULL WHERE id = {buyer}",
    "BEGIN; UPDATE sales SET amount = 1 WHERE id = {sale}; PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p'",
    "BEGIN; DELETE FROM sales; PREPARE TRANSACTION 'p'; ROLLBACK PREPARED 'p'",
    "DELETE FROM buyers WHERE id = {buyer}",
    "DELETE FROM sales WHERE id = {sale}",
]


class Shop:
    """A database that is captured once in each encoding. After each public method, compare must pass."""

    def __init__(self, servers: Servers, seed: int) -> None:
        self.servers = servers
        self.random = random.Random(seed)
        self.views: dict[str, str] = {}
        self.mark = 0

    def capture(self) -> None:
        """Fills the database, and declares its tables."""
        psql(DATABASE, SCHEMA)
        self.change()

        for encoding, further in ENCODINGS.items():
            settings = [
                *postgres_settings(encoding),
                "table.include.list=public.buyers,public.sales,public.progress",
            ]
            create_connector(self.servers.work, settings + further)

        for table in [*TABLES, "progress"]:
            until(partial(self._declare, table))

    def create_views(self) -> None:
        """Creates the views over tables that already have a history."""
        for name, query in VIEW_QUERIES.items():
            self._create_view(name, query)

    def change(self) -> None:
        """Makes random changes, each in its own transaction."""
        statements = [
            change.format(buyer=self.random.randrange(25), sale=self.random.randrange(60), n=self.random.randrange(9999))
            for change in self.random.choices(CHANGES, k=200)
        ]
        psql(DATABASE, ";\n".join(statements))

    def kill(self, server: Server) -> None:
        """Kills a server while changes are on their way."""
        self.change()
        with ThreadPoolExecutor() as pool:
            changing = pool.submit(self.change)
            server.end()
            changing.result()

        server.start()

    def lose_state(self) -> None:
        """Starts the SQL server with an empty disk."""
        self.change()
        self.servers.sql.end()
        shutil.rmtree(self.servers.state)
        self.change()
        self.servers.sql.start()

    def truncate(self) -> None:
        """Empties each table between other changes."""
        for table in TABLES:
            self.change()
            psql(DATABASE, f"TRUNCATE {table}")
        self.change()

    def add_columns(self) -> None:
        """Adds a column without a default and one with, and a view that uses both."""
        plain, filled = f"note{self.mark}", f"tier{self.mark}"
        psql(DATABASE, f"""ALTER TABLE buyers ADD {plain} text, ADD {filled} int NOT NULL DEFAULT 7;
            UPDATE buyers SET {plain} = region WHERE id % 2 = 0""")
        self.change()
        self._await_capture()
        self._declare("buyers")

        for encoding in ENCODINGS:
            until(partial(psql, VIEWS, f"SELECT sum({filled}) FROM {encoding}_buyers"))

        self._create_view(plain, f"SELECT {plain}, sum({filled}) AS tiers, max(md5(bio)) AS bio FROM @buyers GROUP BY 1")

    def compare(self) -> None:
        """Once the topics have all changes, the first answer must be right."""
        self._await_capture()

        ours = PULL_QUERIES + [f"REFRESH MATERIALIZED VIEW @{name}; SELECT * FROM @{name}" for name in self.views]
        wanted = answers(DATABASE, "", PULL_QUERIES + list(self.views.values()))

        for encoding in ENCODINGS:
            for query, want, got in zip(ours, wanted, answers(VIEWS, f"{encoding}_", ours), strict=True):
                if got != want:
                    raise Failure(f"{encoding}: {query} lacks {str(want - got)[:400]}, and adds {str(got - want)[:400]}")

    def _declare(self, table: str) -> None:
        for encoding in ENCODINGS:
            topic = f"{encoding}.public.{table}"
            psql(VIEWS, f"CREATE OR REPLACE TABLE {encoding}_{table} WITH (kafka_topic='{topic}', format='DEBEZIUM')")

    def _create_view(self, name: str, query: str) -> None:
        self.views[name] = query
        for encoding in ENCODINGS:
            psql(VIEWS, f"CREATE MATERIALIZED VIEW @{name} AS {query}".replace("@", f"{encoding}_"))

    def _await_capture(self) -> None:
        # A transaction ends in its partitions one by one, so only a second mark proves that the first has ended in all.
        for _ in range(2):
            self.mark += 1
            psql(DATABASE, f"UPDATE progress SET mark = {self.mark}")
            until(self._check_mark)

    def _check_mark(self) -> None:
        marks = psql(VIEWS, ";".join(f"SELECT mark FROM {encoding}_progress" for encoding in ENCODINGS)).split()
        if marks != [str(self.mark)] * len(ENCODINGS):
            raise Failure(f"the connectors are at {marks} instead of {self.mark}")


def answers(url: str, prefix: str, queries: list[str]) -> list[Counter[str]]:
    """Returns the rows of each query."""
    output = psql(url, ";\n\\echo ====\n".join(queries).replace("@", prefix))
    return [Counter(rows.splitlines()) for rows in output.split("====\n")]


def main() -> None:
    """Runs all checks."""
    work = new_work_dir("run")

    # PostgreSQL runs as another user, who cannot enter the suite's directory.
    with tempfile.TemporaryDirectory() as database_dir, closing(Servers(work, database_dir)) as servers:
        shop = Shop(servers, int(os.environ.get("SEED", "1")))
        check("tables", servers.start, shop.capture, shop.compare, shop.truncate, shop.compare)
        check("sink", partial(copy_view, work))
        check("views", shop.create_views, shop.compare)

        steps: dict[str, Callable[[], None]] = {
            "changes": shop.change,
            "killed-server": partial(shop.kill, servers.sql),
            "truncate": shop.truncate,
            "new-columns": shop.add_columns,
            "lost-state": shop.lose_state,
        }
        rounds = int(os.environ.get("ROUNDS", "1"))
        if rounds > 1:
            steps["killed-node"] = partial(shop.kill, servers.node)

        for _ in range(rounds):
            for name, step in steps.items():
                check(name, step, shop.compare)


if __name__ == "__main__":
    main()
