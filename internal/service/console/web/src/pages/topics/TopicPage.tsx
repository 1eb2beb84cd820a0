import { Suspense, lazy, useState, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, numbered, plural, rate, timeToSecond } from '../../lib/format';
import { navigate } from '../../lib/router';
import { sentence } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Page, Tabs } from '../../ui/Page';
import { Loaded, Notes, Skeleton } from '../../ui/States';
import { Status } from '../../ui/Text';
import { RedriveButtons } from '../groups/Redrive';
import { Config } from './Config';
import { Erasures } from './Erasures';
import { Jobs, useImpact } from './Jobs';
import { Partitions, Readers } from './Partitions';
import { Pending } from './Pending';
import { Produce } from './Produce';
import { Records } from './Records';
import type { Topic } from './topic';

const TopicSchemas = lazy(async () => ({ default: (await import('../schemas/TopicSchemas')).TopicSchemas }));
const TopicAccess = lazy(async () => ({ default: (await import('../security/TopicAccess')).TopicAccess }));

const tabs: [string, string][] = [
  ['records', 'Records'], ['partitions', 'Partitions'], ['groups', 'Groups'], ['jobs', 'Jobs'],
  ['schema', 'Schema'], ['config', 'Configuration'], ['access', 'Access'], ['erasures', 'Erasures'],
];
const delayTabs: [string, string][] = [...tabs.slice(0, 1), ['pending', 'Pending'], ...tabs.slice(1)];

function DeleteDialog({ topic, onClose }: { topic: Topic; onClose: () => void }): ReactNode {
  const impact = useImpact(topic.name, { delete: true });
  const empty = Number(topic.records) === 0 && !topic.unread_partitions;
  const run = async (): Promise<string> => {
    const { until } = await post<{ until?: number }>('/topic/delete', { name: topic.name, seen: topic.version, empty });
    navigate('/topics');
    return `Deleted topic ${topic.name}.${until ? ` You can restore it until ${timeToSecond(until)}.` : ''}`;
  };

  const records = topic.unread_partitions ? 'all their records' : `up to ${plural(topic.records, 'record')}`;
  const contents = `${plural(topic.partitions.length, 'partition')} with ${records}`;
  return (
    <ActionDialog title={`Delete topic ${topic.name}`} submit="Delete topic" run={run} onClose={onClose} confirm={topic.name}
      command={klamm('topic delete', [topic.name], { confirm: topic.name })} version={`${topic.version} ${empty}`} needs={[impact]}
      loss={`This deletes ${contents}, and the offsets of all groups in them.`}>
      <p>
        Klamm keeps a deleted topic for a day, unless it is set up otherwise or runs out of space. Until then, you can restore it
        from the list of deleted topics. Apache Kafka deletes it for good.
      </p>
      <Notes notes={impact.data?.warnings} />
    </ActionDialog>
  );
}

function facts(topic: Topic, isCurrent: boolean): ReactNode {
  const records = Number(topic.records) > 0 ? `at most ${plural(topic.records, 'record')}` : 'no records';
  const parts = [
    plural(topic.partitions.length, 'partition'),
    topic.unread_partitions ? `${records} outside ${numbered('partition', topic.unread_partitions)}` : records,
    Number(topic.bytes) > 0 && bytes(topic.bytes),
    (topic.records_per_second ?? 0) >= 0.1 && `${rate(topic.records_per_second)} in the last minute`,
  ];
  const tone = topic.healthy ? 'good' : topic.health.startsWith('degraded') ? 'warning' : 'error';
  const health = topic.healthy ? 'Healthy' : sentence(topic.health.replace(/^\w+: /, '')).slice(0, -1);
  const status = isCurrent ? <Status tone={tone}>{health}</Status> : <Status tone="muted">Health unknown</Status>;
  return <>{status} · {parts.filter(Boolean).join(' · ')}</>;
}

function View({ topic, tab }: { topic: Topic; tab?: string }): ReactNode {
  switch (tab) {
    case 'partitions':
      return <Partitions topic={topic} />;
    case 'pending':
      return <Pending topic={topic.name} />;
    case 'groups':
      return <Readers topic={topic} />;
    case 'jobs':
      return <Jobs topic={topic.name} />;
    case 'schema':
      return <TopicSchemas topic={topic.name} />;
    case 'access':
      return <TopicAccess topic={topic.name} />;
    case 'erasures':
      return <Erasures topic={topic.name} />;
    case 'config':
      return <Config topic={topic.name} />;
    default:
      return <Records topic={topic} />;
  }
}

function Views({ topic, tab }: { topic: Topic; tab?: string }): ReactNode {
  const offered = (topic.is_delay_topic ? delayTabs : tabs).filter(([id]) => !topic.closed_tabs.includes(id));

  // A user who loses a right is told so by the open view, instead of finding herself in another.
  const [first] = useState(offered[0]?.[0]);
  return (
    <>
      <Tabs base={['topics', topic.name]} current={tab ?? first} tabs={offered} />
      <Suspense fallback={<Skeleton />}><View topic={topic} tab={tab ?? first} /></Suspense>
    </>
  );
}

/** A topic, which opens on its records if the user may read them. */
export default function TopicPage({ name, tab }: { name: string; tab?: string }): ReactNode {
  const query = useGet<Topic>('/topic', { name }, { every: 5000 });
  const topic = query.data;
  const actions = topic && (
    <>
      <ActionButton action="/topic/delete" on={topic.name} label="Delete" kind="danger">
        {(close) => <DeleteDialog topic={topic} onClose={close} />}
      </ActionButton>
      <RedriveButtons topic={topic.name} />
      <Produce topic={topic} primary />
    </>
  );
  return (
    <Page title={name} facts={topic && facts(topic, query.isSuccess)} actions={actions}>
      <Loaded query={query}>{(loaded) => <Views key={name} topic={loaded} tab={tab} />}</Loaded>
    </Page>
  );
}
