"""Uses a SQL server through the package ksqldb.  client.py URL"""

import asyncio
import sys
from collections.abc import Callable
from typing import Any

import requests
from ksqldb import KSQLdbClient

client = KSQLdbClient(sys.argv[1])


def expect(got: Any, want: Any) -> None:
    if got != want:
        raise AssertionError(f"{got!r} instead of {want!r}")


def statements() -> None:
    created = client.ksql("CREATE STREAM py (id STRING KEY, n INT, at TIMESTAMP) WITH (kafka_topic='py', partitions=1, value_format='AVRO');")
    expect(created[0]["commandStatus"]["status"], "SUCCESS")
    client.ksql("CREATE TABLE py_sums AS SELECT id, SUM(n) AS total FROM py GROUP BY id EMIT CHANGES;")
    expect("PY" in [s["name"] for s in client.ksql("SHOW STREAMS;")[0]["streams"]], True)
    expect([p["value"] for p in client.get_properties() if p["name"] == "ksql.service.id"], ["default_"])


def inserts() -> None:
    acks = client.inserts_stream("py", [{"id": "a", "n": 1, "at": "2026-01-02T03:04:05"}, {"id": "b", "n": 2}])
    expect(acks, [{"status": "ok", "seq": 0}, {"status": "ok", "seq": 1}])


def pull() -> None:
    header, *rows = client.query_sync("SELECT * FROM py;", timeout=120)
    expect(header["columnTypes"], ["STRING", "INTEGER", "TIMESTAMP"])
    expect(rows, [["a", 1, "2026-01-02T03:04:05.000"], ["b", 2, None]])


def push() -> None:
    async def follow() -> None:
        values = client.query_async("SELECT * FROM py_sums EMIT CHANGES;", {"auto.offset.reset": "earliest"}, timeout=120)
        header = await anext(values)
        expect(sorted([await anext(values), await anext(values)]), [["a", 1], ["b", 2]])
        client.ksql("INSERT INTO py (id, n) VALUES ('a', 4);")
        expect(await anext(values), ["a", 5])
        expect(client.close_query(header["queryId"]), True)
        expect([v async for v in values], [])

    asyncio.run(follow())
    expect(client.query_sync("SELECT total FROM py_sums WHERE id = 'a';", timeout=120)[1:], [[5]])


def errors() -> None:
    expect(client.query_sync("SELECT nn FROM py;", timeout=120)[0]["error_code"], 40001)
    try:
        client.ksql("DROP STREAM py;")
    except requests.HTTPError as e:
        expect((e.response.status_code, e.response.json()["@type"]), (400, "statement_error"))
    else:
        raise AssertionError("a stream that a query reads was dropped")


checks: list[Callable[[], None]] = [statements, inserts, pull, push, errors]
for check in checks:
    try:
        check()
        print(f"ok python-{check.__name__}")
    except Exception as e:  # noqa: BLE001
        print(f"FAIL python-{check.__name__}: {e!r}")
