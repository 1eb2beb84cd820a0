"""Runs brokers on modelled volumes and clients against them, and removes all of it afterwards, also after an interrupt."""
import contextlib
import json
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

BENCH = Path(__file__).resolve().parent.parent
PORT = int(os.environ.get('PORT', '26700'))
ADDRESS = f'127.0.0.1:{PORT}'
WAL = os.environ.get('WAL') == '1'
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

Process = subprocess.Popen[str]


@dataclass
class Usage:
    """What a volume has done up to a time."""
    time: float
    bytes_read: int
    writes: int
    bytes_written: int

    def __sub__(self, earlier: 'Usage') -> 'Usage':
        return Usage(self.time - earlier.time, self.bytes_read - earlier.bytes_read,
                     self.writes - earlier.writes, self.bytes_written - earlier.bytes_written)


@dataclass
class Volume:
    """A mounted volume."""
    path: Path
    device: str

    def usage(self) -> Usage:
        """Returns the kernel's counters."""
        stat = [int(field) for field in Path(f'/sys/block/{self.device}/stat').read_text().split()]
        return Usage(time.monotonic(), bytes_read=stat[2] * 512, writes=stat[4], bytes_written=stat[6] * 512)

    def sync(self) -> Usage:
        """Waits until the device has every byte."""
        subprocess.run(['sync', '-f', self.path], check=True)
        return self.usage()

    def synced_write_ms(self) -> float:
        """Returns the median time of a synced write of 4 KiB."""
        times = []
        with open(self.path / 'probe', 'wb') as file:
            for _ in range(200):
                start = time.monotonic()
                os.pwrite(file.fileno(), bytes(4096), 0)
                os.fdatasync(file.fileno())
                times.append(time.monotonic() - start)
        return statistics.median(times) * 1e3

    def segments(self, topic: str) -> Iterator[Path]:
        """Returns the files with a topic's records."""
        return self.path.glob(f'data/{topic}-*/*.log')

    def evict(self, topic: str) -> None:
        """Drops a topic from the page cache."""
        self.sync()
        for segment in self.segments(topic):
            with open(segment, 'rb') as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@dataclass
class Node:
    """A broker's process."""
    process: Process
    volume: Volume
    write_ms: float  # a synced write to the idle volume
    log: Path


