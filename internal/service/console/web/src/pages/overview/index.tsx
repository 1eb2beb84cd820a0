import { useMemo, type ReactNode } from 'react';
import { queries, useGet, type Query } from '../../lib/api';
import { bytes, count, plural, rate } from '../../lib/format';
import { useMayOpen, usePagesKnown } from '../../lib/pages';
import { Link, setParams, useParam } from '../../lib/router';
import { Options, type Choices } from '../../ui/Field';
import { Page, Section } from '../../ui/Page';
import { Empty, Loaded, Notes, Skeleton } from '../../ui/States';
import { Stops } from '../../ui/Stops';
import { GroupTable } from '../groups/GroupTable';
import { ReplicationLimit } from '../nodes/Limits';
import { NoTopics } from '../topics/CreateTopic';
import { Chart } from './Chart';
import { Health } from './Health';
import { append, merge, sampleEveryMs, seriesOf, type Point, type Sample } from './history';
import './overview.css';
import { Yours } from './Yours';

const binarySteps = Array.from({ length: 55 }, (_, power) => 2 ** power);

// The samples are in the cache of queries, so that they outlast a visit to another page, but not a logout.
const historyKey = ['history'];
queries.setQueryDefaults(historyKey, { gcTime: Infinity });

const spans: Choices = [['15', 'Last 15 minutes'], ['', 'Last hour'], ['360', 'Last 6 hours']];

function Charts({ latest, limited }: { latest: Sample; limited: boolean }): ReactNode {
  const minutes = Number(useParam('minutes')) || 60;
  const kept = useGet<Point[]>('/history', {}, { every: 30_000 }).data;
  const series = useMemo(() => {
    const own = queries.setQueryData<Point[]>(historyKey, (points) => append(points ?? [], latest)) ?? [];
    return seriesOf(merge(own, kept ?? [], latest.time - minutes * 60_000));
  }, [latest, kept, minutes]);

  return (
    <div className="charts">
      <Chart title="Records written" times={series.times} values={series.rate} format={rate} />
      <Chart title="Lag of all groups" times={series.times} values={series.lag} format={count} />
      {!limited && <Chart title="On disk" times={series.times} values={series.bytes} format={bytes} steps={binarySteps} />}
    </div>
  );
}

function nobodyBehind({ groups, groups_unknown }: Sample): string {
  if (groups_unknown) return 'It is unknown whether groups are behind';
  return groups > 0 ? 'No group is behind' : 'No groups yet';
}

function Behind({ sample }: { sample: Sample }): ReactNode {
  if (sample.topics === 0) return <NoTopics />;
  return (
    <Section title="Groups furthest behind" actions={<Link to="/groups?sort=-lag">All groups</Link>}>
      {sample.behind.length > 0 ? (
        <GroupTable rows={sample.behind} />
      ) : (
        <Empty title={nobodyBehind(sample)} command="klamm group lag" />
      )}
    </Section>
  );
}

function facts(sample: Sample): string {
  const { nodes, down, topics, partitions, internal_partitions: internal, groups } = sample;
  // The health checks count the internal partitions too.
  const all = internal > 0 ? ` (${count(partitions + internal)} with internal topics)` : '';
  const parts = [
    plural(nodes, 'node'), down > 0 && `${down} down`,
    plural(topics, 'topic'), plural(partitions, 'partition') + all,
    plural(groups, 'group') + (sample.groups_unknown ? ' listed' : ''),
  ];
  return parts.filter(Boolean).join(' · ');
}

function Content({ sample }: { sample: Query<Sample> }): ReactNode {
  const limited = !useMayOpen()('overview/cluster');
  return (
    <>
      <Health limited={limited} />
      <Stops />
      {limited ? <Yours /> : <ReplicationLimit />}
      <Loaded query={sample}>
        {(latest) => (
          <>
            <Charts latest={latest} limited={limited} />
            <Notes notes={latest.notes} />
            {!limited && <Behind sample={latest} />}
          </>
        )}
      </Loaded>
    </>
  );
}

/**
 * The cluster's health, charts of the last hours, and the groups that lag most. A user who may not describe the cluster gets what
 * she may use instead.
 */
export default function Overview(): ReactNode {
  const sample = useGet<Sample>('/sample', {}, { every: sampleEveryMs });
  const areRightsKnown = usePagesKnown();
  const span = (
    <select aria-label="Time shown" value={useParam('minutes')}
      onChange={(event) => setParams({ minutes: event.target.value })}>
      <Options choices={spans} />
    </select>
  );
  return (
    <Page title="Overview" facts={sample.data && facts(sample.data)} actions={span}>
      {areRightsKnown ? <Content sample={sample} /> : <Skeleton />}
    </Page>
  );
}
