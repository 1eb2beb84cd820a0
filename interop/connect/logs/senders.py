"""Runs real senders against the sources for log files, syslog and OTLP.  senders.py FIRST-PORT"""

import json
import logging
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import traceback
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from opentelemetry.exporter.otlp.proto.http import Compression
from opentelemetry.exporter.otlp.proto.http.log_exporter import OTLPLogExporter
from opentelemetry.exporter.otlp.proto.http.metric_exporter import OTLPMetricExporter
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.logs import SeverityNumber
from opentelemetry.sdk.logs import LoggerProvider
from opentelemetry.sdk.logs.export import SimpleLogRecordProcessor
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import PeriodicExportingMetricReader
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor

KLAMM = os.environ["KLAMM"]
BOOTSTRAP = os.environ["BOOTSTRAP"]
REST, PLAIN, TLS, HTTP, HTTPS = range(int(sys.argv[1]), int(sys.argv[1]) + 5)
PREFIX = f"logs-{os.getpid()}-"
TIMEOUT = 120


def run(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT).stdout


def expect(got: object, want: object) -> None:
    if got != want:
        raise AssertionError(f"got {got!r:.300}, want {want!r:.300}")


def wait_for(holds: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited in vain for {what}")
        time.sleep(0.1)


def consume(topic: str, *flags: str) -> list[str]:
    """Returns the committed values, which are single lines."""
    return run(KLAMM, "consume", PREFIX + topic, "-b", BOOTSTRAP, "-q", "-X", "isolation.level=read_committed", *flags).splitlines()


def first(topic: str, count: int) -> list[Any]:
    return [json.loads(value) for value in consume(topic, "-o", "start", "-n", str(count))]


def stored(topic: str) -> list[Any]:
    return [json.loads(value) for value in consume(topic, "-o", "start:end")]


def status(name: str) -> str:
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{REST}/connectors/{PREFIX}{name}/status", timeout=TIMEOUT) as answer:
            return str(answer.read().decode())
    except OSError as error:
        return str(error)


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def running(*command: str) -> Iterator[None]:
    """Runs a program, and kills it without warning."""
    process = subprocess.Popen(command, stdout=sys.stderr)
    try:
        yield
    finally:
        process.kill()
        process.wait()


@contextmanager
def worker(name: str, topics: list[str], keys: dict[str, str]) -> Iterator[None]:
    for topic in topics:
        run(KLAMM, "topic", "create", PREFIX + topic, "-b", BOOTSTRAP, "-q", "--partitions", "1")
    Path(name + ".json").write_text(json.dumps({"name": PREFIX + name, "config": keys}))

    with running(KLAMM, "connect", "run", name + ".json", "-b", BOOTSTRAP, "--listen", f"http://127.0.0.1:{REST}"):
        yield


def make_certificate() -> None:
    """One certificate serves as the server's, the client's and their authority."""
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
        "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1", "-keyout", "key.pem", "-out", "cert.pem")
    Path("store.pem").write_text(Path("key.pem").read_text() + Path("cert.pem").read_text())


def check_logrotate() -> None:
    log = Path("app.log").absolute()
    keys = {"connector.class": "LogSource", "path": "*.log", "topic": PREFIX + "files"}
    written: list[int] = []

    def write_and_rotate(directives: str) -> None:
        numbers = range(len(written), len(written) + 1000)
        with log.open("a") as file:
            file.writelines(json.dumps({"n": n}) + "\n" for n in numbers)
        written.extend(numbers)

        Path("rotate.conf").write_text(f"{log} {{\nrotate 20\ncompress\n{directives}\n}}\n")
        run("logrotate", "--force", "--state", "rotate.state", "rotate.conf")

    with worker("files", ["files"], keys):
        for directives in ["create", "copytruncate", "create"]:
            write_and_rotate(directives)
            first("files", len(written) - 999)

    write_and_rotate("copytruncate")
    write_and_rotate("create")
    with worker("files", [], keys):
        log.write_text('{"n": -1}\n')
        expect(sorted(event["n"] for event in first("files", len(written) + 1)), [-1, *written])

    query = f"SELECT count(*) AS lines, max(n) AS highest FROM `{PREFIX}files`"
    [row] = json.loads(run(KLAMM, "sql", query, "-b", BOOTSTRAP, "-q", "-o", "json"))
    expect(list(row.values()), [len(written) + 1, written[-1]])


@contextmanager
def syslog_source(name: str) -> Iterator[None]:
    keys = {
        "connector.class": "SyslogSource",
        "topic": PREFIX + name,
        "listeners": f"udp://localhost:{PLAIN},tcp://localhost:{PLAIN},tls://localhost:{TLS}",
        "ssl.keystore.location": "store.pem",
        "ssl.truststore.location": "cert.pem",
    }
    with worker(name, [name], keys):
        wait_for(lambda: listens(TLS), "the last listener")
        yield


def check_logger() -> None:
    forms = ["--udp --rfc3164", "--tcp --rfc3164", "--udp --rfc5424", "--tcp --rfc5424", "--tcp --rfc5424 --octet-count"]

    with syslog_source("logger"):
        for form in forms:
            run("logger", "-n", "127.0.0.1", "-P", str(PLAIN), "-t", "shop", "--id=42", "-p", "local3.err",
                "--sd-id", "order@1", "--sd-param", 'id="7"', *form.split(), "--", "é " + form)
        messages = {m["message"]: m for m in first("logger", len(forms))}

    for form in forms:
        m = messages["é " + form]
        expect([m["app"], m["procid"], m["facility"], m["severity"], m["peer"]], ["shop", "42", "local3", "err", "127.0.0.1"])
        expect(m["host"].split(".")[0], socket.gethostname().split(".")[0])
        expect(m.get("data", {}).get("order@1"), {"id": "7"} if "5424" in form else None)


