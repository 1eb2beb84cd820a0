"""Compares DuckDB's scans of the tables that aged_test.go has written with those of the same rows in one Parquet file.

Argument: WAREHOUSE. It needs duckdb and its extensions iceberg and avro from PyPI.
"""

import statistics
import sys
import tempfile
import time
from importlib.resources import files

import duckdb

ROUNDS = 9
QUERIES = {
    "all columns": "SELECT sum(hash(COLUMNS(*))) FROM {}",
    "a report": "SELECT item, sum(quantity * price::DECIMAL(9, 2)), count(DISTINCT customer) FROM {} GROUP BY ALL ORDER BY ALL",
    "one sum": "SELECT sum(quantity) FROM {}",
}


def connect() -> duckdb.DuckDBPyConnection:
    database = duckdb.connect(config={"autoinstall_known_extensions": False})
    for name in "avro", "iceberg":
        path = files(f"duckdb_extension_{name}") / f"extensions/v{duckdb.__version__}/{name}.duckdb_extension"
        database.load_extension(str(path))
    return database


def compare(database: duckdb.DuckDBPyConnection, query: str, sources: list[str]) -> list[float]:
    """Returns the median seconds of each source. They take turns, and must give the same result."""
    seconds: list[list[float]] = [[] for _ in sources]
    for _ in range(ROUNDS):
        results = []
        for source, times in zip(sources, seconds, strict=True):
            began = time.perf_counter()
            results.append(database.sql(query.format(source)).fetchall())
            times.append(time.perf_counter() - began)

        if results[0] != results[1]:
            sys.exit(f"the results of {query} differ")
    return [statistics.median(times) for times in seconds]


def main() -> None:
    database = connect()
    for name in "appends", "upserts":
        table = f"iceberg_scan('{sys.argv[1]}/default/{name}')"

        with tempfile.TemporaryDirectory() as directory:
            database.execute(f"COPY (FROM {table}) TO '{directory}/all.parquet' (COMPRESSION zstd)")

            for title, query in QUERIES.items():
                aged, single = compare(database, query, [table, f"'{directory}/all.parquet'"])
                print(f"{name}, {title}: {1000 * aged:.0f} ms, one file {1000 * single:.0f} ms, ratio {aged / single:.2f}")


main()
