"""What the suites in Python share: commands, servers and the lines of results. A suite puts this folder in PYTHONPATH."""
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

KLAMM = os.path.abspath(os.environ["KLAMM"])
FIRST_PORT = int(os.environ.get("PORT", "22000"))

# How long anything may take on a busy machine.
TIMEOUT_SECONDS = 120


class Failure(Exception):
    """A command has failed, or an answer differs."""


def run(*args: str, stdin: str = "", cwd: Path | None = None) -> str:
    """Returns the output of a command."""
    done = subprocess.run(
        args, input=stdin, cwd=cwd, text=True, capture_output=True, timeout=TIMEOUT_SECONDS, check=False
    )
    if done.returncode != 0:
        raise Failure(f"{args[0]}: {done.stderr.strip()}")

    return done.stdout


def until(check: Callable[[], object]) -> None:
    """Calls check until it raises no Failure."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            check()
            return
        except Failure:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def check(name: str, *steps: Callable[[], None]) -> None:
    """Prints the result of some steps, and ends the run after a failure."""
    began = time.monotonic()
    try:
        for step in steps:
            step()
    except Failure as failure:
        print(f"FAIL {name}:", *str(failure).split())
        sys.exit(1)

    print(f"ok {name} {time.monotonic() - began:.1f} s")


def new_work_dir(name: str) -> Path:
    """Returns an empty directory for the files of one program."""
    work = Path(os.environ["WORK"]).absolute() / name
    shutil.rmtree(work, ignore_errors=True)
    work.mkdir()
    return work


class Server:
    """A program that can be started again."""

    def __init__(self, log: Path, args: list[str], probe: Callable[[], object]) -> None:
        self.log = log
        self.args = args
        self.probe = probe
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Returns once the program answers."""
        self.launch()
        until(self.probe)

    def launch(self) -> None:
        """Starts the program without waiting for it."""
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.args, stdout=log, stderr=log)

    def end(self, how: signal.Signals = signal.SIGKILL) -> None:
        """Ends the program, if it runs."""
        if self.process:
            self.process.send_signal(how)
            self.process.wait()
            self.process = None

    def close(self) -> None:
        """Is end, for contextlib.closing."""
        self.end()
