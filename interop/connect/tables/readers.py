"""The programs that read tables. Each runs the lines that klamm table describe prints for it."""
import os
from importlib.resources import files
from typing import Any, Protocol

import duckdb

Row = dict[str, Any]


class Reader(Protocol):
    """A program that reads tables."""

    program: str

    def read(self, lines: str, condition: str) -> Any:
        """Returns an Arrow table with the rows that meet a condition in SQL, or with all if that is empty."""

    def trust(self, authority: str) -> None:
        """Accepts the certificates of the authority in a PEM file."""


class DuckDB:
    """Has its extensions from PyPI, because it must not download them."""

    program = "DuckDB"

    def __init__(self) -> None:
        self.database = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
        for name in "avro", "httpfs", "iceberg":
            path = files(f"duckdb_extension_{name}") / f"extensions/v{duckdb.__version__}/{name}.duckdb_extension"
            self.database.load_extension(str(path))

    def read(self, lines: str, condition: str) -> Any:
        self.database.execute("DETACH DATABASE IF EXISTS lake")
        if condition:
            lines = f"{lines.removesuffix(';')} WHERE {condition}"
        return self.database.sql(lines).to_arrow_table()

    def trust(self, authority: str) -> None:
        self.database.execute("SET GLOBAL ca_cert_file = ?", [authority])


class PyIceberg:
    """Runs in this process. credentials are added to the properties in the lines."""

    program = "PyIceberg"

    def __init__(self, credentials: dict[str, str] | None = None) -> None:
        self.credentials = credentials

    def read(self, lines: str, condition: str) -> Any:
        if condition:
            lines = lines.replace(".scan()", f".scan({condition!r})")

        if self.credentials and "load_catalog" in lines:
            lines = lines.replace(").load_table(", f", **{self.credentials}).load_table(")
        elif self.credentials:
            lines = lines.replace(").scan(", f", {self.credentials}).scan(")

        printed: list[Any] = []
        exec(lines, {"print": printed.append})  # noqa: S102
        return printed[0]

    def trust(self, authority: str) -> None:
        os.environ["REQUESTS_CA_BUNDLE"] = authority
