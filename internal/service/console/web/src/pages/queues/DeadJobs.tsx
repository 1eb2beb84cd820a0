import type { ReactNode } from 'react';
import { apiURL, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { readEvents } from '../../lib/events';
import { count, plural, time } from '../../lib/format';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Section } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';

interface DeadJob {
  id: string;
  place: string;
  died_at: number;
  attempts: number;
  reason: string;
  value: string;
}

/** One dead job of a queue, or without a place all of them. */
interface Choice {
  name: string;
  place?: string;
  onClose: () => void;
}

/** Retries or discards dead jobs, and returns their number. */
async function settle(path: string, name: string, place: string | undefined): Promise<number> {
  const selection = place === undefined ? { all: true } : { ids: [place] };
  let found = 0;
  await readEvents(apiURL(path), { name, ...selection }, new AbortController().signal, (_, data) => {
    found = (data as { found: number }).found;
  });
  return found;
}

/** Moves dead jobs back into their queue. */
export function RetryDialog({ name, place, onClose }: Choice): ReactNode {
  const places = place === undefined ? [] : [place];
  const run = async (): Promise<string> =>
    `Moved ${plural(await settle('/queue/retry', name, place), 'dead job')} back to ${name}.`;

  return (
    <ActionDialog title={`Retry ${place === undefined ? 'the dead jobs' : `job ${place}`} of ${name}`} submit="Retry" run={run}
      onClose={onClose} command={klamm('queue retry', [name, ...places])}>
      <p>A job that is retried goes to the end of the queue, and has all its attempts again.</p>
    </ActionDialog>
  );
}

function DiscardDialog({ name, place, onClose }: Choice): ReactNode {
  const places = place === undefined ? [] : [place];
  const run = async (): Promise<string> => `Discarded ${plural(await settle('/queue/discard', name, place), 'dead job')}.`;

  return (
    <ActionDialog title={`Discard ${place === undefined ? 'the dead jobs' : `job ${place}`} of ${name}`} submit="Discard" run={run}
      onClose={onClose} command={klamm('queue discard', [name, ...places], { all: place === undefined })}
      confirm={place === undefined ? name : undefined}
      loss={place === undefined ? 'All dead jobs are deleted for good.' : 'The job is deleted for good.'} />
  );
}

function Buttons({ name, place }: Omit<Choice, 'onClose'>): ReactNode {
  const one = place !== undefined;
  return (
    <>
      <ActionButton action="/queue/retry" on={name} label={one ? 'Retry' : 'Retry all'}
        name={one ? `Retry job ${place}` : undefined} kind={one ? 'small' : 'primary'}>
        {(close) => <RetryDialog name={name} place={place} onClose={close} />}
      </ActionButton>
      <ActionButton action="/queue/discard" on={name} label={one ? 'Discard' : 'Discard all'}
        name={one ? `Discard job ${place}` : undefined} kind={one ? 'small' : 'danger'}>
        {(close) => <DiscardDialog name={name} place={place} onClose={close} />}
      </ActionButton>
    </>
  );
}

function columnsOf(name: string): Column<DeadJob>[] {
  return [
    { title: 'Place', kind: 'code', cell: (job) => job.place, hint: 'The partition and the offset at which it died' },
    { title: 'Id', kind: 'code', cell: (job) => <Text value={job.id} /> },
    { title: 'Died', cell: (job) => time(job.died_at) },
    { title: 'Attempts', kind: 'number', cell: (job) => count(job.attempts) },
    { title: 'Reason', kind: 'text', cell: (job) => <Text value={job.reason} /> },
    { title: 'Job', kind: 'text', cell: (job) => <Text value={job.value} />, hint: 'The beginning of its value' },
    { title: 'Actions', kind: 'actions', cell: (job) => <Buttons name={name} place={job.place} /> },
  ];
}

/** The dead jobs of a queue. */
export function DeadJobs({ name }: { name: string }): ReactNode {
  const { offset, limit } = useListParams();
  const jobs = useGet<{ items: DeadJob[]; more: boolean }>('/queue/dead', { name }, { every: 10_000 });
  const total = jobs.data?.items.length ?? 0;

  return (
    <Section title="Dead jobs" actions={total > 0 && <Buttons name={name} />}>
      <Loaded query={jobs}>
        {({ items, more }) => (total === 0 ? <Empty title="No dead jobs" /> : (
          <>
            {more && <Status tone="warning">There are more, which klamm queue dead -n 0 lists.</Status>}
            <Table label="Dead jobs" columns={columnsOf(name)} rows={items.slice(offset, offset + limit)}
              rowKey={(job) => `${job.place} ${job.died_at}`} />
            <Pager total={total} />
          </>
        ))}
      </Loaded>
    </Section>
  );
}
