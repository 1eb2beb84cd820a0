import type { ReactNode } from 'react';
import { apiURL, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { readEvents } from '../../lib/events';
import { count, plural, time } from '../../lib/format';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Page } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';

interface DeadJob {
  id: string;
  died_at: number;
  attempts: number;
  reason: string;
  value: string;
}

/** One dead job of a queue, or without an id all of them. */
interface Choice {
  name: string;
  id?: string;
  onClose: () => void;
}

/** Retries or discards dead jobs, and returns their number. */
async function settle(path: string, name: string, id: string | undefined): Promise<number> {
  const selection = id === undefined ? { all: true } : { ids: [id] };
  let found = 0;
  await readEvents(apiURL(path), { name, ...selection }, new AbortController().signal, (_, data) => {
    found = (data as { found: number }).found;
  });
  return found;
}

/** Moves dead jobs back into their queue. */
export function RetryDialog({ name, id, onClose }: Choice): ReactNode {
  const ids = id === undefined ? [] : [id];
  const run = async (): Promise<string> =>
    `Moved ${plural(await settle('/queue/retry', name, id), 'dead job')} back to ${name}.`;

  return (
    <ActionDialog title={`Retry ${id === undefined ? 'the dead jobs' : `job ${id}`} of ${name}`} submit="Retry" run={run}
      onClose={onClose} command={klamm('queue retry', [name, ...ids])}>
      <p>A job that is retried goes to the end of the queue, and has all its attempts again.</p>
    </ActionDialog>
  );
}

function DiscardDialog({ name, id, onClose }: Choice): ReactNode {
  const ids = id === undefined ? [] : [id];
  const run = async (): Promise<string> => `Discarded ${plural(await settle('/queue/discard', name, id), 'dead job')}.`;

  return (
    <ActionDialog title={`Discard ${id === undefined ? 'the dead jobs' : `job ${id}`} of ${name}`} submit="Discard" run={run}
      onClose={onClose} command={klamm('queue discard', [name, ...ids], { all: id === undefined })}
      confirm={id === undefined ? name : undefined}
      loss={id === undefined ? 'All dead jobs are deleted for good.' : 'The job is deleted for good.'} />
  );
}

function Buttons({ name, id }: Omit<Choice, 'onClose'>): ReactNode {
  const one = id !== undefined;
  return (
    <>
      <ActionButton action="/queue/retry" on={name} label={one ? 'Retry' : 'Retry all'}
        name={one ? `Retry job ${id}` : undefined} kind={one ? 'small' : 'primary'}>
        {(close) => <RetryDialog name={name} id={id} onClose={close} />}
      </ActionButton>
      <ActionButton action="/queue/discard" on={name} label={one ? 'Discard' : 'Discard all'}
        name={one ? `Discard job ${id}` : undefined} kind={one ? 'small' : 'danger'}>
        {(close) => <DiscardDialog name={name} id={id} onClose={close} />}
      </ActionButton>
    </>
  );
}

function columnsOf(name: string): Column<DeadJob>[] {
  return [
    { title: 'Id', kind: 'code', cell: (job) => <Text value={job.id} /> },
    { title: 'Died', cell: (job) => time(job.died_at) },
    { title: 'Attempts', kind: 'number', cell: (job) => count(job.attempts) },
    { title: 'Reason', kind: 'text', cell: (job) => <Text value={job.reason} /> },
    { title: 'Job', kind: 'text', cell: (job) => <Text value={job.value} />, hint: 'The beginning of its value' },
    { title: 'Actions', kind: 'actions', cell: (job) => <Buttons name={name} id={job.id} /> },
  ];
}

/** The dead jobs of a queue. */
export function DeadJobs({ name }: { name: string }): ReactNode {
  const { offset, limit } = useListParams();
  const jobs = useGet<{ items: DeadJob[]; more: boolean }>('/queue/dead', { name }, { every: 10_000 });
  const total = jobs.data?.items.length ?? 0;

  return (
    <Page title={name} facts={jobs.data && (jobs.data.more ? 'over ' : '') + plural(total, 'dead job')}
      actions={total > 0 && <Buttons name={name} />}>
      <Loaded query={jobs}>
        {({ items, more }) => (total === 0 ? <Empty title="No dead jobs" /> : (
          <>
            {more && <Status tone="warning">There are more, which klamm queue dead -n 0 lists.</Status>}
            <Table label="Dead jobs" columns={columnsOf(name)} rows={items.slice(offset, offset + limit)}
              rowKey={(job) => `${job.id} ${job.died_at}`} />
            <Pager total={total} />
          </>
        ))}
      </Loaded>
    </Page>
  );
}
