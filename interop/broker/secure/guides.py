"""Follows guides of the manual on the files of klamm init --secure, which nobody edits, without the rights of a super user."""
import json
import os
import re
import signal
import tempfile
from contextlib import closing
from functools import partial
from pathlib import Path

from guide import follow_guide, read_guide
from harness import FIRST_PORT, KLAMM, Failure, Server, check, new_work_dir, run, until

# An address of its own keeps the usual ports free for other suites.
HOST = f"127.77.{FIRST_PORT // 256}.{FIRST_PORT % 256}"
DATABASE = f"postgres://klamm:klamm-test@127.0.0.1:{FIRST_PORT}/klamm"
ADMIN = "--profile=shop"

TOUR = re.compile(r"```(\w+) tour ?(\S*)\n(.*?)```", re.DOTALL)


class Cluster:
    """PostgreSQL and the three nodes."""

    def __init__(self, work: Path, database_dir: str) -> None:
        self.work = work

        (work / "klamm").symlink_to(KLAMM)
        os.environ.update(PATH=f"{work}:{os.environ['PATH']}", HOME=str(work), XDG_RUNTIME_DIR=str(work))
        os.environ.pop("XDG_CONFIG_HOME", None)

        database = ["interop/internal/databases", "run", "postgres", database_dir, str(FIRST_PORT)]
        self.database = Server(work / "postgres.log", database, lambda: run("psql", DATABASE, "-c", "SELECT 1"))
        self.nodes = [self._node(number) for number in (1, 2, 3)]

    def _node(self, number: int) -> Server:
        log = self.work / f"node-{number}.log"

        def check_ready() -> None:
            if '"event":"ready"' not in log.read_text():
                raise Failure(f"node {number} is not ready: {log.read_text()[-500:]}")

        return Server(log, [KLAMM, "server", "--config", f"{self.work}/shop/node-{number}/server.properties"], check_ready)

    def start(self) -> None:
        """Runs the one init and the three starts."""
        hosts = [f"--host={HOST}:{port}" for port in (9092, 9093, 9094)]
        self.klamm("init", "--secure", "--dir=shop", "--services=all", "--tier=store", *hosts)

        for node in self.nodes:
            self.klamm("config", "check", node.args[-1])
            node.launch()
        self.database.start()
        for node in self.nodes:
            until(node.probe)

        os.environ.update(
            KLAMM_PROFILE="shop-developer",
            PGUSER="developer",
            PGPASSWORD=(self.work / "shop/developer/password").read_text().strip(),
        )
        self.klamm("cluster", "health", "--wait")

    def capture(self) -> None:
        """Follows the guide from a database to a view and back."""
        page = read_guide("docs/build/database-to-view.md", {5432: FIRST_PORT})
        follow_guide(self.work, page.replace("localhost:5433", f"{HOST}:5433"))

    def forget_capture(self) -> None:
        """Frees the names that the guide for views uses too."""
        for connector in "report", "shop":
            self.klamm("connect", "delete", connector, "-y")
        self.klamm("sql", "DROP MATERIALIZED VIEW revenue; DROP TABLE orders")

    def tour(self, path: str) -> None:
        """Runs the commands of a page that need no second cluster. Each must succeed, and print the lines without digits."""
        for language, name, text in TOUR.findall(Path(path).read_text()):
            if language == "sh":
                run("sh", "-ec", text, cwd=self.work)
            elif language == "console":
                for command, want in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", text, re.MULTILINE):
                    if "localhost:19092" not in command:
                        self._check_command(command, want)
            elif language != "text":
                (self.work / name).write_text(text)

    def _check_command(self, command: str, want: str) -> None:
        got = run("sh", "-ec", f"exec 2>&1; {command} || echo it has failed", cwd=self.work)
        stable = [line for line in want.splitlines() if line != "..." and not re.search(r"\d{4}|\.\d", line)]
        if "has failed" in got or any(" ".join(line.split()) not in " ".join(got.split()) for line in stable):
            raise Failure(f"{command} prints {got!r}, and the guide has {want!r}")

    def replace(self) -> None:
        """Takes a topic and a queue back to a point, as the guide for backups does without a tour."""
        self.klamm("queue", "create", "mail")
        self.klamm("queue", "send", "mail", stdin="a job\n")
        self.klamm("produce", "orders", stdin="kept\n")
        point = self.klamm("backup", "create", "-o", "name").strip()

        self.klamm("produce", "orders", stdin="a mistake\n")
        self.klamm("queue", "work", "mail", "-n", "1", "--", "true")
        self.klamm("topic", "restore", "orders", "--at", point, "--replace")
        self.klamm("queue", "restore", "mail", "--at", point, "--replace")

        expect(self.klamm("consume", "orders", "-o", "start:end", "-q"), "kept\n")
        expect(self.klamm("queue", "work", "mail", "-n", "1", "-q", "--", "cat").strip(), "a job")

    def refusals(self) -> None:
        """The developer is no administrator, and reaches no password, also not by way of a restore point."""
        for command in (
            "acl grant developer alter cluster",
            "user add eve --password file:shop/developer/password",
            "cluster config --set log.retention.ms=1000 -y",
            "consume connect-configs -o start:end",
            "topic restore connect-configs --at -0s --as passwords",
            "topic delete _schemas -y",
            "backup create --name for-ever",
        ):
            self._check_refused(*command.split())

    def roles(self) -> None:
        """Each application works with its role, and not with another's."""
        self.klamm("topic", "create", "events")
        sender = self._application("sender", "producer", "topic:events", "queue:mail")
        reader = self._application("reader", "consumer", "topic:*", "group:billing")
        worker = self._application("mailer", "worker", "queue:mail")

        self.klamm("produce", "events", *sender, stdin="an event\n")
        self.klamm("queue", "send", "mail", "--delay", "1s", *sender, stdin="later\n")
        expect(self.klamm("consume", "events", "-o", "start", "-n", "1", "--group", "billing", "-q", *reader), "an event\n")
        expect(self.klamm("queue", "work", "mail", "-n", "1", "-q", *worker, "--", "cat").strip(), "later")

        self._check_refused("consume", "events", "-o", "start:end", *sender)
        self._check_refused("consume", "connect-configs", "-o", "start:end", *reader)
        self._check_refused("consume", "events", "-o", "start:end", *worker)

        self.klamm("group", "delete", "billing", "-y")  # health would miss its members

    def _application(self, name: str, role: str, *resources: str) -> list[str]:
        (self.work / name).write_text(f"password of {name}\n")
        self.klamm("user", "add", name, f"--password=file:{name}", ADMIN)
        self.klamm("acl", "grant", name, "--role", role, *resources, ADMIN)
        return [f"-Xsasl.username={name}", f"-Xsasl.password=file:{name}"]

    def _check_refused(self, *args: str) -> None:
        try:
            self.klamm(*args)
        except Failure as failure:
            if "K1015" in str(failure) or "K1003" in str(failure):  # a missing right, or a topic that the user may not see
                return
            raise

        raise Failure(f"klamm {' '.join(args)} is allowed")

    def quiet(self) -> None:
        """No service has lacked a right, and health warns of nothing."""
        for node in self.nodes:
            for entry in map(json.loads, node.log.read_text().splitlines()):
                services = ("User:registry", "User:connect", "User:sql", "User:scheduler", "User:mirror")
                if entry.get("event") == "audit_refused" and entry["principal"] in services:
                    raise Failure(f"a service lacks a right: {entry}")

        def check_health() -> None:
            checks = json.loads(self.klamm("cluster", "health", "-o", "json"))
            expect(str([c for c in checks if c["status"] != "ok"]), "[]")

        until(check_health)

    def klamm(self, *args: str, stdin: str = "") -> str:
        """Runs a command in the directory of the cluster."""
        return run(KLAMM, *args, stdin=stdin, cwd=self.work)

    def close(self) -> None:
        """Ends all processes."""
        for node in self.nodes:
            node.end()
        self.database.end(signal.SIGQUIT)


def expect(got: str, want: str) -> None:
    """Raises a Failure unless two texts are equal."""
    if got != want:
        raise Failure(f"got {got!r} instead of {want!r}")


def main() -> None:
    """Prints a line for each check."""
    with tempfile.TemporaryDirectory() as database_dir, closing(Cluster(new_work_dir("guides"), database_dir)) as cluster:
        check("one-init-three-starts", cluster.start)
        check("capture", cluster.capture, cluster.quiet, cluster.forget_capture)

        check("views", partial(cluster.tour, "docs/build/views.md"))
        cluster.klamm("sql", "DROP MATERIALIZED VIEW revenue; DROP VIEW paid; DROP TABLE orders DELETE TOPIC")
        check("queues", partial(cluster.tour, "docs/build/job-queue.md"))
        check("backups", partial(cluster.tour, "docs/operate/backup.md"), cluster.replace)

        check("no-super-rights", cluster.refusals)
        check("roles", cluster.roles)
        check("no-service-lacks-a-right", cluster.quiet)


if __name__ == "__main__":
    main()
