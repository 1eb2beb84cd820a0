import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Locator, Page } from '@playwright/test';
import { expect, freePort, openTransaction, shownCommand, test } from '../fixtures';
import { Klamm } from '../klamm';

/** One use of a dialog. Two equal clusters get it: in one the button is pressed, and in the other the command is run. */
interface Use {
  /** The dialog's file below pages, without its extension. */
  source: string;
  arrange?: (klamm: Klamm, page: Page) => unknown;
  path: string;
  /** Runs on the page before the dialog opens. */
  before?: (page: Page) => Promise<unknown>;
  button: string;
  /** The fields by their labels. */
  fill?: Record<string, string | { option: string } | boolean>;
  /** Runs in the open dialog, for what fill cannot do. */
  inside?: (dialog: Locator, klamm: Klamm) => Promise<unknown>;
  /** Answers what the command would ask in a terminal. */
  answer?: string;
  /** Returns what the action changes. */
  state: (klamm: Klamm) => unknown;
}

/** Returns some fields of each row that a command prints. */
function fields(command: string, ...names: string[]): (klamm: Klamm) => unknown[][] {
  return (klamm) => {
    const rows = [klamm.json(command.split(' '))].flat() as Record<string, unknown>[];
    return rows.map((row) => names.map((name) => (name in row ? row[name] : expect(row).toHaveProperty(name))));
  };
}

const output = (line: string) => (klamm: Klamm) => klamm.shell(line);
const records = (topic: string) => output(`klamm consume ${topic} -o start:end -f '%p %o %k %v %h{%k=%v}\\n' | sort`);
const topicNames = output('klamm topic list -o name');
const lag = (group: string) => fields(`group lag ${group}`, 'lag');
const jobs = fields('queue list', 'waiting', 'dead');
const connector = output("klamm connect list -o json | grep -oE '\"(name|state)\": *\"[^\"]*\"' || true");
const tables = output('klamm table list -o name');
const queries = output("klamm sql 'SHOW QUERIES' -o json | grep -oE 'CSAS_B|PAUSED' | sort -u || true");
const quotas = output('klamm quota list -o json');
const acls = output('klamm acl list -o json');
const schema = '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}';

const ofTopics: Use[] = [
  {
    source: 'topics/CreateTopic', path: '/topics', button: 'Create topic',
    fill: { Name: 'orders', Partitions: '2', Configuration: 'retention.ms=86400000\nmax.message.bytes=5000' },
    state: fields('topic list', 'name', 'partitions', 'retention_ms'),
  },
  {
    source: 'topics/Produce', path: '/topics/orders', button: 'Produce record',
    fill: { Key: "it's $HOME", Partition: '1', Value: 'two\nlines', Headers: 'a=b c' }, state: records('orders'),
  },
  {
    source: 'topics/Config', path: '/topics/orders/config', button: 'Change retention.ms',
    fill: { Value: '172800000' }, state: fields('topic list', 'name', 'retention_ms'),
  },
  {
    source: 'topics/RecordPanel', arrange: output('klamm topic create copies'), path: '/topics/orders',
    before: (page) => page.getByRole('grid').locator('tbody tr').first().click(), button: 'Replay',
    fill: { 'To topic': 'copies' }, state: records('copies'),
  },
  {
    source: 'topics/Resize', path: '/topics/orders/partitions', button: 'Add partitions',
    fill: { 'Partitions in all': '4' }, state: fields('topic list', 'name', 'partitions'),
  },
  {
    source: 'topics/Trim', arrange: output('seq 10 | klamm produce orders -p 0'), path: '/topics/orders/partitions',
    button: 'Trim', fill: { 'Delete the records before': '1', 'Type orders to confirm': 'orders' }, state: records('orders'),
  },
  {
    source: 'topics/Trim', path: '/topics/orders/partitions', button: 'Empty',
    fill: { 'Type orders to confirm': 'orders' }, state: records('orders'),
  },
  {
    source: 'topics/Erase', arrange: output("printf 'ann goes\\nbob stays\\n' | klamm produce orders -p 0 -f '%k %v\\n'"),
    path: '/topics/orders/erasures', button: 'Erase records', fill: { Key: 'ann', 'Type orders to confirm': 'orders' },
    inside: (dialog) => dialog.getByRole('button', { name: 'Find records' }).click(), state: records('orders'),
  },
  {
    source: 'topics/TopicPage', path: '/topics/copies', button: 'Delete',
    fill: { 'Type copies to confirm': 'copies' }, state: topicNames,
  },
  {
    source: 'topics/Deleted', path: '/topics', before: (page) => page.getByLabel('Only deleted topics').check(),
    button: 'Restore copies', fill: { Name: 'restored' }, state: topicNames,
  },
  {
    source: 'transactions/Transaction', arrange: (klamm) => openTransaction(klamm, 'restored', 'payer', 'draft'),
    path: '/transactions/payer', button: 'Abort', state: fields('txn list', 'transactional_id', 'state'),
  },
];

