import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { expect, freePort, test } from '../fixtures';
import type { Klamm } from '../klamm';
import { System, password } from '../systems';

type Config = Record<string, string>;

/** What a case can use. The port and the four after it are free. */
interface World {
  klamm: Klamm;
  port: number;
  system: System;
  /** Closes something at the end of the test. */
  defer: (close: () => unknown) => void;
}

/** An outside system, and the connectors that use it. */
interface Case {
  /**
   * The configurations by their classes. A sink reads the topic input, and a source writes to a topic with its name in it.
   * They start in this order, so a source can read what a sink has written.
   */
  connectors: (world: World) => Record<string, Config>;
  /** Starts the system. By default, it is the server with the name of the case. */
  start?: (world: World) => Promise<void> | void;
  /** Gives a source something to copy, unless a sink does. */
  feed?: (world: World) => Promise<void>;
  /** Takes the system away. By default, its server is killed. */
  remove?: (world: World) => Promise<void> | void;
  /** The connectors hold their files or ports, so those can only be taken away while they are stopped. */
  needsStop?: boolean;
}

const jdbcSink = 'io.confluent.connect.jdbc.JdbcSinkConnector';
const sink = { topics: 'input', 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': 'true' };
const textSink = { topics: 'input', 'value.converter': 'StringConverter' };
const storageSink = { ...sink, 'format.class': 'JsonFormat', 'flush.size': '1' };

/** Has a password in its URL too. */
function jdbc(scheme: string, port: number): Config {
  return {
    'connection.url': `jdbc:${scheme}://127.0.0.1:${port}/klamm?password=${password}`,
    'connection.user': 'klamm',
    'connection.password': password,
  };
}

function capture(port: number, prefix: string): Config {
  return {
    'database.hostname': '127.0.0.1',
    'database.port': String(port),
    'database.user': 'klamm',
    'database.password': password,
    'topic.prefix': prefix,
  };
}

function mysqlCase(scheme: string, plugin: string): Case {
  return {
    connectors: ({ port }) => ({
      [jdbcSink]: { ...sink, ...jdbc(scheme, port), 'auto.create': 'true' },
      [plugin]: { ...capture(port, nameOf(plugin)), 'database.server.id': '5400' },
    }),
  };
}

function searchCase(plugin: string): Case {
  return {
    connectors: ({ port }) => ({
      [plugin]: {
        ...sink,
        'connection.url': `http://127.0.0.1:${port}`,
        'connection.username': 'klamm',
        'connection.password': password,
        'key.ignore': 'true',
      },
    }),
  };
}

async function startRabbitMQ({ system, port }: World): Promise<void> {
  await system.start('rabbitmq', port);

  const home = join(system.dir, 'rabbitmq');
  const queue = { name: 'jobs', vhost: '/', durable: true, auto_delete: false, arguments: {} };
  writeFileSync(join(home, 'queues.json'), JSON.stringify({ queues: [queue] }));

  const env = { PATH: process.env.PATH, HOME: home, LANG: 'C.UTF-8', ERL_EPMD_PORT: String(port + 1) };
  const args = ['--node', `rabbit${port}@localhost`, 'import_definitions', join(home, 'queues.json')];
  await expect(() => execFileSync('/usr/lib/rabbitmq/bin/rabbitmqctl', args, { env, stdio: 'pipe' })).toPass();
}

/** Answers every request with 200, and returns a function that ends that. */
async function listen({ defer }: World, port: number): Promise<() => void> {
  const server = createServer((request, response) => request.resume().on('end', () => response.end()));
  await once(server.listen(port, '127.0.0.1'), 'listening');

  const close = (): void => server.close().closeAllConnections();
  defer(close);
  return close;
}

let closeEndpoint = (): void => undefined;

const cases: Record<string, Case> = {
  postgres: {
    connectors: ({ port }) => ({
      [jdbcSink]: {
        ...sink, ...jdbc('postgresql', port), 'auto.create': 'true', 'insert.mode': 'upsert', 'pk.mode': 'record_value', 'pk.fields': 'id',
      },
      'io.debezium.connector.jdbc.JdbcSinkConnector': {
        ...sink,
        'connection.url': `jdbc:postgresql://127.0.0.1:${port}/klamm`,
        'connection.username': 'klamm',
        'connection.password': password,
        'schema.evolution': 'basic',
        'insert.mode': 'upsert',
        'primary.key.mode': 'record_value',
        'primary.key.fields': 'id',
      },
      'io.confluent.connect.jdbc.JdbcSourceConnector': {
        ...jdbc('postgresql', port), mode: 'bulk', 'poll.interval.ms': '500', 'topic.prefix': 'confluent-JdbcSource-',
      },
      'io.debezium.connector.postgresql.PostgresConnector': {
        ...capture(port, 'debezium-Postgres'), 'database.dbname': 'klamm', 'plugin.name': 'pgoutput',
      },
    }),
  },
  mariadb: mysqlCase('mariadb', 'io.debezium.connector.mariadb.MariaDbConnector'),
  mysql: mysqlCase('mysql', 'io.debezium.connector.mysql.MySqlConnector'),
  elasticsearch: searchCase('io.confluent.connect.elasticsearch.ElasticsearchSinkConnector'),
  opensearch: searchCase('io.aiven.kafka.connect.opensearch.OpensearchSinkConnector'),

  mosquitto: {
    connectors: ({ port }) => {
      const login = { 'mqtt.server.uri': `tcp://127.0.0.1:${port}`, 'mqtt.username': 'klamm', 'mqtt.password': password };
      return {
        'io.confluent.connect.mqtt.MqttSinkConnector': { ...textSink, ...login },
        'io.confluent.connect.mqtt.MqttSourceConnector': { ...login, 'mqtt.topics': 'input', 'kafka.topic': 'confluent-MqttSource' },
      };
    },
  },

  rabbitmq: {
    start: startRabbitMQ,
    connectors: ({ port }) => {
      const login = {
        'rabbitmq.host': '127.0.0.1', 'rabbitmq.port': String(port), 'rabbitmq.username': 'klamm', 'rabbitmq.password': password,
      };
      return {
        'io.confluent.connect.rabbitmq.sink.RabbitMQSinkConnector': { ...textSink, ...login, 'rabbitmq.routing.key': 'jobs' },
        'io.confluent.connect.rabbitmq.RabbitMQSourceConnector': {
          ...login, 'rabbitmq.queue': 'jobs', 'kafka.topic': 'confluent-RabbitMQSource',
        },
      };
    },
  },

  minio: {
    connectors: ({ port }) => ({
      'io.confluent.connect.s3.S3SinkConnector': {
        ...storageSink,
        'store.url': `http://127.0.0.1:${port}`,
        's3.bucket.name': 'klamm',
        's3.region': 'us-east-1',
        'aws.access.key.id': 'klamm',
        'aws.secret.access.key': password,
      },
      'org.apache.iceberg.connect.IcebergSinkConnector': {
        ...sink,
        'iceberg.control.commit.interval-ms': '500',
        'iceberg.catalog.warehouse': 's3://klamm/tables',
        'iceberg.catalog.client.region': 'us-east-1',
        'iceberg.catalog.s3.endpoint': `http://127.0.0.1:${port}`,
        'iceberg.catalog.s3.path-style-access': 'true',
        'iceberg.catalog.s3.access-key-id': 'klamm',
        'iceberg.catalog.s3.secret-access-key': password,
      },
    }),
  },

  hdfs: {
    connectors: ({ port }) => {
      const store = { ...storageSink, 'store.url': `webhdfs://127.0.0.1:${port}`, 'klamm.hdfs.user': 'klamm' };
      return {
        'io.confluent.connect.hdfs.HdfsSinkConnector': { ...store, 'topics.dir': 'two' },
        'io.confluent.connect.hdfs3.Hdfs3SinkConnector': { ...store, 'topics.dir': 'three' },
      };
    },
  },

  http: {
    start: async (world) => {
      closeEndpoint = await listen(world, world.port);
    },
    remove: () => closeEndpoint(),
    connectors: ({ port }) => ({
      'io.confluent.connect.http.HttpSinkConnector': {
        ...textSink,
        'http.api.url': `http://127.0.0.1:${port}/?token=${password}`,
        'auth.type': 'BASIC',
        'connection.user': 'klamm',
        'connection.password': password,
      },
      'io.aiven.kafka.connect.http.HttpSinkConnector': {
        ...textSink,
        'http.url': `http://127.0.0.1:${port}/`,
        'http.authorization.type': 'static',
        'http.headers.authorization': `Bearer ${password}`,
      },
    }),
  },

  files: {
    needsStop: true,
    start: ({ klamm }) => mkdirSync(join(klamm.dir, 'disk')),
    remove: ({ klamm }) => rmSync(join(klamm.dir, 'disk'), { recursive: true }),
    connectors: ({ klamm }) => {
      const file = join(klamm.dir, 'disk', 'lines.log');
      return {
        'org.apache.kafka.connect.file.FileStreamSinkConnector': { ...textSink, file },
        'org.apache.kafka.connect.file.FileStreamSourceConnector': { file, topic: 'apache-FileStreamSource' },
        'klamm.connect.LogSourceConnector': { path: file, topic: 'connect-LogSource' },
      };
    },
  },

  ports: {
    needsStop: true,
    start: () => undefined,
    feed: async ({ port }) => {
      const socket = connect(port, '127.0.0.1').end('<13>Jan  4 17:29:07 host shop: paid\n');
      await once(socket.resume(), 'close');

      const body = JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords: [{ body: { stringValue: 'paid' } }] }] }] });
      const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${password}` };
      await fetch(`http://127.0.0.1:${port + 1}/v1/logs`, { method: 'POST', headers, body });
    },
    remove: async (world) => {
      for (const port of [world.port, world.port + 1]) await expect(() => listen(world, port)).toPass();
    },
    connectors: ({ port }) => ({
      'klamm.connect.SyslogSourceConnector': { listeners: `tcp://127.0.0.1:${port}`, topic: 'connect-SyslogSource' },
      'klamm.connect.OtlpSourceConnector': {
        listeners: `http://127.0.0.1:${port + 1}`, 'bearer.token': password, 'logs.topic': 'connect-OtlpSource',
      },
    }),
  },

  // It has no system but the cluster, which then refuses its records.
  datagen: {
    start: () => undefined,
    remove: ({ klamm }) => void klamm.run(['topic', 'alter', 'confluent-Datagen', '--set', 'max.message.bytes=1']),
    connectors: () => ({
      'io.confluent.kafka.connect.datagen.DatagenConnector': { 'kafka.topic': 'confluent-Datagen', quickstart: 'pageviews' },
    }),
  },
};

