"""Runs the statement in each line of standard input on DuckDB, and answers with a line of JSON."""

import json
import sys

import duckdb


def main() -> None:
    database = duckdb.connect(config={"threads": 1})
    for line in sys.stdin:
        try:
            answer = json.dumps({"rows": database.execute(line).fetchall()}, default=float)
        except duckdb.Error as error:
            answer = json.dumps({"error": str(error)})
        sys.stdout.write(answer + "\n")
        sys.stdout.flush()


main()
