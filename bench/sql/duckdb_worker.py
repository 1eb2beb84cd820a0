"""DuckDB's side of bench/sql. It takes the same lines as the other workers, and runs the script that each names."""
import json
import sys
from decimal import Decimal
from pathlib import Path

import duckdb


def plain(value: object) -> float | str:
    return float(value) if isinstance(value, Decimal) else str(value)


directory = Path(sys.argv[1])
for line in sys.stdin:
    _, run, script = line.split()
    with duckdb.connect() as db:
        rows = db.execute(Path(script).read_text()).fetchall()

    (directory / f"{run}.json").write_text(json.dumps(rows, default=plain))
    print(0, flush=True)