/** Returns the name of the connector of a class, such as debezium-JdbcSink. */
function nameOf(plugin: string): string {
  const parts = plugin.split('.');
  return `${parts[1]}-${parts.at(-1)?.replace(/Connector$/, '')}`;
}

/** Calls the console's API, and keeps all answers. */
class Console {
  readonly answers: string[] = [];
  private readonly page: Page;
  private readonly url: string;

  constructor(page: Page, klamm: Klamm) {
    this.page = page;
    this.url = `${klamm.url}/api/v1`;
  }

  async send(path: string, data?: object): Promise<{ ok: boolean; text: string }> {
    const response = await this.page.request.fetch(this.url + path, { method: data ? 'POST' : 'GET', data });
    const text = await response.text();
    this.answers.push(`${path}: ${text}`);
    return { ok: response.ok(), text };
  }

  async call<T>(path: string, data?: object): Promise<T> {
    const { ok, text } = await this.send(path, data);
    expect(ok, `${path}: ${text}`).toBe(true);
    return JSON.parse(text) as T;
  }

  describe(name: string): Promise<{ version: string; config: Config; tasks: unknown[] }> {
    return this.call(`/connector?name=${name}`);
  }

  async control(name: string, verb: string): Promise<void> {
    await this.call('/connector/control', { name, verb, seen: (await this.describe(name)).version });
  }
}

