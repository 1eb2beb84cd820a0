import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect } from './fixtures';

/** The password of the user klamm on all of these servers. */
export const password = 'klamm-test';

const scripts = {
  '../internal/databases': ['postgres', 'mariadb', 'mysql'],
  '../internal/stores': ['minio', 'hdfs'],
  '../connect/systems/servers': ['elasticsearch', 'opensearch', 'mosquitto', 'rabbitmq'],
};

/** The processes of the systems that have several. */
const roles: Record<string, string[]> = { hdfs: ['namenode', 'datanode'], rabbitmq: ['epmd', 'rabbitmq'] };

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect').then(() => true, () => false).finally(() => socket.destroy());
}

/** A real server on loopback, from the scripts that the suites of the connectors use. */
export class System {
  readonly dir = mkdtempSync(join(tmpdir(), 'console-system-'));
  private readonly children: ChildProcess[] = [];

  /** Installs the server if necessary, and starts it on a port and the four after it. */
  async start(name: string, port: number): Promise<void> {
    const script = resolve(Object.entries(scripts).find(([, names]) => names.includes(name))?.[0] ?? name);
    execFileSync(script, ['install', name], { stdio: 'pipe' });
    chmodSync(this.dir, 0o755); // some servers refuse root, and run as nobody

    const log = join(this.dir, 'log');
    for (const role of roles[name] ?? [name]) {
      const output = openSync(log, 'a');
      const args = ['run', role, join(this.dir, name), String(port)];
      this.children.push(spawn(script, args, { stdio: ['ignore', output, output], detached: true }));
    }

    await expect(async () => {
      expect(await isListening(port), readFileSync(log, 'utf8').slice(-2000)).toBe(true);
    }).toPass({ timeout: 180_000 });
  }

  /** Kills the server with all its processes. */
  async kill(): Promise<void> {
    for (const child of this.children.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null)) {
      const ended = once(child, 'exit');
      process.kill(-child.pid!, 'SIGKILL'); // it leads a process group
      await ended;
    }
  }

  /** Kills the server, and removes its data. */
  async close(): Promise<void> {
    await this.kill();
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }
}
