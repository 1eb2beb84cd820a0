"""Reads what the sinks have written, with other people's clients and readers.

read.py await URL                       waits until the store accepts a file
read.py check URL FORMAT RECORDS DIR    copies a format's files into DIR, and checks that they have each record once
"""

import datetime
import decimal
import json
import pathlib
import sys
import time
import urllib.parse
import urllib.request
from collections.abc import Iterator
from typing import Any

import boto3
import duckdb
import fastavro

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
PARQUET_TYPES = [
    "BIGINT",
    "VARCHAR",
    "SMALLINT",
    "DOUBLE",
    "BOOLEAN",
    "BLOB",
    "DECIMAL(38,2)",
    "DATE",
    "TIME",
    "TIMESTAMP WITH TIME ZONE",
    "DATE",
    "TIME",
    "TIMESTAMP",
    "TIMESTAMP",
    "TIMESTAMP WITH TIME ZONE",
    "DECIMAL(38,18)",
    "VARCHAR[]",
    "MAP(VARCHAR, BIGINT)",
    "STRUCT(sku VARCHAR)",
]
Row = dict[str, Any]


class S3:
    def __init__(self, url: str) -> None:
        self.client = boto3.client(
            "s3", endpoint_url=url, region_name="us-east-1", aws_access_key_id="klamm", aws_secret_access_key="klamm-test"
        )

    def write(self, path: str) -> None:
        self.client.put_object(Bucket="klamm", Key=path, Body=b"ready")

    def files(self, directory: str) -> Iterator[tuple[str, bytes]]:
        for page in self.client.get_paginator("list_objects_v2").paginate(Bucket="klamm", Prefix=directory + "/"):
            for entry in page.get("Contents", []):
                yield entry["Key"], self.client.get_object(Bucket="klamm", Key=entry["Key"])["Body"].read()


class HDFS:
    def __init__(self, url: str) -> None:
        self.url = url.replace("webhdfs:", "http:")
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def address(self, path: str, operation: str) -> str:
        return f"{self.url}/webhdfs/v1/{urllib.parse.quote(path)}?user.name=klamm&op={operation}"

    def send(self, address: str, method: str = "GET", body: bytes | None = None) -> bytes:
        with self.opener.open(urllib.request.Request(address, body, method=method), timeout=60) as response:
            return bytes(response.read())

    def write(self, path: str) -> None:
        redirect = json.loads(self.send(self.address(path, "CREATE&overwrite=true&noredirect=true"), "PUT"))
        self.send(redirect["Location"], "PUT", b"ready")

    def files(self, directory: str) -> Iterator[tuple[str, bytes]]:
        for status in json.loads(self.send(self.address(directory, "LISTSTATUS")))["FileStatuses"]["FileStatus"]:
            path = directory + "/" + status["pathSuffix"]
            if status["type"] == "DIRECTORY":
                yield from self.files(path)
            else:
                yield path, self.send(self.address(path, "OPEN"))


def order(n: int) -> Row:
    """Returns the record that pipeline.go produces for an id."""
    at = EPOCH + datetime.timedelta(milliseconds=n)
    return {
        "id": n,
        "shop": "a b+c/50%" if n % 5 == 4 else "north",
        "small": n % 1000 - 500,
        "half": n + 0.5,
        "even": n % 2 == 0,
        "raw": b"\x00\xff",
        "price": decimal.Decimal(f"-{n}.25"),
        "day": EPOCH.date() + datetime.timedelta(days=n % 1000 - 500),
        "clock": at.time(),
        "created": at,
        "born": n % 1000 - 500,
        "alarm": n,
        "seen": n,
        "paid": n,
        "sent": "1970-01-01T01:00:00.000001+01:00",
        "rate": {"scale": n % 4, "value": b"\xfb"},
        "tags": [[], ["a", None], ["Zoë"]][n % 3],
        "counts": {"n": n},
        "item": {"sku": str(n)} if n % 2 else None,
    }


def json_order(n: int) -> Row:
    rate = {"scale": n % 4, "value": "+w=="}
    return order(n) | {"raw": "AP8=", "day": n % 1000 - 500, "clock": n, "created": n, "rate": rate}


def parquet_order(n: int) -> Row:
    """Has what Debezium's types mean."""
    start = EPOCH.replace(tzinfo=None)
    paid = start + datetime.timedelta(microseconds=n)
    return order(n) | {
        "born": start.date() + datetime.timedelta(days=n % 1000 - 500),
        "alarm": paid.time(),
        "seen": start + datetime.timedelta(milliseconds=n),
        "paid": paid,
        "sent": 1,
        "rate": decimal.Decimal(-5).scaleb(-(n % 4)),
    }


def read_json(files: list[pathlib.Path]) -> Iterator[Row]:
    for file in files:
        for line in file.read_bytes().splitlines():
            yield json.loads(line, parse_float=decimal.Decimal)


def read_avro(files: list[pathlib.Path]) -> Iterator[Any]:
    for file in files:
        with file.open("rb") as data:
            yield from fastavro.reader(data)


def read_parquet(files: list[pathlib.Path]) -> Iterator[Row]:
    """Takes the field shop from the names of the directories."""
    table = duckdb.read_parquet([str(file) for file in files], hive_partitioning=True)
    types = [str(column) for column in table.types]
    if types != PARQUET_TYPES:
        sys.exit(f"DuckDB finds the types {types}")
    for values in table.select("* REPLACE (epoch_ms(created) AS created, epoch_us(sent) AS sent)").fetchall():
        row = dict(zip(table.columns, values, strict=True))
        yield row | {"created": EPOCH + datetime.timedelta(milliseconds=row["created"])}


def check(store: S3 | HDFS, form: str, records: int, directory: pathlib.Path) -> None:
    files = []
    for path, data in store.files(form + "/orders"):
        files.append(directory / path)
        files[-1].parent.mkdir(parents=True, exist_ok=True)
        files[-1].write_bytes(data)
    expected = {"Json": json_order, "Avro": order, "Parquet": parquet_order}[form]
    missing = set(range(records))
    for row in {"Json": read_json, "Avro": read_avro, "Parquet": read_parquet}[form](files):
        if row["id"] not in missing:
            sys.exit(f"record {row['id']} appears twice")
        if row != expected(row["id"]):
            sys.exit(f"got {row}, want {expected(row['id'])}")
        missing.remove(row["id"])
    if missing:
        sys.exit(f"{len(missing)} records are missing, from {min(missing)} on")


def await_store(store: S3 | HDFS) -> None:
    deadline = time.monotonic() + 180
    while True:
        try:
            return store.write("ready")
        except Exception:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def main() -> None:
    command, url, *rest = sys.argv[1:]
    store = S3(url) if url.startswith("http") else HDFS(url)
    if command == "await":
        await_store(store)
    else:
        check(store, rest[0], int(rest[1]), pathlib.Path(rest[2]))


if __name__ == "__main__":
    main()
