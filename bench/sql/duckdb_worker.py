"""DuckDB's side of bench/sql. It takes the same lines as the other workers, and reads the file with the topic's name."""
import json
import sys

import duckdb

QUERIES = {
    "group": "SELECT region, status, count(*), sum(quantity), avg(price) FROM orders GROUP BY region, status ORDER BY 1, 2",
    "top": "SELECT id, customer, price FROM orders ORDER BY price DESC, id LIMIT 10",
}

directory = sys.argv[1]
for line in sys.stdin:
    query, run, topic = line.split()
    with duckdb.connect() as db:
        db.execute(f"CREATE VIEW orders AS FROM read_ndjson('{directory}/{topic}')")
        rows = db.execute(QUERIES[query]).fetchall()

    with open(f"{directory}/{run}.json", "w") as out:
        json.dump(rows, out)
    print(0, flush=True)
