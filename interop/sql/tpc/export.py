"""Writes the data of a TPC benchmark into a directory, with its queries and DuckDB's answers.

    export.py tpch|tpcds SCALE DIRECTORY [SHARE]

With a share, it writes tables with keys, and changes to that share of their rows: inserts, updates and deletes in equal parts.
"""

import json
import sys
from decimal import Decimal
from pathlib import Path

import duckdb
from duckdb_extensions import import_extension

# The key of any other table is its first column.
KEYS = {
    "lineitem": ["l_orderkey", "l_linenumber"],
    "partsupp": ["ps_partkey", "ps_suppkey"],
    "inventory": ["inv_date_sk", "inv_item_sk", "inv_warehouse_sk"],
    "store_sales": ["ss_item_sk", "ss_ticket_number"],
    "store_returns": ["sr_item_sk", "sr_ticket_number"],
    "catalog_sales": ["cs_item_sk", "cs_order_number"],
    "catalog_returns": ["cr_item_sk", "cr_order_number"],
    "web_sales": ["ws_item_sk", "ws_order_number"],
    "web_returns": ["wr_item_sk", "wr_order_number"],
}

# Smaller tables stay as they are, because most queries would have no rows without their nation.
FEWEST_CHANGED = 50


class Table:
    def __init__(self, database: duckdb.DuckDBPyConnection, name: str) -> None:
        self.database = database
        self.name = name
        self.columns: dict[str, str] = {row[0]: row[1] for row in database.execute(f"DESCRIBE {name}").fetchall()}
        self.keys = KEYS.get(name, list(self.columns)[:1])
        self.key_list = ", ".join(self.keys)

    def declaration(self, keyed: bool) -> str:
        keys = self.keys if keyed else []
        return ", ".join(f"{name} {kind}{' PRIMARY KEY' * (name in keys)}" for name, kind in self.columns.items())

    def write(self, rows: str, exists: str, path: Path) -> None:
        """Writes a line with the key and the value of each row."""
        key = f"struct_pack({self.key_list})" if len(self.keys) > 1 else self.key_list
        value = f"CASE WHEN {exists} THEN to_json(struct_pack({', '.join(self.columns)})) END"
        self.database.execute(
            f"COPY (SELECT to_json({key}), {value} FROM {rows}) TO '{path}' (FORMAT csv, HEADER false, DELIMITER '\t', QUOTE '')"
        )

    def prepare_changes(self, share: float) -> None:
        """Chooses the changes, and removes the rows that they insert. An update takes the values of another row."""
        count = self.database.execute(f"SELECT count(*) FROM {self.name}").fetchall()[0][0]
        changed = round(count * share) if count >= FEWEST_CHANGED else 0
        columns = ", ".join(f"{'own' if name in self.keys else 'other'}.{name}" for name in self.columns)

        self.database.execute(f"""
            CREATE TABLE changed_{self.name} AS
            WITH shuffled AS (SELECT *, row_number() OVER (ORDER BY hash({self.key_list})) AS n FROM {self.name})
            SELECT {columns}, ['insert', 'update', 'delete'][own.n % 3 + 1] AS kind
            FROM shuffled own JOIN shuffled other ON other.n = own.n + (own.n % 3 = 1)::int
            WHERE own.n <= {changed} ORDER BY own.n""")
        self.delete("kind = 'insert'")

    def apply_changes(self) -> None:
        self.delete("true")
        self.database.execute(f"INSERT INTO {self.name} SELECT * EXCLUDE kind FROM changed_{self.name} WHERE kind <> 'delete'")

    def delete(self, condition: str) -> None:
        chosen = f"SELECT {self.key_list} FROM changed_{self.name} WHERE {condition}"
        self.database.execute(f"DELETE FROM {self.name} WHERE ({self.key_list}) IN ({chosen})")


def plain(value: object) -> float | str:
    return float(value) if isinstance(value, Decimal) else str(value)


def main() -> None:
    benchmark, scale, directory = sys.argv[1], float(sys.argv[2]), Path(sys.argv[3])
    share = float(sys.argv[4]) if len(sys.argv) > 4 else 0

    database = duckdb.connect(config={"extension_directory": str(directory / "extensions")})
    import_extension(benchmark, con=database)
    database.load_extension(benchmark)
    database.execute(f"CALL {'dbgen' if benchmark == 'tpch' else 'dsdgen'}(sf = {scale})")

    # Postgres sorts NULL as the largest value.
    database.execute("SET default_null_order = 'nulls_last_on_asc_first_on_desc'")
    database.execute("SET integer_division = true")

    tables = [Table(database, name) for (name,) in database.execute("SHOW TABLES").fetchall()]
    for table in tables:
        if share:
            table.prepare_changes(share)
            table.write(table.name, "true", directory / f"{table.name}.json")
            table.write(f"changed_{table.name}", "kind <> 'delete'", directory / f"{table.name}.changes")
        else:
            database.execute(f"COPY {table.name} TO '{directory / table.name}.json'")

    queries = [
        {"number": number, "text": text, "rows": database.execute(text).fetchall()}
        for number, text in database.execute(f"FROM {benchmark}_queries()").fetchall()
    ]

    if share:
        for table in tables:
            table.apply_changes()
        for query in queries:
            query["changedRows"] = database.execute(query["text"]).fetchall()

    declarations = {table.name: table.declaration(keyed=share > 0) for table in tables}
    (directory / "benchmark.json").write_text(json.dumps({"tables": declarations, "queries": queries}, default=plain))


main()
