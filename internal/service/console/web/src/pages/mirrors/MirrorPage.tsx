import type { ReactNode } from 'react';
import { useGet, type Int64 } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, duration, listed, offset, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { oneLine, sentence } from '../../lib/text';
import { Command } from '../../ui/Command';
import { Page, Section } from '../../ui/Page';
import { Empty, Loaded, Notes, Remedy } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Status, Text, type Tone } from '../../ui/Text';
import { isDoubtful, progressColumns, type Progress, type Verdict } from './mirror';

interface Partition extends Progress {
  partition: number;
  end: Int64;
  copied: Int64;
}

interface Transaction {
  partition: number;
  producer_id: Int64;
  first_offset: Int64;
}

interface Topic extends Progress {
  name: string;
  /** Null unless the request names the topic. */
  partitions: Partition[] | null;
  aborted: Transaction[];
}

interface Group {
  name: string;
  type: string;
  state: string;
  reason: string;
  reversed: boolean;
  topics: string[] | null;
  offsets_age_seconds: number;
}

interface Note {
  kind: string;
  name: string;
  what: string;
  try: string;
  problem: boolean;
}

interface Mirror extends Progress {
  name: string;
  source: string;
  topics: Topic[];
  total: number;
  groups: Group[];
  notes: Note[];
  failover: Verdict | null;
}

const canMove: Record<string, [Tone, string]> = {
  ready: ['good', 'Yes'],
  running: ['muted', 'Once its members have stopped'],
  waiting: ['warning', 'Not yet'],
  moved: ['good', 'It has moved'],
  split: ['error', 'It runs in both clusters'],
};

const groupColumns: Column<Group>[] = [
  { title: 'Group', cell: (group) => <Text value={group.name} /> },
  {
    title: 'Can move',
    cell: ({ state, reversed }) => {
      const [tone, text] = canMove[state] ?? ['muted', state];
      return <Status tone={tone}>{reversed ? `${text} (reversed)` : text}</Status>;
    },
  },
  { title: 'Topics', kind: 'text', cell: (group) => listed(group.topics ?? []) },
  {
    title: 'Age', kind: 'number', hint: 'How old its copied offsets are',
    cell: ({ offsets_age_seconds: age }) => <Amount text={age === 0 ? unknown : duration(age)} />,
  },
  { title: 'Reason', kind: 'text', cell: (group) => group.reason && sentence(group.reason) },
];

const partitionColumns: Column<Partition>[] = [
  { title: 'Partition', kind: 'number', cell: (p) => p.partition },
  { title: 'End', kind: 'number', hint: 'Where the original ends', cell: (p) => offset(p.end) },
  { title: 'Copied', kind: 'number', cell: (p) => offset(p.copied) },
  ...progressColumns<Partition>(),
];

const transactionColumns: Column<Transaction>[] = [
  { title: 'Partition', kind: 'number', cell: (t) => t.partition },
  { title: 'Producer id in the source', kind: 'number', cell: (t) => t.producer_id },
  { title: 'First offset', kind: 'number', cell: (t) => offset(t.first_offset) },
];

const noteColumns: Column<Note>[] = [
  { title: 'About', cell: (note) => <Text value={`${note.kind} ${note.name}`} /> },
  {
    title: 'Note', kind: 'text',
    cell: (note) => <Status tone={note.problem ? 'error' : 'muted'}>{sentence(note.what)}</Status>,
  },
  { title: 'Remedy', kind: 'text', cell: (note) => <Remedy text={note.try} /> },
];

function NoteSection({ title, notes }: { title: string; notes: Note[] }): ReactNode {
  if (notes.length === 0) return null;
  return (
    <Section title={title}>
      <Table label={title} columns={noteColumns} rows={notes} rowKey={(note) => `${note.kind} ${note.name} ${note.what}`} />
    </Section>
  );
}

/** Gives the parts of a mirror the age of the report that they come from. */
function asOf<T extends Progress>({ silent_seconds }: Mirror, rows: T[]): T[] {
  return rows.map((row) => Object.assign({}, row, { silent_seconds }));
}

function Topics({ mirror }: { mirror: Mirror }): ReactNode {
  const columns: Column<Topic>[] = [
    { title: 'Topic', cell: (topic) => <Link to={href(['mirrors', mirror.name, topic.name])}><Text value={topic.name} /></Link> },
    ...progressColumns<Topic>(),
  ];
  return (
    <Section title="Topics" actions={<Filter label="Filter topics" />}>
      {mirror.total === 0 ? <Empty title="No topics" /> : (
        <Table label="Topics" columns={columns} rows={asOf(mirror, mirror.topics)} rowKey={(topic) => topic.name} />
      )}
      <Pager total={mirror.total} />
    </Section>
  );
}

function Partitions({ mirror, topic }: { mirror: Mirror; topic: Topic }): ReactNode {
  return (
    <>
      <Section title="Partitions">
        <Table label="Partitions" columns={partitionColumns} rows={asOf(mirror, topic.partitions ?? [])} rowKey={(p) => p.partition} />
      </Section>
      {topic.aborted.length > 0 && (
        <Section title="Transactions that the failover has aborted">
          <Table label="Aborted transactions" columns={transactionColumns} rows={topic.aborted}
            rowKey={(t) => `${t.partition} ${t.producer_id}`} />
        </Section>
      )}
    </>
  );
}

function factsOf(mirror: Mirror, shown: Progress | undefined): string {
  const source = `from ${oneLine(mirror.source)}`;
  return !shown || isDoubtful(mirror) ? source : `${shown.state} · ${source} · lag ${count(shown.lag)}`;
}

/** A mirror with its topics, or one of its topics with its partitions. */
export function MirrorPage({ name, topic }: { name: string; topic: string | undefined }): ReactNode {
  const query = useGet<Mirror>('/mirror', { ...useListParams(), name, topic }, { every: 3000, keep: true });
  const facts = query.data && factsOf(query.data, topic === undefined ? query.data : query.data.topics[0]);
  const back = topic !== undefined && <Link to={href(['mirrors', name])}>All topics of the mirror</Link>;

  return (
    <Page title={topic === undefined ? name : `${topic} in ${name}`} facts={facts} actions={back}>
      <Loaded query={query}>
        {(mirror) => (
          <>
            {isDoubtful(mirror) && <Notes notes={[`this page is as of ${duration(mirror.silent_seconds)} ago`]} />}
            <NoteSection title="Problems" notes={mirror.notes.filter((note) => note.problem)} />
            {mirror.failover && (
              <Section title="Failover">
                <p><Status tone={mirror.failover.at_risk ? 'warning' : 'muted'}>{sentence(mirror.failover.summary)}</Status></p>
              </Section>
            )}
            {topic === undefined && <Topics mirror={mirror} />}
            {topic !== undefined && mirror.topics[0] && <Partitions mirror={mirror} topic={mirror.topics[0]} />}
            {mirror.groups.length > 0 && (
              <Section title="Groups">
                <Table label="Groups" columns={groupColumns} rows={mirror.groups} rowKey={(g) => `${g.type} ${g.name}`} />
              </Section>
            )}
            <NoteSection title="Notes" notes={mirror.notes.filter((note) => !note.problem)} />
            <Command line={klamm('mirror describe', topic === undefined ? [name] : [name, topic])} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
