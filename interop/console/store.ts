import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { expect } from './fixtures';

const script = resolve('../internal/stores');

/** MinIO on a loopback port. */
export class Store {
  private child?: ChildProcess;
  private readonly dir: string;
  private readonly port: number;

  constructor(dir: string, port: number) {
    this.dir = dir;
    this.port = port;
  }

  /** The settings with which a node uses it. They name the region and the keys, so that nothing looks for them elsewhere. */
  get settings(): string[] {
    return [
      'remote.log.storage.system.enable=true',
      'rsm.config.storage.s3.bucket.name=klamm',
      'rsm.config.storage.s3.region=us-east-1',
      `rsm.config.storage.s3.endpoint.url=http://127.0.0.1:${this.port}`,
      'rsm.config.storage.aws.access.key.id=klamm',
      'rsm.config.storage.aws.secret.access.key=klamm-test',
    ];
  }

  /** Installs it if necessary, starts it with the objects that it had, and waits until it answers. */
  async start(): Promise<void> {
    execFileSync(script, ['install', 'minio']);
    this.child = spawn(script, ['run', 'minio', this.dir, String(this.port)], { stdio: 'ignore' });

    const health = `http://127.0.0.1:${this.port}/minio/health/cluster`;
    await expect.poll(() => fetch(health).then((response) => response.ok, () => false)).toBe(true);
  }

  /** Kills it, if it runs. */
  async kill(): Promise<void> {
    if (this.child?.kill('SIGKILL')) await once(this.child, 'exit');
  }
}
