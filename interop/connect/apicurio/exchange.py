"""Sends generated records from Klamm to Apicurio's converters and back.  exchange.py HOME RELEASE PORT

HOME has the release's server and converter. A case passes if both ways give the lines that JsonConverter gives.
"""

import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator

RECORDS = 20
QUICK_JAVA = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
TIMEOUT_SECONDS = 300
COPY = pathlib.Path(__file__).resolve().with_name("Copy.java")
PACKAGE = "io.apicurio.registry.utils.converter."

home, release, port = pathlib.Path(sys.argv[1]), sys.argv[2], sys.argv[3]
klamm, bootstrap = os.environ["KLAMM"], os.environ["BOOTSTRAP"]
api = f"http://127.0.0.1:{port}/apis/registry/v{release[0]}"

# The converter of each case, and its keys after "apicurio.registry.".
CASES: dict[str, tuple[str, dict[str, str]]] = {
    "avro": ("AvroConverter", {}),
    "in-header": ("AvroConverter", {"headers.enabled": "true", "use-id": "contentId"}),
    "in-payload": ("AvroConverter", {"headers.enabled": "false", "use-id": "globalId"}),
    "by-record": ("AvroConverter", {"artifact-resolver-strategy": "io.apicurio.registry.serde.avro.strategy.TopicRecordIdStrategy"}),
    "as-confluent": ("AvroConverter", {"headers.enabled": "false", "as-confluent": "true", "use-id": "contentId"}),
    "json": ("ExtJsonConverter", {}),
}

# Cases that only Klamm runs.
LOOK_UPS: dict[str, tuple[str, dict[str, str]]] = {
    "by-content": ("AvroConverter", {}),
    "latest": ("AvroConverter", {"find-latest": "true"}),
    "version": ("AvroConverter", {"artifact.version": "1"}),
}
if release[0] == "2":
    LOOK_UPS["version-1-api"] = ("AvroConverter", {"url": f"http://127.0.0.1:{port}/api"})


def wait(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not holds():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        time.sleep(0.2)


@contextlib.contextmanager
def running(*command: str) -> Iterator[None]:
    with subprocess.Popen(command, stdout=sys.stderr) as process:
        try:
            yield
        finally:
            process.kill()


def registry_answers() -> bool:
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{api}/search/artifacts", timeout=10):
            return True
    except OSError:
        return False


def topic_of(case: str) -> str:
    return f"apicurio{release[0]}-{case}"


def converter(case: str, more: dict[str, str]) -> dict[str, str]:
    if case == "plain":
        return {"value.converter": "JsonConverter"}

    name, keys = (CASES | LOOK_UPS)[case]
    keys = {"url": api, "auto-register": "true", **keys, **more}
    return {"value.converter": PACKAGE + name} | {f"value.converter.apicurio.registry.{key}": value for key, value in keys.items()}


def write(name: str, keys: dict[str, str]) -> str:
    path = pathlib.Path(f"{name}.properties")
    path.write_text("".join(f"{key}={value}\n" for key, value in {"name": name, "key.converter": "StringConverter", **keys}.items()))
    return str(path)


def source(name: str, case: str, more: dict[str, str]) -> str:
    keys = {"connector.class": "Datagen", "quickstart": "pizza_orders", "iterations": str(RECORDS), "max.interval": "0"}
    return write(name, keys | {"random.seed": "1", "kafka.topic": topic_of(case)} | converter(case, more))


def sink(topic: str, case: str) -> str:
    return write(f"{topic}-sink", {"connector.class": "FileStreamSink", "topics": topic, "file": topic} | converter(case, {}))


def lines(topic: str) -> list[str]:
    path = pathlib.Path(topic)
    return path.read_text().splitlines() if path.exists() else []


def report(name: str, passed: bool, why: object) -> None:
    print(f"ok {release}/{name}" if passed else f"FAIL {release}/{name}: {why!r}", flush=True)


def look_ups() -> list[str]:
    """Returns sources that register nothing, and use the artifact of the case avro."""
    artifact = {"auto-register": "false", "artifact.artifact-id": topic_of("avro") + "-value"}
    return [source(topic_of(case), case, artifact) for case in LOOK_UPS]


def exchange() -> None:
    topics = {topic_of(case) + suffix: case for case in CASES for suffix in ("", "-java")}
    topics |= {topic_of(case): case for case in ["plain", *LOOK_UPS]}
    subprocess.run([klamm, "topic", "create", *topics, "--partitions", "1", "-b", bootstrap], stdout=sys.stderr, check=True)

    sources = [source(topic_of(case), case, {}) for case in CASES]
    files = [*sources, source(topic_of("plain"), "plain", {}), *(sink(topic, case) for topic, case in topics.items())]
    java = ["java", *QUICK_JAVA, "-cp", f"{home}/converter/*", str(COPY)]
    with running(klamm, "connect", "run", *files, "-b", bootstrap, "--listen", ""):
        subprocess.run([*java, bootstrap, str(RECORDS), *sources], stdout=sys.stderr, timeout=TIMEOUT_SECONDS, check=True)
        with running(klamm, "connect", "run", *look_ups(), "-b", bootstrap, "--listen", ""):
            wait("the sinks have all records", lambda: all(len(lines(topic)) >= RECORDS for topic in topics))

    for topic in topics:
        report(topic, lines(topic) == lines(topic_of("plain")), lines(topic)[0])


def main() -> None:
    server = next(home.glob("server/*-runner.jar"))
    options = ["-Xmx512m", *QUICK_JAVA, "-Dquarkus.http.host=127.0.0.1", f"-Dquarkus.http.port={port}"]
    with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory), running("java", *options, "-jar", str(server)):
        wait("the registry answers", registry_answers)
        exchange()


main()