const paused = fields('queue list', 'paused');
const schedules = fields('queue schedule list', 'name', 'cron', 'zone', 'value', 'ttl_ms');

/** Adds a dead job to the queue emails, which has none. */
async function addDeadJob(klamm: Klamm): Promise<void> {
  klamm.shell("echo a | klamm queue send emails && klamm queue work emails -n 1 -- sh -c 'exit 65'");
  await expect.poll(() => klamm.shell('klamm queue dead emails -o name')).toContain(':');
}

const ofQueues: Use[] = [
  { source: 'queues/index', path: '/queues', button: 'Create queue', fill: { Name: 'emails' }, state: topicNames },
  { source: 'queues/Settle', path: '/queues', button: 'Retry all dead jobs of emails', arrange: addDeadJob, state: jobs },
  {
    source: 'queues/Settle', path: '/queues/emails', button: 'Discard job 0',
    arrange: addDeadJob, answer: '-y', state: jobs,
  },
  { source: 'queues/index', path: '/queues', button: 'Pause emails', state: paused },
  { source: 'queues/index', path: '/queues', button: 'Resume emails', state: paused },
  {
    source: 'queues/Schedules', path: '/queues/emails', button: 'Add schedule', state: schedules,
    fill: { Name: 'yearly', 'Cron expression': '0 0 29 2 *', 'Time zone': 'Asia/Tokyo', Job: "it's time", 'Time to live': '1h' },
  },
  { source: 'queues/Schedules', path: '/queues/emails', button: 'Remove schedule yearly', state: schedules },
];

const deadLetter = JSON.stringify({
  value: null,
  headers: {
    '__dlq.errors.group': 'resize', '__dlq.errors.topic': 'images', '__dlq.errors.partition': '0', '__dlq.errors.offset': '2',
  },
});

