"""klamm dev, and the ports of all servers."""
import os
from pathlib import Path

from harness import FIRST_PORT, KLAMM, Server, run

BROKER, REGISTRY, CONNECT, SQL, VIEWS, POSTGRES, STORE, CATALOG, SECURE_BROKER, SECURE_CONNECT, FIRST_WORKER = range(
    FIRST_PORT, FIRST_PORT + 11
)

DATABASE = f"postgres://klamm:klamm-test@127.0.0.1:{POSTGRES}/klamm"

# A dead worker keeps its tasks and partitions until its sessions expire.
SESSIONS = {"session.timeout.ms": "2000", "heartbeat.interval.ms": "200", "scheduled.rebalance.max.delay.ms": "0"}


class DevNode(Server):
    """klamm dev with a registry, a worker and a SQL server. Commands find it through the environment."""

    def __init__(self, work: Path) -> None:
        self.work = work

        (work / "klamm").symlink_to(KLAMM)
        (work / "tmp").mkdir()
        os.environ.pop("XDG_CONFIG_HOME", None)
        os.environ.update(
            PATH=f"{work}:{os.environ['PATH']}",
            HOME=str(work),
            XDG_RUNTIME_DIR=str(work),
            TMPDIR=str(work / "tmp"),
            KLAMM_BROKERS=f"127.0.0.1:{BROKER}",
            KLAMM_REGISTRY=f"http://127.0.0.1:{REGISTRY}",
            KLAMM_CONNECT=f"http://localhost:{CONNECT}",
            AWS_ACCESS_KEY_ID="klamm",
            AWS_SECRET_ACCESS_KEY="klamm-test",
            AWS_REGION="us-east-1",
        )

        overrides = {
            "group.min.session.timeout.ms": "1000",
            "klamm.services": "registry,connect,sql",
            "klamm.registry.listeners": f"http://127.0.0.1:{REGISTRY}",
            "klamm.connect.listeners": f"http://127.0.0.1:{CONNECT}",
            "klamm.sql.listeners": f"http://127.0.0.1:{SQL}",
            "klamm.sql.klamm.postgres.listener": f"127.0.0.1:{VIEWS}",
        } | {f"klamm.connect.{key}": value for key, value in SESSIONS.items()}

        args = [KLAMM, "dev", f"--listen=127.0.0.1:{BROKER}", f"--data-dir={work}/data"]
        args += [f"--override={key}={value}" for key, value in overrides.items()]
        super().__init__(work / "node.log", args, lambda: run(KLAMM, "connect", "list"))

    def kill_and_start(self) -> None:
        """Kills the broker and all services, and starts them again."""
        self.end()
        self.start()
