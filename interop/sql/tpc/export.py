"""Writes the data of a TPC benchmark into a directory, with its queries and DuckDB's answers.

    export.py tpch|tpcds SCALE DIRECTORY
"""

import json
import sys
from decimal import Decimal
from pathlib import Path

import duckdb
from duckdb_extensions import import_extension


def plain(value: object) -> float | str:
    return float(value) if isinstance(value, Decimal) else str(value)


def main() -> None:
    benchmark, scale, directory = sys.argv[1], float(sys.argv[2]), Path(sys.argv[3])

    database = duckdb.connect(config={"extension_directory": str(directory / "extensions")})
    import_extension(benchmark, con=database)
    database.load_extension(benchmark)
    database.execute(f"CALL {'dbgen' if benchmark == 'tpch' else 'dsdgen'}(sf = {scale})")

    # Postgres sorts NULL as the largest value.
    database.execute("SET default_null_order = 'nulls_last_on_asc_first_on_desc'")
    database.execute("SET integer_division = true")

    tables = {}
    for (table,) in database.execute("SHOW TABLES").fetchall():
        columns = database.execute(f"DESCRIBE {table}").fetchall()
        tables[table] = ", ".join(f"{name} {kind}" for name, kind, *_ in columns)
        database.execute(f"COPY {table} TO '{directory / table}.json'")

    queries = [
        {"number": number, "text": text, "rows": database.execute(text).fetchall()}
        for number, text in database.execute(f"FROM {benchmark}_queries()").fetchall()
    ]
    (directory / "benchmark.json").write_text(json.dumps({"tables": tables, "queries": queries}, default=plain))


main()
