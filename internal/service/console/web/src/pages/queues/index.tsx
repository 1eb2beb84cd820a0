import { useState, type ReactNode } from 'react';
import { post, useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { visible } from '../../lib/text';
import type { PageProps } from '../../shell/sections';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field } from '../../ui/Field';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { DeadJobs } from './DeadJobs';
import { Schedules } from './Schedules';
import { Settle } from './Settle';

interface Queue {
  queue: string;
  waiting: number | null;
  delayed: number | null;
  running: number | null;
  dead: number | null;
  estimated: boolean;
  workers: number;
  delay_topic: string;
  paused: boolean;
  ttl_ms: number;
  dedup_ms: number;
  problems: string[];
}

/** Shows a number, as a link to the page with its details unless it is zero. */
function amount(value: number | null, page: string[], estimated = false): ReactNode {
  if (value === null) return unknown;
  return value === 0 ? '0' : <Link to={href(page)}>{estimated && '~'}{count(value)}</Link>;
}

function CreateDialog({ onClose }: { onClose: () => void }): ReactNode {
  const [name, setName] = useState('');
  const run = async (): Promise<string> => {
    await post('/queue/create', { name: name.trim() });
    return `Created ${name.trim()}.`;
  };

  return (
    <ActionDialog title="Create a queue" submit="Create" run={run} onClose={onClose}
      command={klamm('queue create', [name.trim() || 'NAME'])}>
      <Field label="Name" required value={name} onChange={setName} />
    </ActionDialog>
  );
}

function PauseDialog({ queue, onClose }: { queue: Queue; onClose: () => void }): ReactNode {
  const name = queue.queue;
  const [paused] = useState(queue.paused); // the button must not change its meaning while the dialog is open
  const verb = paused ? 'Resume' : 'Pause';
  const run = async (): Promise<string> => {
    await post(paused ? '/queue/resume' : '/queue/pause', { name });
    return `${verb}d ${name}.`;
  };

  return (
    <ActionDialog title={`${verb} ${name}`} submit={verb} run={run} onClose={onClose}
      command={klamm(`queue ${verb.toLowerCase()}`, [name])}>
      <p>{paused ? 'Workers get its jobs again.' : 'Running jobs finish. All others wait.'}</p>
    </ActionDialog>
  );
}

/** Says what needs attention. An empty queue needs no worker, because some start only on demand. */
function State({ queue }: { queue: Queue }): ReactNode {
  const lacksWorker = !queue.paused && queue.workers === 0;
  return (
    <span className="row">
      {queue.paused && <Status tone="muted">Paused</Status>}
      {lacksWorker && <Status tone={queue.waiting ? 'warning' : 'muted'}>No worker</Status>}
      {Boolean(queue.dead) && <Link to={href(['queues', queue.queue])}><Status tone="warning">Dead jobs</Status></Link>}
    </span>
  );
}

function Actions({ queue }: { queue: Queue }): ReactNode {
  const name = queue.queue;
  const pause = (close: () => void): ReactNode => <PauseDialog queue={queue} onClose={close} />;
  return (
    <>
      {Boolean(queue.dead) && (
        <Settle queue={name} verb="Retry" label="Retry all dead" name={`Retry all dead jobs of ${name}`} kind="small" />
      )}
      {queue.paused ? (
        <ActionButton action="/queue/resume" on={name} label="Resume" name={`Resume ${name}`} kind="small">
          {pause}
        </ActionButton>
      ) : (
        <ActionButton action="/queue/pause" on={name} label="Pause" name={`Pause ${name}`} kind="small">
          {pause}
        </ActionButton>
      )}
    </>
  );
}

const columns: Column<Queue>[] = [
  { title: 'Queue', cell: (q) => <Link to={href(['queues', q.queue])}><Text value={q.queue} /></Link> },
  { title: 'Waiting', kind: 'number', cell: (q) => amount(q.waiting, ['topics', q.queue], q.estimated) },
  { title: 'Delayed', kind: 'number', cell: (q) => amount(q.delayed, ['topics', q.delay_topic], q.estimated) },
  { title: 'Running', kind: 'number', cell: (q) => amount(q.running, ['groups', q.queue]) },
  { title: 'Dead', kind: 'number', cell: (q) => amount(q.dead, ['queues', q.queue]) },
  { title: 'Workers', kind: 'number', cell: (q) => amount(q.waiting === null && q.workers === 0 ? null : q.workers, ['groups', q.queue]) },
  { title: 'State', cell: (q) => (q.waiting === null ? unknown : <State queue={q} />) },
  { title: 'Actions', kind: 'actions', cell: (q) => <Actions queue={q} /> },
];

function QueueList(): ReactNode {
  const params = useListParams();
  const queues = useGet<List<Queue>>('/queues', params, { keep: true, every: 5000 });
  const create = (
    <ActionButton action="/queue/create" label="Create queue" kind="primary">
      {(close) => <CreateDialog onClose={close} />}
    </ActionButton>
  );

  return (
    <Page title="Queues" facts={queues.data && plural(queues.data.total, 'queue')} actions={queues.data && create}>
      <Loaded query={queues}>
        {({ items, total }) => (
          <>
            <div className="row"><Filter label="Filter queues" /></div>
            {items.flatMap((q) => q.problems.map((problem) => `${q.queue}: ${problem}`)).map((text) => (
              <Status key={text} tone="warning">{visible(text)}</Status>
            ))}
            {total > 0 && <Table label="Queues" columns={columns} rows={items} rowKey={(q) => q.queue} />}
            {total === 0 && params.filter !== '' && <Empty title="No queue matches the filter" />}
            {total === 0 && params.filter === '' && (
              <Empty title="No queues yet" text="A queue gives each job to one worker, and keeps it until it is done."
                command={klamm('queue create', ['emails'])} />
            )}
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** Returns a setting in the largest unit that needs no rounding, so that it means the same when it is copied into a field. */
function length(millis: number): string {
  const units: [number, string][] = [[86_400_000, 'd'], [3_600_000, 'h'], [60_000, 'min'], [1000, 's']];
  const [size, unit] = units.find(([one]) => millis % one === 0) ?? [1, 'ms'];
  return millis > 0 ? `${millis / size} ${unit}` : 'off';
}

function factsOf(queue: Queue): string {
  return [
    `${count(queue.waiting)} waiting`,
    `${count(queue.delayed)} delayed`,
    `${count(queue.running)} running`,
    `${count(queue.dead)} dead`,
    `time to live ${length(queue.ttl_ms)}`,
    `deduplication ${length(queue.dedup_ms)}`,
  ].join(' · ');
}

function QueuePage({ name }: { name: string }): ReactNode {
  const queue = useGet<Queue>('/queue', { name }, { every: 5000 });
  return (
    <Page title={name} facts={queue.data && factsOf(queue.data)} actions={<Link to={href(['topics', name])}>Its topic</Link>}>
      <Notes notes={queue.data?.problems} />
      <Schedules name={name} />
      <DeadJobs name={name} />
    </Page>
  );
}

/** The job queues with the numbers of their jobs, or the schedules and the dead jobs of one. */
export default function Queues({ path: [name] }: PageProps): ReactNode {
  return name === undefined ? <QueueList /> : <QueuePage key={name} name={name} />;
}
