import { lazy, type ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { bytes, count, duration, numbered, plural, rate, unknown } from '../../lib/format';
import { useMayOpen } from '../../lib/pages';
import { Link, href, setParams, useParam } from '../../lib/router';
import { sentence } from '../../lib/text';
import type { PageProps } from '../../shell/sections';
import { Checkbox } from '../../ui/Field';
import { Page } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Status, Text } from '../../ui/Text';
import { CreateTopic, NoTopics } from './CreateTopic';
import { Deleted } from './Deleted';
import type { TopicSummary } from './topic';

const TopicPage = lazy(() => import('./TopicPage'));

function retention({ retention_ms: ms, cleanup_policy: policy }: TopicSummary): ReactNode {
  if (policy === 'compact') return 'compacted';
  if (ms === null) return unknown;

  const kept = Number(ms) < 0 ? 'forever' : <Amount text={duration(Number(ms) / 1000)} />;
  return <>{policy?.includes('compact') && 'compacted, '}{kept}</>;
}

function Problem({ topic }: { topic: TopicSummary }): ReactNode {
  const unread = topic.unread_partitions && `the numbers leave out ${numbered('partition', topic.unread_partitions)}`;
  const text = [topic.problem, unread].flatMap((part) => (part ? sentence(part) : [])).join(' ');
  return text && <Status tone={topic.unavailable || unread ? 'error' : 'warning'}>{text}</Status>;
}

const nameColumn: Column<TopicSummary> = {
  title: 'Topic', sort: 'name', cell: ({ name }) => <Link to={href(['topics', name])}><Text value={name} /></Link>,
};
const problemColumn: Column<TopicSummary> = {
  title: 'Problem', kind: 'text', cell: (topic) => <Problem topic={topic} />,
};
const otherColumns: Column<TopicSummary>[] = [
  { title: 'Partitions', kind: 'number', sort: 'partitions', cell: (topic) => count(topic.partitions) },
  { title: 'Replicas', kind: 'number', cell: (topic) => topic.replicas },
  {
    title: 'Records (at most)', kind: 'number', sort: 'records',
    hint: 'The offsets between start and end. Compaction and transactions leave fewer records.',
    cell: (topic) => count(topic.records) + (topic.unread_partitions && topic.records !== null ? ' + ?' : ''),
  },
  {
    title: 'Rate', kind: 'number', sort: 'rate', hint: "Offsets in the last minute, by the records' timestamps",
    cell: (topic) => <Amount text={rate(topic.records_per_second)} />,
  },
  {
    title: 'Size', kind: 'number', sort: 'bytes', hint: 'Of one replica',
    cell: (topic) => <Amount text={bytes(topic.bytes)} />,
  },
  { title: 'Retention', kind: 'number', cell: retention },
];

function TopicTable({ topics, narrowed }: { topics: List<TopicSummary>; narrowed: boolean }): ReactNode {
  const { items, total } = topics;
  if (total === 0 && !narrowed) return <NoTopics />;
  if (total === 0) {
    return (
      <Empty title="No topic matches">
        <button type="button" onClick={() => setParams({ filter: '', problems: '' })}>Show all topics</button>
      </Empty>
    );
  }

  const troubled = items.some((topic) => topic.problem || topic.unread_partitions);
  const columns = [nameColumn, ...(troubled ? [problemColumn] : []), ...otherColumns];
  return (
    <>
      <Table label="Topics" columns={columns} rows={items} rowKey={({ name }) => name} />
      <Pager total={total} />
    </>
  );
}

function TopicList(): ReactNode {
  const deleted = useParam('deleted') !== '';
  const mayOpen = useMayOpen();
  const params = { ...useListParams(), internal: useParam('internal') !== '', problems: useParam('problems') !== '' };
  const topics = useGet<List<TopicSummary>>('/topics', params, { every: 10_000, keep: true, enabled: !deleted });
  const facts = deleted ? 'Deleted topics that can be restored' : topics.data && plural(topics.data.total, 'topic');
  const choice = (label: string, name: string, checked: boolean): ReactNode => (
    <Checkbox label={label} checked={checked} onChange={(on) => setParams({ [name]: on, page: '' })} />
  );
  return (
    <Page title="Topics" facts={facts} actions={<CreateTopic primary />}>
      <div className="row choices">
        <Filter label="Filter topics" />
        {(deleted || mayOpen('topics/deleted')) && choice('Only deleted topics', 'deleted', deleted)}
        {!deleted && choice('Only problems', 'problems', params.problems)}
        {!deleted && choice('Show internal topics', 'internal', params.internal)}
      </div>
      {!deleted && <Notes notes={topics.data?.notes} />}
      {deleted ? <Deleted /> : (
        <Loaded query={topics}>
          {(list) => <TopicTable topics={list} narrowed={params.filter !== '' || params.problems} />}
        </Loaded>
      )}
    </Page>
  );
}

/** The topics, or one of them. */
export default function Topics({ path: [name, tab] }: PageProps): ReactNode {
  return name === undefined ? <TopicList /> : <TopicPage name={name} tab={tab} />;
}