class Testbed:
    """Nodes of one broker, each on a volume of its own. cleanup stops and removes them."""

    def __init__(self, cleanup: contextlib.ExitStack, broker: str, mbps: float, size: int) -> None:
        self.cleanup = cleanup
        self.broker = broker
        self.bandwidth = mbps * 1e6
        self.size = size
        self.nodes: list[Node] = []

        self.work = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix='klamm-volume-')))
        subprocess.run(['gcc', '-O2', '-o', self.work / 'kload', BENCH / 'kload.c'], check=True)

    def start(self, settings: Sequence[str] = ()) -> None:
        """Starts all nodes, and waits until each serves clients."""
        self.nodes = [self.start_node(n + 1, settings) for n in range(self.size)]

        probe = self.kload('first', '-t', 'first', '-R', self.size, '-d', 120)
        self.wait('the nodes did not start', lambda: probe.poll() is not None)
        result(probe)

    def start_node(self, node_id: int, settings: Sequence[str] = ()) -> Node:
        """Starts a node on a new volume. The first three are the controllers."""
        port = PORT + node_id - 1
        require_free(port)
        require_free(port + 100)

        # Each start has a new path, because a node refuses an empty directory that used to hold data.
        home = Path(tempfile.mkdtemp(prefix=f'{self.broker}-{node_id}-', dir=self.work))
        volume = self.mount(home / 'data')
        write_ms = volume.synced_write_ms()

        lines = list(settings)
        if self.size > 1:  # kload does not follow a new leader
            lines += ['klamm.balancer.enable=false', 'auto.leader.rebalance.enable=false']
        if WAL and self.broker == 'klamm':
            lines.append(f'klamm.wal.dirs={self.mount(home / "wal").path}/wal')
        if os.environ.get('PROPS'):
            lines.append(Path(os.environ['PROPS']).read_text())
        (home / 'settings').write_text('\n'.join(lines) + '\n')

        launcher = [BENCH / 'brokers' / self.broker, volume.path, PORT, node_id, min(self.size, 3)]
        env = {'CLASS': 'durable', **os.environ, 'PROPS': str(home / 'settings')}
        command = subprocess.check_output([str(word) for word in launcher], env=env, text=True).splitlines()

        log = home / 'log'
        with open(log, 'w', encoding='utf-8') as file:
            if os.environ.get('LOGS'):
                os.makedirs(os.environ['LOGS'], exist_ok=True)
                self.cleanup.callback(shutil.copy, log, Path(os.environ['LOGS'], f'{home.name}.log'))
            return Node(self.spawn(command, file), volume, write_ms, log)

    def mount(self, directory: Path) -> Volume:
        """Creates a volume."""
        def script(verb: str) -> str:
            env = {**os.environ, 'MBPS': str(self.bandwidth / 1e6)}
            with uninterrupted():
                return subprocess.check_output([BENCH / 'volume/volume', verb, directory],
                                               env=env, text=True, start_new_session=True)

        self.cleanup.callback(script, 'down')
        return Volume(directory / 'fs', Path(script('up').strip()).name)

    def spawn(self, command: Sequence[object], log: IO[str] | None = None) -> Process:
        """Starts a process. Without a log, its standard output is a pipe."""
        process = subprocess.Popen([str(word) for word in command], stdout=log or subprocess.PIPE, stderr=log, text=True)
        self.cleanup.callback(kill, process)
        return process

    def kload(self, mode: str, *args: object) -> Process:
        """Starts the load generator."""
        return self.spawn([self.work / 'kload', mode, ADDRESS, *args])

    def wait(self, failure: str, done: Callable[[], bool]) -> None:
        """Waits for a condition, for two minutes at most and only while all nodes run."""
        deadline = time.monotonic() + 120
        while not done():
            for node in self.nodes:
                if node.process.poll() is not None:
                    sys.exit(f'{failure}, because a node has ended:\n{node.log.read_text()[-2000:]}')
            if time.monotonic() > deadline:
                sys.exit(f'{failure} in two minutes; set LOGS=DIR to keep the logs')
            time.sleep(.02)


@contextlib.contextmanager
def testbed(broker: str, mbps: float, size: int) -> Iterator[Testbed]:
    """Returns a testbed whose nodes are not started yet."""
    if os.geteuid() != 0:
        sys.exit('mounting a volume needs root')
    for number in INTERRUPTS:
        signal.signal(number, lambda received, _: sys.exit(128 + received))

    cleanup = contextlib.ExitStack()
    try:
        yield Testbed(cleanup, broker, mbps, size)
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f'{error}\nbench/README.md lists what the volumes need')
    finally:
        with uninterrupted():
            cleanup.close()


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Defers interrupts, which could otherwise leave a volume half mounted."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, INTERRUPTS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def require_free(port: int) -> None:
    """Exits if a port is taken, so that no other broker gets the load."""
    try:
        socket.create_server(('127.0.0.1', port)).close()
    except OSError as error:
        sys.exit(f'cannot use port {port}: {error.strerror}; set PORT to another first port')


def kill(process: Process) -> None:
    """Ends a process, if it still runs."""
    process.kill()
    process.wait()


def output(process: Process) -> str:
    """Waits until a client has succeeded, and returns what it has printed."""
    text = process.communicate()[0]
    if process.returncode:
        sys.exit(f'failed: {process.args!r}; set LOGS=DIR to keep the logs\n{text}')
    return text


def result(kload: Process) -> Any:
    """Waits for the figures of the load generator."""
    return json.loads(output(kload))
