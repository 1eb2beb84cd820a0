import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';

const binary = resolve(process.env.KLAMM ?? '../../klamm');

/** A command that runs to its end blocks the test's own time limit, so it needs one of its own. */
const guarded = { encoding: 'utf8', stdio: 'pipe', timeout: 120_000, killSignal: 'SIGKILL' } as const;

/** A server that runs, with the fields of its event ready, such as console, registry, connect and sql. */
export interface Server {
  ready: Record<string, string>;
  stop: (signal?: NodeJS.Signals) => Promise<void>;
}

async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, 'exit');
  child.kill(signal);
  await ended;
}

/** Runs the binary in a folder of its own, in which commands find no other user's profiles or nodes. */
export class Klamm {
  readonly dir = mkdtempSync(join(tmpdir(), 'klamm-console-'));
  /** The URL of the console, once dev or serve has started one. */
  url = '';
  /** The brokers that commands go to. */
  brokers = '';
  private hasLocalCluster = false;
  private readonly children: ChildProcess[] = [];

  private get options(): { cwd: string; env: NodeJS.ProcessEnv } {
    const env = { PATH: `${dirname(binary)}:${process.env.PATH}`, HOME: this.dir, XDG_RUNTIME_DIR: this.dir, KLAMM_BROKERS: this.brokers };
    return { cwd: this.dir, env };
  }

  /** Runs a command to its end, and returns its output. It throws if the command fails. */
  run(args: string[], input?: string | Buffer): string {
    return execFileSync(binary, args, { ...this.options, ...guarded, input, maxBuffer: 1 << 28 });
  }

  /** Runs a command with -o json, and returns the result. */
  json(args: string[]): unknown {
    return JSON.parse(this.run([...args, '-o', 'json']));
  }

  /** Runs a command line that the console shows, as a user would paste it. */
  shell(line: string): string {
    const script = `set -o pipefail; klamm() { "$0" "$@"; }; ${line}`;
    return execFileSync('bash', ['-c', script, binary], { ...this.options, ...guarded });
  }

  /** Starts a command that runs until close. */
  background(args: string[]): ChildProcess {
    const child = spawn(binary, args, { ...this.options, stdio: ['pipe', 'ignore', 'pipe'] });
    child.stderr?.resume();
    this.children.push(child);
    return child;
  }

  /** Starts a server, and waits until it is ready. */
  async start(args: string[]): Promise<Server> {
    const child = this.background(args);
    const lines: string[] = [];
    const ready = await new Promise<Record<string, string>>((found, failed) => {
      createInterface({ input: child.stderr! }).on('line', (line) => {
        if (lines.length < 200) lines.push(line);
        if (line.includes('"event":"ready"')) found(JSON.parse(line) as Record<string, string>);
      });
      child.on('close', () => failed(new Error(`klamm ${args.join(' ')} ended:\n${lines.join('\n')}`)));
    });
    return { ready, stop: (signal = 'SIGTERM') => stop(child, signal) };
  }

  /** Starts klamm dev on free ports. With --secure among the flags, commands run as its admin. */
  async dev(...flags: string[]): Promise<Server> {
    const scheme = flags.includes('--secure') ? 'https' : 'http';
    const ports = ['registry', 'connect', 'sql', 'console', 'rest'].map((service) => `--override=klamm.${service}.listeners=${scheme}://localhost:0`);
    const server = await this.start(['dev', '--ephemeral', '--listen=localhost:0', '--override=admin.listener=', ...ports, ...flags]);
    this.url = server.ready.console ?? '';
    this.brokers = `localhost:${server.ready.addr?.split(':').pop()}`;
    return server;
  }

  /** Starts three nodes with klamm local up, and returns their addresses. */
  local(port: number): string {
    this.hasLocalCluster = true;
    this.run(['local', 'up', '-n', '3', '--port', `${port}`]);
    this.brokers = [0, 1, 2].map((i) => `localhost:${port + i}`).join(',');
    return this.brokers;
  }

  /** Starts a console of its own for some brokers. */
  async serve(brokers: string, ...flags: string[]): Promise<Server> {
    this.brokers = brokers;
    const server = await this.start(['console', 'serve', '--listen=http://localhost:0', ...flags]);
    this.url = server.ready.console ?? '';
    return server;
  }

  /** Ends all processes, and removes the folder. */
  async close(): Promise<void> {
    await Promise.all(this.children.map((child) => stop(child, 'SIGKILL')));
    if (this.hasLocalCluster) this.run(['local', 'down']);
    rmSync(this.dir, { recursive: true, force: true });
  }
}
