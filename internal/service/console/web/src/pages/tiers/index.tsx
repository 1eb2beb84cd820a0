import type { ReactNode } from 'react';
import { useGet, type Int64, type List } from '../../lib/api';
import { bytes, duration, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { sentence } from '../../lib/text';
import { Page, Section } from '../../ui/Page';
import { Empty, Loaded, Notes, Remedy } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Facts, Status, Text } from '../../ui/Text';

interface Usage {
  local_bytes: Int64;
  remote_bytes: Int64;
  pending_bytes: Int64;
  upload_lag_seconds: number;
  upload_failure: object | null;
  read_failure: object | null;
}

interface Topic extends Usage {
  name: string;
  problems: string[] | null;
}

interface Broker {
  broker: number;
  store: string;
  disks: { room_bytes: Int64; full_in_ms: Int64 }[] | null;
}

interface Tiers extends List<Topic> {
  check: { status: string; detail: string; try: string };
  usage: Usage;
  brokers: Broker[];
}

function TopicState({ topic }: { topic: Topic }): ReactNode {
  if (!topic.problems?.length) return <Status tone="good">Working</Status>;

  const tone = topic.upload_failure || topic.read_failure ? 'error' : 'warning';
  return <Status tone={tone}>{topic.problems.map(sentence).join(' ')}</Status>;
}

function sizeColumn(title: string, field: 'local_bytes' | 'remote_bytes' | 'pending_bytes'): Column<Topic> {
  return { title, kind: 'number', cell: (topic) => <Amount text={bytes(topic[field])} /> };
}

const topicColumns: Column<Topic>[] = [
  { title: 'Topic', cell: ({ name }) => <Link to={href(['topics', name])}><Text value={name} /></Link> },
  { title: 'State', kind: 'text', cell: (topic) => <TopicState topic={topic} /> },
  sizeColumn('On the leaders', 'local_bytes'),
  sizeColumn('In the store', 'remote_bytes'),
  sizeColumn('To upload', 'pending_bytes'),
  {
    title: 'Upload lag', kind: 'number', hint: 'How long the oldest record that is not uploaded has waited',
    cell: (topic) => <Amount text={duration(topic.upload_lag_seconds)} />,
  },
];

function fullIn({ disks }: Broker): string {
  const times = disks?.map((disk) => Number(disk.full_in_ms)).filter((ms) => ms >= 0) ?? [];
  return times.length > 0 ? duration(Math.min(...times) / 1000) : unknown;
}

const brokerColumns: Column<Broker>[] = [
  { title: 'Node', cell: ({ broker }) => <Link to={href(['nodes', broker])}>Node {broker}</Link> },
  { title: 'Store', kind: 'code', cell: ({ store }) => <Text value={store || unknown} /> },
  {
    title: 'Disk full in', kind: 'number', hint: 'At the rate of the last minutes, if the room shrinks',
    cell: (broker) => <Amount text={fullIn(broker)} />,
  },
];

function Details({ tiers: { check, usage, items, total, notes, brokers } }: { tiers: Tiers }): ReactNode {
  const tone = check.status === 'bad' ? 'error' : 'warning';
  return (
    <>
      {check.status !== 'ok' && (
        <section className={`notice ${tone}`} aria-label="Problem">
          <Status tone={tone}><span className="lines">{sentence(check.detail)}</span></Status>
          <Remedy text={check.try} />
        </section>
      )}
      <Notes notes={notes} />
      <Facts items={[
        ['On the leaders', bytes(usage.local_bytes)],
        ['In the store', bytes(usage.remote_bytes)],
        ['To upload', bytes(usage.pending_bytes)],
        ['Upload lag', duration(usage.upload_lag_seconds)],
      ]} />
      <div className="row"><Filter label="Filter topics" /></div>
      {total === 0
        ? <Empty title="No tiered topic is listed"
          command="klamm topic alter orders --set remote.storage.enable=true" />
        : <Table label="Tiered topics" columns={topicColumns} rows={items} rowKey={({ name }) => name} />}
      <Pager total={total} />
      <Section title="Nodes">
        <Table label="Stores" columns={brokerColumns} rows={brokers} rowKey={({ broker }) => broker} />
      </Section>
    </>
  );
}

/** Tiered storage: what is on the disks and in the store, and whether uploads keep up. */
export default function TieredStorage(): ReactNode {
  const tiers = useGet<Tiers>('/tiers', useListParams(), { every: 3000, keep: true });
  return (
    <Page title="Tiers" facts={tiers.data && plural(tiers.data.total, 'tiered topic')}>
      <Loaded query={tiers}>{(data) => <Details tiers={data} />}</Loaded>
    </Page>
  );
}