function produce(klamm: Klamm): void {
  const schema = { type: 'struct', fields: [{ field: 'id', type: 'int64' }] };
  klamm.run(['produce', 'input'], JSON.stringify({ schema, payload: { id: Date.now() } }));
}

/** Fails unless a sink has committed an offset, or a source has written a record. */
function expectCopied(klamm: Klamm, name: string, config: Config): void {
  if (config.topics) {
    expect(klamm.run(['group', 'describe', `connect-${name}`, '-o', 'json'])).toMatch(/"committed_offset": *[1-9]/);
    return;
  }

  const topics = klamm.run(['topic', 'list', '-o', 'name']).split('\n').filter((topic) => topic.startsWith(name));
  expect(topics.map((topic) => klamm.run(['consume', topic, '-o', 'start:end'])).join('')).not.toBe('');
}

/** Tries every way to the stored configurations, and expects no answer so far to have the password. */
async function expectNoSecret(api: Console, klamm: Klamm, names: string[]): Promise<void> {
  const stored = klamm.run(['consume', 'connect-configs', '-o', 'start:end', '--show-secrets']).split('\n');
  expect(stored.join()).toContain(password);

  for (const name of names) {
    const { config } = await api.describe(name);
    expect(Object.values(config).join()).toContain('[hidden]');
    await api.call('/connector/validate', { config, replace: true });
    expect((await api.send('/sql/run', { sql: `DESCRIBE CONNECTOR \`${name}\`` })).text).toContain('event: rows');
  }

  for (const path of ['/connectors', '/tables', '/stops', '/health']) await api.call(path);

  const refusal = "part of Connect's configuration";
  for (const sql of ['SELECT * FROM `connect-configs`', 'PRINT `connect-configs` FROM BEGINNING LIMIT 100']) {
    expect((await api.send('/sql/run', { sql })).text).toContain(refusal);
  }
  expect((await api.send('/records?topic=connect-configs&range=start:end')).text).toContain(refusal);
  await api.send('/records/export?topic=connect-configs&range=start:end').catch((error: Error) => {
    expect(error.message).toMatch(/aborted|socket hang up/); // a download can only fail by breaking off
  });
  for (let offset = 0; offset < 2 * stored.length; offset++) { // markers of transactions are in between
    await api.send(`/record?topic=connect-configs&partition=0&offset=${offset}`);
  }
  expect(api.answers.filter((answer) => answer.startsWith('/record?')).join()).toContain(refusal);

  expect(api.answers.filter((answer) => answer.includes(password))).toEqual([]);
}