const ofGroups: Use[] = [
  {
    source: 'groups/MoveDialog', path: '/groups/billing', button: 'Move offsets',
    arrange: output('seq 9 | klamm produce bills; klamm group seek billing --to bills:0=2 --apply'),
    fill: { 'Move to': { option: 'The end' } }, state: lag('billing'),
  },
  {
    source: 'groups/MoveDialog', path: '', button: 'Undo', state: lag('billing'),
    arrange: async (klamm, page) => {
      await page.goto(`${klamm.url}/groups/billing`);
      await page.getByRole('button', { name: 'Move offsets' }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Move offsets' }).click();
      await expect(page.getByRole('dialog')).toBeHidden();
    },
  },
  { source: 'groups/GroupPage', path: '/groups/billing', button: 'Delete', state: output('klamm group list -o name') },
  {
    source: 'groups/Redrive', path: '/groups/resize', button: 'Redrive dead letters', state: records('images'),
    arrange: output(`seq 3 | klamm produce images
      klamm topic create dlq.images --config errors.deadletterqueue.group.enable=true
      klamm share seek resize --topic images --to end --apply
      klamm kafka-configs --alter --group resize --add-config errors.deadletterqueue.topic.name=dlq.images
      echo '${deadLetter}' | klamm produce dlq.images -f json`),
  },
  {
    source: 'streams/Application', path: '/streams/shop', button: 'Reset', fill: { 'Type shop to confirm': 'shop' },
    arrange: output('klamm topic create shop-totals-changelog; klamm group seek shop --topic bills --to start --apply'),
    state: output('klamm topic list --internal -o name | grep -v ^_; klamm group list -o name'),
  },
];

async function download(dialog: Locator, klamm: Klamm): Promise<void> {
  const saved = dialog.page().waitForEvent('download');
  await dialog.getByRole('button', { name: 'Download' }).click();
  const file = await saved;
  writeFileSync(join(klamm.dir, file.suggestedFilename()), readFileSync(await file.path()));
}

const ofServices: Use[] = [
  {
    source: 'schemas/RegisterDialog', arrange: (klamm) => writeFileSync(join(klamm.dir, 'schema.avsc'), schema),
    path: '/schemas', button: 'Register schema', fill: { Subject: 'sales-value', Schema: schema },
    state: output('klamm schema list -o json'),
  },
  {
    source: 'schemas/LevelDialog', path: '/schemas/sales-value', button: 'Set compatibility',
    fill: { Level: { option: 'FULL' } }, state: output('klamm schema compat sales-value'),
  },
  {
    source: 'schemas/DeleteDialog', path: '/schemas/sales-value', button: 'Delete subject',
    state: output('klamm schema list -o json; klamm schema list --deleted -o name'),
  },
  {
    source: 'connectors/ConfigDialog', arrange: output('echo first > lines.txt'), path: '/connectors',
    button: 'Create connector', state: connector,
    inside: async (dialog, klamm) => {
      await dialog.getByRole('button', { name: 'Paste a file' }).click();
      const properties = `name=lines\nconnector.class=FileStreamSource\nfile=${join(klamm.dir, 'lines.txt')}\ntopic=lines`;
      await dialog.getByLabel('Properties or JSON').fill(properties);
      await dialog.getByRole('button', { name: 'Fill in the form' }).click();
      await expect(dialog.getByLabel('topic', { exact: true })).toHaveValue('lines');
      await download(dialog, klamm);
    },
  },
  {
    source: 'connectors/ConfigDialog', path: '/connectors/lines', button: 'Edit', fill: { topic: 'rows' }, inside: download,
    state: output('echo more >> lines.txt; klamm topic list -o name | grep -x rows || true'),
  },
  { source: 'connectors/Control', path: '/connectors/lines', button: 'Pause', state: connector },
  { source: 'connectors/Control', path: '/connectors/lines', button: 'Resume', state: connector },
  { source: 'connectors/Control', path: '/connectors/lines', button: 'Delete', state: connector },
  {
    source: 'tables/Create', arrange: output(`echo '{"id":1}' | klamm produce visits`), path: '/tables', button: 'Create table',
    fill: { 'Topic or view': 'visits', Name: 'web.visits', 'Key columns': 'id' }, state: tables,
  },
  {
    source: 'tables/Delete', path: '/tables/web.visits', button: 'Delete', state: tables,
    arrange: output('until klamm table describe visits | grep -q Location; do :; done'),
    fill: { 'Also delete its files': true, 'Type web.visits to confirm': 'web.visits' },
  },
  {
    source: '../ui/Stops', path: '/', button: 'Accept loss of archive', state: fields('job list', 'job'),
    arrange: output(`echo '{broken' | klamm produce sales
      printf '%s\\n' name=archive connector.class=FileStreamSink topics=sales "file=$PWD/archive.txt" \\
        value.converter=JsonConverter > archive.properties
      klamm connect create archive.properties || exit
      until klamm job list -o name | grep -q .; do :; done`),
  },
  {
    source: 'sql/Queries', path: '/sql/queries', button: 'Pause', state: queries,
    arrange: output(`klamm sql "CREATE STREAM a (n INT) WITH (kafka_topic = 'a', partitions = 1, value_format = 'JSON');
      CREATE STREAM b AS SELECT n FROM a"`),
  },
  { source: 'sql/Queries', path: '/sql/queries', button: 'Resume', state: queries },
  { source: 'sql/Queries', path: '/sql/queries', button: 'Terminate', state: queries },
  {
    source: 'sql/Views', path: '/sql/views', button: 'Drop ONE', state: output("klamm sql 'SHOW VIEWS'"),
    arrange: output("klamm sql 'CREATE VIEW one AS SELECT 1 AS n'"),
  },
  {
    source: 'sql/Workbench', path: '/sql', button: 'Run', state: output("klamm sql 'SHOW STREAMS'"),
    before: async (page) => {
      await page.getByRole('textbox', { name: 'Statements' }).click();
      await page.keyboard.insertText('DROP STREAM b');
    },
  },
];

/** Returns the passwords with which a user can log in. */
function passwords(user: string): (klamm: Klamm) => string {
  return (klamm) => klamm.shell(`for password in first second; do
    klamm topic list -b localhost:${saslPorts.get(klamm)} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 \\
      -X sasl.username=${user} -X sasl.password=$password > /dev/null && echo $password; done; true`);
}

const ofSecurity: Use[] = [
  {
    source: 'security/Users', path: '/security', button: 'Create user', answer: "--password 'cmd:echo first'",
    fill: { Name: 'bob', Password: 'first', 'Repeat it': 'first' }, state: passwords('bob'),
  },
  {
    source: 'security/Users', path: '/security', button: 'Change password of bob', answer: "--password 'cmd:echo second'",
    fill: { Password: 'second', 'Repeat it': 'second' }, state: passwords('bob'),
  },
  {
    source: 'security/Users', path: '/security', button: 'Delete bob', fill: { 'Type bob to confirm': 'bob' },
    state: passwords('bob'),
  },
  {
    source: 'security/Grant', path: '/security/acls', button: 'Add ACL', state: acls,
    fill: { Principal: 'bob', Name: 'shop*', From: '10.1.2.3', write: true },
  },
  { source: 'security/Acls', path: '/security/acls', button: 'Revoke', state: acls },
  {
    source: 'security/QuotaActions', path: '/security/quotas', button: 'Set quota', state: quotas,
    fill: { User: 'bob', Produce: '1MiB', 'Request time': '20' },
  },
  { source: 'security/QuotaActions', path: '/security/quotas', button: 'Remove', fill: { 'Request time': false }, state: quotas },
];

const balancer = fields('cluster balancer', 'paused');
const isDrained = output('klamm kafka-configs --describe --entity-type brokers --entity-name 3 | grep -c cordoned || true');
const isThrottled = output('klamm kafka-configs --describe --entity-type brokers --entity-name 3 | grep -c throttled || true');

const ofNodes: Use[] = [
  { source: 'nodes/Balancer', path: '/nodes/balancer', button: 'Pause the balancer', state: balancer },
  {
    source: 'topics/Resize', arrange: output('klamm topic create orders -p 1 -r 1'), path: '/topics/orders/partitions',
    button: 'Change replicas', fill: { 'Replicas of each partition': '3' }, state: fields('topic list', 'name', 'replicas'),
  },
  {
    source: 'nodes/Drain', path: '/nodes/3', button: 'Drain node 3',
    fill: { 'Drop replicas that have no other node to go to': true },
    state: output('klamm partition list --on 3 -o name | grep -v ^_ || true'),
  },
  { source: 'nodes/Drain', path: '/nodes/3', button: 'Undrain node 3', state: isDrained },
  {
    source: 'nodes/Moves', path: '/nodes/moves', button: 'Cancel the move of orders/0',
    arrange: (klamm) => {
      klamm.run(['produce', 'orders'], Array.from({ length: 1000 }, () => `${randomBytes(7500).toString('base64')}\n`).join(''));
      klamm.run(['partition', 'move', 'orders:0', '--to', '1,2,3', '--throttle', '1kB']);
    },
    state: (klamm) => fields('partition list orders:0', 'replicas')(klamm).flat(2).sort(),
  },
  { source: 'nodes/Limits', path: '/nodes/moves', button: 'Remove the limit', state: isThrottled },
  {
    source: 'nodes/Moves', path: '/nodes/moves', button: 'Cancel all moves',
    arrange: output('klamm partition move orders:0 --to 1,2,3 --throttle 1kB'),
    state: (klamm) => fields('partition list orders:0', 'replicas')(klamm).flat(2).sort(),
  },
  { source: 'nodes/Balancer', path: '/nodes/balancer', button: 'Resume the balancer', state: balancer },
];

const saslPorts = new Map<Klamm, number>();

async function startNode(klamm: Klamm): Promise<void> {
  await klamm.dev();
}

/** Starts a node with ACLs, whose second listener asks for a password. */
async function startGuardedNode(klamm: Klamm): Promise<void> {
  const port = await freePort(3);
  saslPorts.set(klamm, port + 1);
  writeFileSync(join(klamm.dir, 'node.properties'), `node.id=1
    process.roles=broker,controller
    listeners=PLAINTEXT://localhost:${port},SASL_PLAINTEXT://localhost:${port + 1},CONTROLLER://localhost:${port + 2}
    controller.listener.names=CONTROLLER
    controller.quorum.bootstrap.servers=localhost:${port + 2}
    sasl.enabled.mechanisms=SCRAM-SHA-512
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
    super.users=User:ANONYMOUS
    admin.listener=
    log.dirs=data`);
  await klamm.start(['server', '--config', 'node.properties']);
  await klamm.serve(`localhost:${port}`);
}

async function startCluster(klamm: Klamm): Promise<void> {
  await klamm.serve(klamm.local(await freePort(3)));
}

async function open(page: Page, klamm: Klamm, use: Use): Promise<Locator> {
  if (use.path !== '') await page.goto(klamm.url + use.path);
  await use.before?.(page);
  const name = new RegExp(`^${use.button}(:| the quota| CSAS|$)`);
  await page.getByRole('main').getByRole('button', { name }).first().click();

  const dialog = page.getByRole('dialog');
  for (const [label, value] of Object.entries(use.fill ?? {})) {
    const field = dialog.getByLabel(label, { exact: true });
    if (typeof value === 'string') await field.fill(value);
    else if (typeof value === 'boolean') await field.setChecked(value);
    else await field.selectOption(value.option);
  }
  await use.inside?.(dialog, klamm);
  await expect(dialog.locator('button[type=submit]')).toBeEnabled();
  return dialog;
}

const suites = [
  ['topics', ofTopics, startNode],
  ['groups', ofGroups, startNode],
  ['queues', ofQueues, startNode],
  ['services', ofServices, startNode],
  ['security', ofSecurity, startGuardedNode],
  ['nodes', ofNodes, startCluster],
] as const;

for (const [title, uses, start] of suites) {
  test(`the command of each dialog does what its button does: ${title}`, { tag: '@long' }, async ({ page, idle: pressed }) => {
    const typed = new Klamm();
    try {
      await start(pressed);
      await start(typed);
      for (const use of uses) {
        await test.step(`${use.source}: ${use.button}`, async () => {
          await use.arrange?.(pressed, page);
          const before = use.state(pressed);
          const dialog = await open(page, pressed, use);
          await dialog.locator('button[type=submit]').click();
          await expect(dialog).toBeHidden();
          await expect.poll(() => use.state(pressed)).not.toEqual(before);

          await use.arrange?.(typed, page);
          await expect.poll(() => use.state(typed)).toEqual(before);
          typed.shell(`${await shownCommand(await open(page, typed, use))} ${use.answer ?? ''}`);
          await expect(() => {
            expect(use.state(typed)).toEqual(use.state(pressed));
          }).toPass({ timeout: 45_000 });
        });
      }
    } finally {
      await typed.close();
    }
  });
}

test('every dialog is compared with its command', () => {
  const pages = '../../internal/service/console/web/src/pages';
  const covered = [...suites.flatMap(([, uses]) => uses.map((use) => use.source)), 'topics/Export']; // see records.spec.ts

  for (const file of readdirSync(pages, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.tsx'))) {
    const dialogs = readFileSync(join(pages, file), 'utf8').split('<ActionDialog').length - 1;
    expect(covered.filter((source) => `${source}.tsx` === file).length, file).toBeGreaterThanOrEqual(dialogs);
  }
});
