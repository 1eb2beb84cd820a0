"""Runs the statement in its argument in DuckDB, and prints its wall and CPU time in nanoseconds."""
import sys
import time

import duckdb

with duckdb.connect(config={"autoinstall_known_extensions": False}) as db:
    db.execute("SET enable_progress_bar = false")

    wall, cpu = time.perf_counter_ns(), time.process_time_ns()
    db.execute(sys.argv[1])
    print(time.perf_counter_ns() - wall, time.process_time_ns() - cpu)
