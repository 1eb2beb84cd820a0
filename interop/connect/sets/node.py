"""The node that all parts share, with its registry, its Connect worker and that worker's JVM."""
import json
import os
import re
import signal
from pathlib import Path

from harness import FIRST_PORT, KLAMM, Failure, Server, run

BROKER, REGISTRY, CONNECT, MONGODB, CATALOG, S3 = range(FIRST_PORT, FIRST_PORT + 6)

# A dead JVM keeps its tasks and partitions until its sessions expire.
SESSION_MS = 6000


class Node(Server):
    """klamm dev. Commands find it through the environment."""

    def __init__(self, work: Path) -> None:
        self.work = work

        (work / "klamm").symlink_to(KLAMM)
        os.environ.update(
            PATH=f"{work}:{os.environ['PATH']}",
            HOME=str(work),
            XDG_RUNTIME_DIR=str(work),
            KLAMM_PLUGINS=str(work / "plugins"),
            KLAMM_BROKERS=f"127.0.0.1:{BROKER}",
            KLAMM_REGISTRY=f"http://127.0.0.1:{REGISTRY}",
            KLAMM_CONNECT=f"http://127.0.0.1:{CONNECT}",
            AWS_ACCESS_KEY_ID="klamm",
            AWS_SECRET_ACCESS_KEY="klamm-test",
        )

        args = [
            KLAMM, "dev", f"--listen=127.0.0.1:{BROKER}", f"--data-dir={work}/data",
            "--override=klamm.services=registry,connect",
            f"--override=klamm.registry.listeners=http://127.0.0.1:{REGISTRY}",
            f"--override=klamm.connect.listeners=http://127.0.0.1:{CONNECT}",
            "--override=klamm.connect.java.options=-Xmx768m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
        ]
        super().__init__(work / "node.log", args, lambda: run(KLAMM, "connect", "list"))

    def create(self, name: str, settings: dict[str, str]) -> None:
        """Adds a connector."""
        file = self.work / f"{name}.json"
        file.write_text(json.dumps({"name": name, "config": settings | {"name": name}}))
        run(KLAMM, "connect", "create", str(file))

    def jvms(self) -> list[int]:
        """Returns the process ids of all JVMs that the worker has started."""
        return [int(pid) for pid in re.findall(r'connect_java_started.*?pid"?[=:](\d+)', self.log.read_text())]

    def kill_jvm(self) -> None:
        """Kills the JVM, which the worker then replaces."""
        os.kill(self.jvms()[-1], signal.SIGKILL)

    def kill_and_start(self) -> None:
        """Kills the broker, the registry and the worker, and starts them again."""
        self.end()
        self.start()


def parse_properties(text: str) -> dict[str, str]:
    """Reads the simple files of the guide."""
    return dict(re.findall(r"^([\w.-]+)=(.*)$", text, re.MULTILINE))


def expect_running(name: str) -> None:
    """Raises a Failure unless a connector and all its tasks run without a warning."""
    jobs = json.loads(run(KLAMM, "connect", "status", name, "-o", "json"))
    if len(jobs) < 2 or any(job["state"] != "RUNNING" for job in jobs):
        raise Failure(f"{name} does not run: {str(jobs)[:1000]}")

    warnings = {text for job in jobs for text in job.get("warnings") or []}
    if warnings:
        raise Failure(f"{name} warns of {warnings}")
