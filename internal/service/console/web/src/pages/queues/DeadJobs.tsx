import { useState, type ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { useSettled } from '../../lib/debounce';
import { count, timeToSecond } from '../../lib/format';
import { Checkbox } from '../../ui/Field';
import { Section } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Text } from '../../ui/Text';
import type { Excerpt } from '../topics/topic';
import { DeadJobDialog, attemptsOf, type DeadJob } from './DeadJob';
import { Settle } from './Settle';
import './queues.css';

type Listed = List<DeadJob> & { version: string };

function Shortened({ part, tail }: { part: Excerpt | null; tail?: string }): ReactNode {
  return (
    <span className="mono">
      {part?.hex && <><span className="tag">hex</span> </>}
      <Text value={part?.text} />
      {part?.cut && <span className="muted"> … </span>}
      {tail && <Text value={tail} />}
    </span>
  );
}

/** The jobs that match the filter. A ticked job counts only while it is among them. */
function JobTable({ queue, jobs: { items, version } }: { queue: string; jobs: Listed }): ReactNode {
  const { offset, limit } = useListParams();
  const [ticked, setTicked] = useState(new Set<string>());
  const [opened, setOpened] = useState<DeadJob>();

  const listed = items.map((job) => job.place);
  const places = listed.filter((place) => ticked.has(place));
  const toggle = (place: string): void => {
    const next = new Set(ticked);
    if (!next.delete(place)) next.add(place);
    setTicked(next);
  };

  const columns: Column<DeadJob>[] = [
    {
      title: 'Place',
      kind: 'code',
      hint: 'The partition and the offset at which it died',
      cell: ({ place }) => <Checkbox label={place} checked={ticked.has(place)} onChange={() => toggle(place)} />,
    },
    { title: 'Key', kind: 'text', cell: (job) => <Shortened part={job.key} /> },
    { title: 'Job', kind: 'text', cell: (job) => <Shortened part={job.value} tail={job.tail} /> },
    { title: 'Reason', kind: 'text', cell: (job) => <Text value={job.reason} /> },
    { title: 'Died', cell: (job) => timeToSecond(job.died_at) },
    { title: 'Attempts', kind: 'number', cell: attemptsOf },
    {
      title: 'Actions',
      kind: 'actions',
      cell: (job) => (
        <>
          <button type="button" className="small" aria-label={`Show job ${job.place}`} onClick={() => setOpened(job)}>Show</button>
          {(['Retry', 'Discard'] as const).map((verb) => (
            <Settle key={verb} queue={queue} verb={verb} chosen={{ places: [job.place], version }}
              label={verb} name={`${verb} job ${job.place}`} kind="small" />
          ))}
        </>
      ),
    },
  ];

  return (
    <>
      <div className="row selection">
        <Checkbox label={`Select all ${count(listed.length)} listed`} checked={places.length === listed.length}
          onChange={(checked) => setTicked(new Set(checked ? listed : []))} />
        {places.length > 0 && (['Retry', 'Discard'] as const).map((verb) => (
          <Settle key={verb} queue={queue} verb={verb} chosen={{ places, version }}
            label={`${verb} ${count(places.length)} selected`} />
        ))}
      </div>
      <div className="dead-jobs">
        <Table label="Dead jobs" columns={columns} rows={items.slice(offset, offset + limit)}
          rowKey={(job) => `${job.place} ${job.died_at}`} />
      </div>
      <Pager total={items.length} />
      {opened && <DeadJobDialog queue={queue} job={opened} onClose={() => setOpened(undefined)} />}
    </>
  );
}

/** The dead jobs of a queue. */
export function DeadJobs({ name }: { name: string }): ReactNode {
  const filter = useSettled(useListParams().filter); // each search reads all of them
  const jobs = useGet<Listed>('/queue/dead', { name, filter }, { keep: true, every: 10_000 });

  // Beside a filter, "all" would seem to mean the jobs that match.
  const onAll = filter === '' && Boolean(jobs.data?.total) && (
    <>
      <Settle queue={name} verb="Retry" label="Retry all" kind="primary" />
      <Settle queue={name} verb="Discard" label="Discard all" kind="danger" />
    </>
  );

  return (
    <Section title="Dead jobs" actions={onAll}>
      <Loaded query={jobs}>
        {(listed) => (
          <>
            {(listed.total > 0 || filter !== '' || jobs.isPlaceholderData) && <div className="row"><Filter label="Filter dead jobs" /></div>}
            <Notes notes={listed.notes} />
            {listed.total > 0 && <JobTable key={listed.version} queue={name} jobs={listed} />}
            {listed.total === 0 && <Empty title={filter === '' ? 'No dead jobs' : 'No dead job matches the filter'} />}
          </>
        )}
      </Loaded>
    </Section>
  );
}
