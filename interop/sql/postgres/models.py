"""Builds and rebuilds a dbt project. The PG variables name the server, and TOOLS=true adds the slower checks."""
import json
import os
import pathlib
import subprocess
import tempfile
from collections.abc import Callable
from typing import Any

import psycopg2
from dbt.cli.main import dbtRunner

SCHEMA = """
version: 2
sources: [{name: public, tables: [{name: sales}]}]
models: [{name: totals, columns: [{name: region, data_tests: [unique, not_null]}]}]
"""
SALES = "{{ source('public', 'sales') }}"

folder = tempfile.TemporaryDirectory()
project = pathlib.Path(folder.name)
connection = psycopg2.connect(dbname="postgres")
connection.autocommit = True


def same(got: object, want: object) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


def sql(statement: str) -> list[tuple[Any, ...]]:
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else []


def model(name: str, kind: str, query: str) -> None:
    (project / "models" / f"{name}.sql").write_text(f"{{{{ config(materialized='{kind}') }}}}\n{query}\n")


def dbt(*arguments: str) -> str:
    """Runs a command, and returns why it has failed, or ''."""
    options = ["--project-dir", folder.name, "--profiles-dir", folder.name, "--log-level", "none"]
    outcome = dbtRunner().invoke([*arguments, *options, "--no-send-anonymous-usage-stats"])
    if outcome.success:
        return ""
    return repr(outcome.exception or [result.message for result in outcome.result])


def report() -> list[tuple[Any, ...]]:
    sql("REFRESH MATERIALIZED VIEW best")
    return sql("SELECT * FROM report")


def topics_of_views() -> set[str]:
    return {row[2] for row in sql("SHOW MATERIALIZED VIEWS")}


def set_up() -> None:
    target = f"type: postgres, host: {os.environ['PGHOST']}, port: {os.environ['PGPORT']}, user: ann, password: ''"
    output = f"{{{target}, dbname: postgres, schema: public, threads: 4}}"
    (project / "profiles.yml").write_text(f"shop: {{target: dev, outputs: {{dev: {output}}}}}")
    (project / "dbt_project.yml").write_text("{name: shop, profile: shop, config-version: 2}")
    (project / "models").mkdir()
    (project / "models/schema.yml").write_text(SCHEMA)

    model("paid", "view", f"with sales as (select * from {SALES}) select * from sales where amount > 0 -- no refunds")
    model("counted", "materialized_view", f"select count(*) as n from {SALES}")
    model("regions", "materialized_view", f"select region from {SALES}")
    model("totals", "materialized_view", "select sum(amount) as total, region from {{ ref('paid') }} group by region")
    model("best", "materialized_view", "select * from {{ ref('totals') }} order by total desc limit 1")
    model("report", "view", "select region, total, n from {{ ref('best') }}, {{ ref('counted') }}")

    sql("""CREATE TABLE sales (id INT PRIMARY KEY, region STRING, amount INT)
           WITH (kafka_topic='pgsales', partitions=2, value_format='JSON')""")
    sql("INSERT INTO sales VALUES (1, 'eu', 10), (2, 'eu', 5), (3, 'us', 12), (4, 'us', -3)")


def dbt_builds_views_that_stay_up_to_date() -> None:
    same(dbt("build"), "")
    same(report(), [("eu", 15, 4)])

    sql("INSERT INTO sales VALUES (3, 'us', 20)")
    same(report(), [("us", 20, 4)])


def dbt_rebuilds_a_changed_model() -> None:
    model("paid", "view", f"select * from {SALES}")
    same(dbt("run"), "")
    same(report(), [("us", 17, 4)])
    same([row[0] for row in sql("SHOW VIEWS")], ["BEST", "COUNTED", "PAID", "REGIONS", "REPORT", "TOTALS"])


def psql_describes_views() -> None:
    for command, want in {
        r"\dv": "public|report|view|",
        r"\dm+": "public|totals|materialized view|",
        r"\d+ report": "View definition:\n (",
        r"\d+ totals": "group by region",
        r"\sv paid": "CREATE OR REPLACE VIEW public.paid AS",
    }.items():
        done = subprocess.run(["psql", "-XAc", command], check=False, capture_output=True, text=True)
        assert want in done.stdout, command + done.stdout + done.stderr


def dbt_full_refresh_leaves_no_topics() -> None:
    before = topics_of_views()
    model("counted", "materialized_view", f"select 10 * count(*) as n from {SALES}")
    same(dbt("run", "--full-refresh"), "")

    same(report(), [("us", 17, 40)])
    same(before & {row[0] for row in sql("SHOW TOPICS")}, set())


def dbt_changes_the_kind_of_a_model() -> None:
    for kind, letter in [("view", "v"), ("materialized_view", "m")]:
        model("regions", kind, f"select region from {SALES}")
        same(dbt("run", "--select", "regions"), "")
        same(sql("SELECT relkind FROM pg_class WHERE relname LIKE 'regions%'"), [(letter,)])
        same(sql("SELECT count(*) FROM regions"), [(4,)])


def dbt_generates_docs() -> None:
    same(dbt("docs", "generate"), "")

    nodes = json.loads((project / "target/catalog.json").read_text())["nodes"]
    same(nodes["model.shop.report"]["metadata"]["type"], "VIEW")
    same(nodes["model.shop.totals"]["metadata"]["type"], "MATERIALIZED VIEW")
    same(list(nodes["model.shop.totals"]["columns"]), ["total", "region"])
    same(list(nodes["model.shop.regions"]["columns"]), ["region"])


def dbt_test_finds_a_bad_row() -> None:
    sql("INSERT INTO sales VALUES (5, NULL, 1)")
    sql("REFRESH MATERIALIZED VIEW totals")
    assert "Got 1 result" in dbt("test")


def dbt_keeps_a_view_whose_new_model_fails() -> None:
    before = report()
    for kind, query, advice in [
        ("view", "select missing", "the column missing does not exist"),
        ("table", "select 1 as one", "materialized='materialized_view'"),
        ("incremental", "select 1 as one", "materialized='materialized_view'"),
    ]:
        model("report", kind, query)
        failure = dbt("run", "--select", "report")
        assert advice in failure.replace("\\", ""), failure
        same(report(), before)


tests: list[Callable[[], None]] = [
    dbt_builds_views_that_stay_up_to_date, dbt_rebuilds_a_changed_model, psql_describes_views,
]
if os.environ.get("TOOLS") == "true":
    tests += [
        dbt_full_refresh_leaves_no_topics, dbt_changes_the_kind_of_a_model, dbt_generates_docs,
        dbt_test_finds_a_bad_row, dbt_keeps_a_view_whose_new_model_fails,
    ]

set_up()
for test in tests:
    try:
        test()
        print("ok", test.__name__, flush=True)
    except (AssertionError, psycopg2.Error) as e:
        print(f"FAIL {test.__name__}: {e!r}", flush=True)

sql("DROP TABLE sales DELETE TOPIC CASCADE")
folder.cleanup()
