import { useState, type ReactNode } from 'react';
import { apiURL, post, useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { readEvents } from '../../lib/events';
import { visible } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field } from '../../ui/Field';
import { Page } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';

interface Queue {
  queue: string;
  waiting: number | null;
  delayed: number | null;
  running: number | null;
  dead: number | null;
  estimated: boolean;
  workers: number;
  delay_topic: string;
  dead_letter_topic: string;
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

function RetryDialog({ queue, onClose }: { queue: Queue; onClose: () => void }): ReactNode {
  const name = queue.queue;
  const run = async (): Promise<string> => {
    let moved = 0;
    await readEvents(apiURL('/queue/retry'), { name }, new AbortController().signal, (_, data) => {
      moved = (data as { written: number }).written;
    });
    return `Moved ${plural(moved, 'dead job')} back to ${name}.`;
  };

  return (
    <ActionDialog title={`Retry the dead jobs of ${name}`} submit="Retry" run={run} onClose={onClose}
      command={klamm('queue retry', [name])}>
      <p>This moves {plural(queue.dead ?? 0, 'dead job')} to the end of the queue. Each has all its attempts again.</p>
    </ActionDialog>
  );
}

const columns: Column<Queue>[] = [
  { title: 'Queue', cell: (q) => <Link to={href(['topics', q.queue])}><Text value={q.queue} /></Link> },
  { title: 'Waiting', kind: 'number', cell: (q) => amount(q.waiting, ['topics', q.queue], q.estimated) },
  { title: 'Delayed', kind: 'number', cell: (q) => amount(q.delayed, ['topics', q.delay_topic], q.estimated) },
  { title: 'Running', kind: 'number', cell: (q) => amount(q.running, ['groups', q.queue]) },
  { title: 'Dead', kind: 'number', cell: (q) => amount(q.dead, ['topics', q.dead_letter_topic]) },
  { title: 'Workers', kind: 'number', cell: (q) => amount(q.workers, ['groups', q.queue]) },
  {
    title: 'Actions', kind: 'actions',
    cell: (q) => Boolean(q.dead) && (
      <ActionButton action="/queue/retry" on={q.queue}
        label="Retry" name={`Retry the dead jobs of ${q.queue}`} kind="small">
        {(close) => <RetryDialog queue={q} onClose={close} />}
      </ActionButton>
    ),
  },
];

/** The job queues, with the numbers of their jobs. */
export default function Queues(): ReactNode {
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
