"""Runs the parts of the suite that its arguments name, on one node. The others build on the guide, so it always runs."""
import os
import sys
from contextlib import closing
from functools import partial

from apache import check_apache_sink
from crashes import Crashes
from guide import follow_guide, read_guide
from harness import KLAMM, Failure, Server, check, new_work_dir, run, until
from mongodb import copy_collection
from node import CATALOG, REGISTRY, S3, Node, expect_running
from schemas import copy_versions
from tables import Sink

ROUNDS = int(os.environ.get("ROUNDS", "1"))
SEED = int(os.environ.get("SEED", "1"))


def add_again(node: Node) -> None:
    """Adding the guide's sets again must not touch a file, because that would restart the JVM."""

    def stamps() -> dict[str, int]:
        return {str(jar): jar.stat().st_mtime_ns for jar in node.work.glob("plugins/**/*.jar")}

    before = stamps()
    run(KLAMM, "connect", "plugins", "add", "iceberg", "avro")
    if not before or stamps() != before:
        raise Failure("the jars have changed")

    until(partial(expect_running, "lake"))


def json_sink(node: Node, page: str, name: str) -> Sink:
    """Returns the guide's sink for JSON."""
    sink = Sink(node, page, name)
    sink.replace("value.converter", "json")
    return sink


def crash_on_s3(node: Node, page: str) -> None:
    """Uses SeaweedFS as the catalog and as the store."""
    weed = os.environ["XDG_CACHE_HOME"] + "/klamm-systems/seaweedfs/bin/weed"

    def create_bucket() -> None:
        command = "s3tables.bucket -create -name warehouse -account 000000000000\n"
        said = run(weed, "shell", f"-master=127.0.0.1:{S3 + 2}.{S3 + 3}", stdin=command)
        if "bucket/warehouse" not in said:
            raise Failure(f"the bucket was not created: {said}")

    sink = json_sink(node, page, "s3")
    sink.replace("iceberg.catalog.", "s3")
    sink.settings |= {
        "iceberg.catalog.s3.endpoint": f"http://127.0.0.1:{S3}",
        "iceberg.catalog.s3.path-style-access": "true",
    }

    args = ["env", f"ICEBERG_PORT={CATALOG}", "interop/internal/stores", "run", "seaweedfs", f"{node.work}/s3", str(S3)]
    with closing(Server(node.work / "seaweedfs.log", args, create_bucket)) as store:
        store.start()
        Crashes(sink, SEED).run(1)


def main(parts: list[str]) -> None:
    work = new_work_dir("sets")
    page = read_guide("docs/build/iceberg-java.md", {8081: REGISTRY, 8181: CATALOG})

    with closing(Node(work)) as node:
        check("guide", node.start, partial(follow_guide, work, page))
        check("add-again", partial(add_again, node))

        if "avro" in parts:
            check("avro", partial(copy_versions, Sink(node, page, "versions")))
        run(KLAMM, "connect", "delete", "lake", "-y")

        if "apache" in parts:
            check_apache_sink(node)
        if "kills" in parts:
            Crashes(json_sink(node, page, "kills"), SEED).run(ROUNDS)
        if "s3" in parts:
            crash_on_s3(node, page)
        if "mongodb" in parts:
            copy_collection(node)


if __name__ == "__main__":
    main(sys.argv[1:])
