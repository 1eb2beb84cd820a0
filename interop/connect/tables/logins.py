"""The catalog of a node with TLS, logins and ACLs."""
import json
from contextlib import closing
from functools import partial
from pathlib import Path

from devnode import SECURE_BROKER, SECURE_CONNECT
from harness import KLAMM, Failure, Server, check, run
from readers import Reader
from table import Table, read

ROWS = [{"id": 1, "salary": 70000}, {"id": 2, "salary": 80000}]


def read_with_logins(work: Path, readers: list[Reader]) -> None:
    """A user needs the right to read the table's topic, and no other."""
    home = work / "secure"
    home.mkdir()
    klamm = (
        "env", "-C", str(home), "-u", "KLAMM_BROKERS", "-u", "KLAMM_REGISTRY", "-u", "KLAMM_CONNECT",
        f"HOME={home}", f"XDG_RUNTIME_DIR={home}", KLAMM,
    )
    args = [
        *klamm, "dev", "--secure", f"--listen=localhost:{SECURE_BROKER}", "--override=klamm.services=connect",
        f"--override=klamm.connect.listeners=https://localhost:{SECURE_CONNECT}",
    ]
    table = Table("salaries", readers, klamm)

    def start() -> None:
        node.start()
        for reader in readers:
            reader.trust(str(home / "klamm-secure/clients/ca.pem"))

        for user, topic in ("analyst", table.name), ("intern", "other"):
            run("env", f"SECRET=secret-of-{user}", *klamm, "user", "add", user, "--password=env:SECRET")
            run(*klamm, "acl", "grant", user, "read", f"topic:{topic}")

        run(*klamm, "produce", table.name, stdin="\n".join(map(json.dumps, ROWS)))
        table.create(table.name)
        table.settle()

    def allowed() -> None:
        table.placeholders = {"USER": "analyst", "PASSWORD": "secret-of-analyst"}
        table.expect(ROWS)

    def refused(user: str, password: str, causes: list[str]) -> None:
        table.placeholders = {"USER": user, "PASSWORD": password}
        for way, reader, lines in table.ways():
            if way.endswith("catalog"):
                expect_refusal(reader, lines, causes)

    with closing(Server(work / "secure.log", args, lambda: run(*klamm, "connect", "list"))) as node:
        check("logins/allowed", start, allowed)
        check("logins/no-right", partial(refused, "intern", "secret-of-intern", ["not exist", "cannot be found", "NoSuchTable"]))
        check("logins/wrong-password", partial(refused, "analyst", "wrong", ["invalid_client", "401"]))


def expect_refusal(reader: Reader, lines: str, causes: list[str]) -> None:
    """Raises a Failure unless the reader fails with one of the causes."""
    try:
        read(reader, lines)
    except Failure as failure:
        if not any(cause in str(failure) for cause in causes):
            raise
    else:
        raise Failure(f"{reader.program} has read the table")
