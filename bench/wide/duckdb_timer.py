"""Runs the statement in its first argument in DuckDB, and prints its wall and CPU time in nanoseconds.

Further arguments name extensions from PyPI.
"""
import sys
import time
from importlib.resources import files

import duckdb

with duckdb.connect(config={"autoinstall_known_extensions": False}) as db:
    db.execute("SET enable_progress_bar = false")
    for name in sys.argv[2:]:
        path = files(f"duckdb_extension_{name}") / f"extensions/v{duckdb.__version__}/{name}.duckdb_extension"
        db.load_extension(str(path))

    wall, cpu = time.perf_counter_ns(), time.process_time_ns()
    db.execute(sys.argv[1])
    print(time.perf_counter_ns() - wall, time.process_time_ns() - cpu)