for (const [title, { connectors, start, feed, remove, needsStop }] of Object.entries(cases)) {
  test(`connectors are created, lose their system and hide their secrets: ${title}`, { tag: '@long' }, async ({ page, idle: klamm }) => {
    test.slow(); // it may have to install the server
    const system = new System();
    const deferred: (() => unknown)[] = [() => system.close()];
    const world: World = { klamm, system, port: await freePort(5), defer: (close) => deferred.push(close) };

    try {
      await (start ? start(world) : system.start(title, world.port));
      await klamm.dev('--override=klamm.connect.offset.flush.interval.ms=500');
      klamm.run(['topic', 'create', 'input', '-p', '1']);

      const api = new Console(page, klamm);
      const names = Object.keys(connectors(world)).map(nameOf);
      const stateOf = (name: string) => page.getByRole('row').filter({ has: page.getByRole('link', { name, exact: true }) }).locator('.status');
      await page.goto(`${klamm.url}/connectors`);

      for (const [plugin, own] of Object.entries(connectors(world))) {
        const name = nameOf(plugin);
        const config = { name, 'connector.class': plugin, 'value.converter.basic.auth.user.info': `klamm:${password}`, ...own };
        await expect(async () => {
          expect(await api.call('/connector/validate', { config })).toMatchObject({ problems: [] });
        }).toPass({ timeout: 60_000 }); // a server listens before it accepts logins
        await api.call('/connector/save', { config });

        await expect(async () => {
          produce(klamm);
          if (feed) await feed(world).catch(() => undefined); // a later connector does not listen yet
          expectCopied(klamm, name, config);
        }).toPass({ timeout: 90_000 });
        await expect(stateOf(name)).toHaveText(/^Running/);
      }

      for (const name of needsStop ? names : []) {
        await api.control(name, 'stop');
        await expect(stateOf(name)).toHaveText('Stopped');
      }
      await (remove ? remove(world) : system.kill());
      for (const name of needsStop ? names : []) await api.control(name, 'resume');
      produce(klamm);

      const trouble = /^(Retrying|Failed|Task failed|Running with warnings|Waiting for input)$/;
      for (const name of names) await expect.soft(stateOf(name), name).toHaveText(trouble);
      for (const name of names) {
        await page.goto(`${klamm.url}/connectors/${name}`);
        await expect(page.getByText(/^(Error of|Warnings of|waiting for)/).first(), name).toBeVisible();
        await expect(page.locator('.page-head .status')).toHaveText(trouble);
      }

      await expectNoSecret(api, klamm, names);
    } finally {
      for (const close of deferred) await close();
    }
  });
}

test('every built-in connector has a case', { tag: '@long' }, async ({ page, klamm }) => {
  const plugins = await new Console(page, klamm).call<{ class: string; runtime?: string }[]>('/connector/plugins');
  const world = { klamm, port: 0 } as World;
  const covered = new Set(Object.values(cases).flatMap(({ connectors }) => Object.keys(connectors(world))));

  expect([...covered].toSorted()).toEqual(plugins.filter(({ runtime }) => !runtime).map((plugin) => plugin.class).toSorted());
});
