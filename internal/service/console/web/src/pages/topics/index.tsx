import { lazy, type ReactNode } from 'react';
import { useGet, type Int64, type List } from '../../lib/api';
import { bytes, count, duration, plural, unknown } from '../../lib/format';
import { Link, href, setParams, useParam } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { Checkbox } from '../../ui/Field';
import { Page } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';
import { CreateTopic, NoTopics } from './CreateTopic';

const TopicPage = lazy(() => import('./TopicPage'));

interface TopicSummary {
  name: string;
  partitions: number;
  replicas: number;
  records: Int64 | null;
  bytes: Int64 | null;
  retention_ms: Int64 | null;
  cleanup_policy: string | null;
}

function retention({ retention_ms: ms, cleanup_policy: policy }: TopicSummary): ReactNode {
  if (policy === 'compact') return 'compacted';
  if (ms === null) return unknown;
  return <>{policy?.includes('compact') && 'compacted, '}{Number(ms) < 0 ? 'forever' : <Amount text={duration(Number(ms) / 1000)} />}</>;
}

const columns: Column<TopicSummary>[] = [
  { title: 'Topic', sort: 'name', cell: ({ name }) => <Link to={href(['topics', name])}><Text value={name} /></Link> },
  { title: 'Partitions', kind: 'number', sort: 'partitions', cell: (topic) => count(topic.partitions) },
  { title: 'Replicas', kind: 'number', cell: (topic) => topic.replicas },
  {
    title: 'Records (at most)', kind: 'number', sort: 'records', cell: (topic) => count(topic.records),
    hint: 'The offsets between start and end. Compaction and transactions leave fewer records.',
  },
  { title: 'Size', kind: 'number', sort: 'bytes', hint: 'Of one replica', cell: (topic) => <Amount text={bytes(topic.bytes)} /> },
  { title: 'Retention', kind: 'number', cell: retention },
];

function TopicList(): ReactNode {
  const params = { ...useListParams(), internal: useParam('internal') !== '' };
  const topics = useGet<List<TopicSummary>>('/topics', params, { every: 10_000, keep: true });
  const none = params.filter === ''
    ? <NoTopics />
    : <Empty title="No topic matches"><button type="button" onClick={() => setParams({ filter: '' })}>Show all topics</button></Empty>;
  return (
    <Page title="Topics" facts={topics.data && plural(topics.data.total, 'topic')} actions={<CreateTopic primary />}>
      <div className="row">
        <Filter label="Filter topics" />
        <Checkbox label="Show internal topics" checked={params.internal} onChange={(internal) => setParams({ internal, page: '' })} />
      </div>
      <Loaded query={topics}>
        {({ items, total }) => (total === 0
          ? none
          : <><Table label="Topics" columns={columns} rows={items} rowKey={({ name }) => name} /><Pager total={total} /></>)}
      </Loaded>
    </Page>
  );
}

/** The topics, or one of them. */
export default function Topics({ path: [name, tab] }: PageProps): ReactNode {
  return name === undefined ? <TopicList /> : <TopicPage name={name} tab={tab} />;
}