def check_rsyslog() -> None:
    lines = [f"line {n}" for n in range(50)]  # few enough for any buffer of datagrams
    Path("input.txt").write_text("\n".join(lines) + "\n")
    forward = 'action(type="omfwd" target="127.0.0.1"'
    Path("rsyslog.conf").write_text(f"""
        global(workDirectory="{Path.cwd()}" defaultNetstreamDriverCAFile="{Path.cwd()}/cert.pem"
            defaultNetstreamDriverCertFile="{Path.cwd()}/cert.pem" defaultNetstreamDriverKeyFile="{Path.cwd()}/key.pem")
        module(load="imfile")
        input(type="imfile" file="{Path.cwd()}/input.txt" tag="shop:" ruleset="forward")
        ruleset(name="forward") {{
            {forward} port="{PLAIN}" protocol="udp")
            {forward} port="{PLAIN}" protocol="tcp" template="RSYSLOG_ForwardFormat")
            {forward} port="{TLS}" protocol="tcp" template="RSYSLOG_SyslogProtocol23Format" TCP_Framing="octet-counted"
                StreamDriver="ossl" StreamDriverMode="1" StreamDriverAuthMode="x509/name" StreamDriverPermittedPeers="localhost")
        }}
    """)

    with syslog_source("rsyslog"):
        # A client without a certificate learns of its refusal when it reads.
        context = ssl.create_default_context(cafile="cert.pem")
        connection = socket.create_connection(("127.0.0.1", TLS), TIMEOUT)
        with suppress(OSError), context.wrap_socket(connection, server_hostname="localhost") as stranger:
            stranger.sendall(b"<14>from a stranger\n")
            stranger.recv(1)
        wait_for(lambda: "a sender was refused" in status("rsyslog"), "the warning about the stranger")

        with running("rsyslogd", "-n", "-f", str(Path("rsyslog.conf").absolute()), "-i", "NONE"):
            messages = first("rsyslog", 3 * len(lines))

    expect(sorted((m["message"], m["app"]) for m in messages), sorted((line, "shop") for line in 3 * lines))


def export_telemetry() -> str:
    """Returns the id of the trace, once each export has its answer."""
    resource = Resource.create({"service.name": "shop"})
    url = f"http://127.0.0.1:{HTTP}/v1/"
    token = {"Authorization": "Bearer secret"}

    tracing = TracerProvider(resource=resource)
    spans = OTLPSpanExporter(f"https://localhost:{HTTPS}/v1/traces", certificate_file="cert.pem", headers=token, timeout=TIMEOUT)
    tracing.add_span_processor(SimpleSpanProcessor(spans))
    logs = LoggerProvider(resource=resource)
    log_exporter = OTLPLogExporter(url + "logs", headers=token, compression=Compression.Gzip, timeout=TIMEOUT)
    logs.add_log_record_processor(SimpleLogRecordProcessor(log_exporter))
    reader = PeriodicExportingMetricReader(OTLPMetricExporter(url + "metrics", headers=token, timeout=TIMEOUT), float("inf"))
    metrics = MeterProvider([reader], resource=resource)

    with tracing.get_tracer("orders").start_as_current_span("pay", attributes={"items": [1, 2]}) as span:
        logs.get_logger("orders").emit(body="no card", severity_number=SeverityNumber.ERROR, attributes={"order": 7})
        metrics.get_meter("orders").create_counter("orders").add(3)
        metrics.get_meter("orders").create_histogram("size").record(6.5)
    metrics.force_flush(TIMEOUT * 1000)
    metrics.shutdown()
    return f"{span.get_span_context().trace_id:032x}"


def check_opentelemetry() -> None:
    signals = ["logs", "metrics", "traces"]
    keys = {
        "connector.class": "OtlpSource",
        "listeners": f"http://localhost:{HTTP},https://localhost:{HTTPS}",
        "ssl.keystore.location": "store.pem",
        "bearer.token": "secret",
    } | {signal + ".topic": PREFIX + signal for signal in signals}

    # The worker is killed right after its last answer.
    with worker("otlp", signals, keys):
        wait_for(lambda: listens(HTTPS), "the last listener")
        trace = export_telemetry()

    [span] = stored("traces")
    expect([span["name"], span["trace_id"], span["attributes"]], ["pay", trace, {"items": [1, 2]}])
    [log] = stored("logs")
    expect([log["body"], log["trace_id"], log["severity_number"], log["attributes"]], ["no card", trace, 17, {"order": 7}])
    expect([log["resource"]["attributes"]["service.name"], log["scope"]["name"]], ["shop", "orders"])
    points = {point["name"]: point for point in stored("metrics")}
    expect([points["orders"]["value"], points["size"]["sum"], sum(points["size"]["bucket_counts"])], [3, 6.5, 1])


def main() -> None:
    logging.basicConfig()
    os.environ["no_proxy"] = "*"

    # These would replace the exporter's certificate_file.
    for name in ["REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"]:
        os.environ.pop(name, None)

    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        make_certificate()

        for check in [check_logrotate, check_logger, check_rsyslog, check_opentelemetry]:
            name = check.__name__.removeprefix("check_")
            try:
                check()
                print("ok", name)
            except Exception as error:  # noqa: BLE001 - any error fails only this check
                traceback.print_exc()
                print(f"FAIL {name}: {error!r}")


main()
