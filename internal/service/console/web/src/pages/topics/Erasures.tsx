import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, time } from '../../lib/format';
import { Command } from '../../ui/Command';
import { Section } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { Erase } from './Erase';

/** Something that has erased records, or may have them. */
interface Copy {
  kind: string;
  name: string;
  detail: string;
  until: string | null;
}

interface Erasure {
  request: string;
  records: number;
  requested_by: string;
  requested_at: string;
  done: boolean;
  copies: Copy[];
}

const columns: Column<Erasure>[] = [
  { title: 'Request', kind: 'code', cell: (e) => <Text value={e.request} /> },
  { title: 'State', cell: (e) => (e.done ? <Status tone="good">Off all disks</Status> : <Status tone="muted">Under way</Status>) },
  { title: 'Records', kind: 'number', cell: (e) => count(e.records) },
  { title: 'Requested', kind: 'code', cell: (e) => time(e.requested_at) },
  { title: 'By', cell: (e) => <Text value={e.requested_by} /> },
];

const copyColumns: Column<Copy & { request: string }>[] = [
  { title: 'Request', kind: 'code', cell: (c) => <Text value={c.request} /> },
  { title: 'Kind', cell: (c) => c.kind.replace('_', ' ') },
  { title: 'Name', cell: (c) => <Text value={c.name} /> },
  { title: 'Until', kind: 'code', cell: (c) => time(c.until) },
  { title: 'Detail', cell: (c) => <Text value={c.detail} /> },
];

const maxRows = 200;

function List({ topic, erasures }: { topic: string; erasures: Erasure[] }): ReactNode {
  const newest = erasures.toReversed().slice(0, maxRows);
  const copies = newest.flatMap(({ request, copies: all }) => all.map((copy) => ({ ...copy, request })));
  return (
    <>
      <Table label="Erasures" columns={columns} rows={newest} rowKey={(e) => e.request + e.requested_at} />
      <Notes notes={erasures.length > maxRows ? [`These are the newest ${maxRows} of ${count(erasures.length)}.`] : []} />
      {copies.length > 0 && (
        <Section title="What may still have the records">
          <Table label="Copies" columns={copyColumns} rows={copies} rowKey={(c) => `${c.request} ${c.kind} ${c.name}`} />
        </Section>
      )}
      <Command line={klamm('topic erasures', [topic])} />
    </>
  );
}

/** The erasures of a topic in the last 30 days, and what still has a copy of their records. */
export function Erasures({ topic }: { topic: string }): ReactNode {
  const query = useGet<{ erasures: Erasure[]; notes: string[] | null }>('/topic/erasures', { name: topic }, { every: 5000 });
  return (
    <Loaded query={query}>
      {({ erasures, notes }) => (
        <>
          <div className="row"><span className="grow" /><Erase topic={topic} /></div>
          <Notes notes={notes} />
          {erasures.length === 0
            ? <Empty title="Nothing was erased in the last 30 days" text="An erasure removes single records from all disks and the tier."
              command={klamm('topic erase', [topic], { key: 'KEY' })} />
            : <List topic={topic} erasures={erasures} />}
        </>
      )}
    </Loaded>
  );
}
