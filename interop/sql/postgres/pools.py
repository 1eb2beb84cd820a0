"""Checks asyncpg, which uses the binary formats and reads the catalog for its codecs."""
import asyncio
import datetime
import decimal
import uuid
from collections.abc import Awaitable, Callable

import asyncpg


def check(test: Callable[[asyncpg.Pool], Awaitable[None]]) -> None:
    async def run() -> None:
        settings = {"timezone": "Asia/Tokyo"}
        async with asyncpg.create_pool(database="postgres", min_size=1, max_size=1, server_settings=settings) as pool:
            await test(pool)

    try:
        asyncio.run(run())
        print("ok", test.__name__, flush=True)
    except (AssertionError, OSError, asyncpg.PostgresError, asyncpg.InterfaceError) as e:
        print(f"FAIL {test.__name__}: {e!r}", flush=True)


def same(got: object, want: object) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


@check
async def asyncpg_resets_a_pooled_session(pool: asyncpg.Pool) -> None:
    async with pool.acquire() as c:
        await c.execute("SET TIME ZONE 'Europe/Berlin'")
        same(await c.fetchval("SELECT to_timestamp(0)::text"), "1970-01-01 01:00:00+01")

    same(await pool.fetchval("SELECT to_timestamp(0)::text"), "1970-01-01 09:00:00+09")


@check
async def asyncpg_sends_and_reads_every_type_and_its_array(pool: asyncpg.Pool) -> None:
    instant = datetime.datetime(2026, 3, 1, 9, 10, 0, 123456, datetime.UTC)
    values = {
        "boolean": True,
        "int": -1,
        "bigint": 2**40,
        "float8": 0.1,
        "numeric": decimal.Decimal("1.25"),
        "text": "é",
        "bytea": b"\0",
        "date": instant.date(),
        "time": instant.time(),
        "timestamp": instant.replace(tzinfo=None),
        "timestamptz": instant,
        "interval": datetime.timedelta(days=1, microseconds=1),
        "uuid": uuid.UUID(int=2**127 + 10),
        "jsonb": '{"a": [1.50, null]}',
    }
    for name, value in values.items():
        row = await pool.fetchrow(f"SELECT $1::{name}, $2::{name}[]", value, [value, None])
        same(tuple(row), (value, [value, None]))


@check
async def asyncpg_reads_a_cursor(pool: asyncpg.Pool) -> None:
    async with pool.acquire() as c, c.transaction():
        rows = c.cursor("SELECT id FROM pgorders WHERE id = ANY($1) ORDER BY id", [5, 3, 9], prefetch=2)
        same([row["id"] async for row in rows], [3, 5, 9])


@check
async def asyncpg_raises_the_class_of_an_error(pool: asyncpg.Pool) -> None:
    classes = {
        "SELECT * FROM missing": asyncpg.UndefinedTableError,
        "SELECT missing FROM pgorders": asyncpg.UndefinedColumnError,
        "SELECT id / 0 FROM pgorders": asyncpg.DivisionByZeroError,
        "SELECT 1 FROM pgorders FOR UPDATE": asyncpg.FeatureNotSupportedError,
        "CREATE VIEW pgvalues AS SELECT 1": asyncpg.DuplicateTableError,
    }
    errors = await asyncio.gather(*map(pool.fetch, classes), return_exceptions=True)
    same([type(e) for e in errors], list(classes.values()))
