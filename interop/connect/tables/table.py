"""A table of the sink, and its comparison with the rows that it must have."""
import json
import math
import subprocess
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import Any
from uuid import UUID

from harness import KLAMM, TIMEOUT_SECONDS, Failure, run, until
from readers import Reader, Row

OFTEN = "--interval=100ms"

# The columns that an oracle may leave out.
METADATA = {"_partition_id", "_offset", "_timestamp"}

Filters = dict[str, Callable[[Row], object]]


class Table:
    """klamm has the command and its flags for all commands."""

    def __init__(self, name: str, readers: list[Reader], klamm: tuple[str, ...] = (KLAMM,)) -> None:
        self.name = name
        self.readers = readers
        self.klamm = klamm
        self.placeholders = {"ACCESS_KEY": "klamm", "SECRET_KEY": "klamm-test"}

    def create(self, topic: str, *flags: str) -> None:
        """Adds the table's connector."""
        run(*self.klamm, "table", "create", topic, f"--name={self.name}", *flags)

    def delete(self) -> None:
        """Deletes the connector, which must be healthy."""
        self.settle()
        if warnings := self.describe().get("warnings"):
            raise Failure(f"{self.name} warns of {warnings}")
        run(*self.klamm, "table", "delete", self.name, "-y")

    def describe(self) -> Any:
        """Also describes a table that has failed, for which the command exits with an error."""
        args = [*self.klamm, "table", "describe", self.name, "-o", "json"]
        done = subprocess.run(args, text=True, capture_output=True, timeout=TIMEOUT_SECONDS, check=False)
        if not done.stdout:
            raise Failure(done.stderr)
        return json.loads(done.stdout)

    def settle(self) -> None:
        """Waits until the table claims to have all records of its topic."""

        def check() -> None:
            d = self.describe()
            if d["state"] != "running" or d.get("lag") != 0:
                raise Failure(f"{self.name} is {d['state']} with a lag of {d.get('lag')}: {d.get('error')}")

        until(check)

    def await_failure(self, cause: str) -> str:
        """Waits until the task has stopped, and returns its error."""

        def check() -> None:
            d = self.describe()
            if d["state"] != "failed" or cause not in d.get("error", ""):
                raise Failure(f"{self.name} is {d['state']} with the error {d.get('error')!r}, want {cause!r}")

        until(check)
        return str(self.describe()["error"])

    def ways(self) -> Iterator[tuple[str, Reader, str]]:
        """Yields each way to read the table, with its reader and its lines."""
        printed = self.describe()["readers"]
        for reader in self.readers:
            ways = [way for way in printed if way["program"] == reader.program]
            if not ways:
                raise Failure(f"{self.name} has no lines for {reader.program}")

            for way in ways:
                lines = way["text"]
                for placeholder, value in self.placeholders.items():
                    lines = lines.replace(placeholder, value)
                yield f"{reader.program} by {way['via']}", reader, lines

    def expect(self, want: Iterable[Row], filters: Filters | None = None) -> None:
        """Raises a Failure unless each way gives exactly these rows. filters has conditions in SQL with their oracles."""
        want = list(want)
        for way, reader, lines in self.ways():
            compare(f"{self.name}, {way}", read(reader, lines), want)

            for condition, matches in (filters or {}).items() if way.endswith("catalog") else ():
                some = [row for row in want if matches(row)]
                if not 0 < len(some) < len(want):
                    raise Failure(f"the condition {condition} tests nothing")
                compare(f"{self.name}, {way}, where {condition}", read(reader, lines, condition), some)

    def reach(self, want: Iterable[Row], filters: Filters | None = None) -> None:
        """Compares the table once, as soon as it claims to be complete."""
        self.settle()
        self.expect(want, filters)


def read(reader: Reader, lines: str, condition: str = "") -> list[Row]:
    """Turns the errors of all readers into a Failure."""
    try:
        return list(reader.read(lines, condition).to_pylist(maps_as_pydicts="strict"))
    except Exception as error:
        raise Failure(f"{reader.program} {condition}: {summarize(error)}") from error


def summarize(error: Exception) -> str:
    """Leaves out Java's stack traces."""
    lines = [line for line in str(error).splitlines() if not line.startswith("\t")]
    return f"{type(error).__name__}: {' '.join(lines)[:1500]}"


def compare(what: str, got: list[Row], want: list[Row]) -> None:
    """Raises a Failure unless both have the same rows, in any order."""
    unknown = METADATA - set(want[0] if want else ())
    have = Counter(canonical({name: v for name, v in row.items() if name not in unknown}) for row in got)
    need = Counter(map(canonical, want))
    if have == need:
        return

    surplus, missing = have - need, need - have
    first, second = (dict(min(rows, key=lambda row: repr(dict(row).get("id")), default=())) for rows in (surplus, missing))
    differ = [name for name in first | second if name == "id" or first.get(name, ...) != second.get(name, ...)]
    examples = {name: (str(first.get(name, "absent"))[:200], str(second.get(name, "absent"))[:200]) for name in differ}
    raise Failure(f"{what}: of {len(want)} rows, {missing.total()} are missing and {surplus.total()} surplus; "
                  f"(got, want): {examples}")


def canonical(value: Any) -> Any:
    """Returns a hashable form in which NaN equals itself, and 1, 1.0 and True differ."""
    match value:
        case dict():
            return frozenset((key, canonical(member)) for key, member in value.items())
        case list():
            return tuple(map(canonical, value))
        case float() | bool():
            return type(value).__name__, "NaN" if math.isnan(value) else repr(value)
        case UUID():  # only PyIceberg has the type
            return str(value)
    return value
