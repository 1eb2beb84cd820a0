import { useMemo, type ReactNode } from 'react';
import { queries, useGet } from '../../lib/api';
import { bytes, count, plural, rate } from '../../lib/format';
import { Link } from '../../lib/router';
import { Page, Section } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { GroupTable } from '../groups/GroupTable';
import { NoTopics } from '../topics/CreateTopic';
import { Chart } from './Chart';
import { Health } from './Health';
import { append, sampleEveryMs, seriesOf, type Sample } from './history';
import './overview.css';

const binarySteps = Array.from({ length: 55 }, (_, power) => 2 ** power);

// The samples are in the cache of queries, so that they outlast a visit to another page, but not a logout.
const historyKey = ['history'];
queries.setQueryDefaults(historyKey, { gcTime: Infinity });

function Charts({ latest }: { latest: Sample }): ReactNode {
  const series = useMemo(() => seriesOf(queries.setQueryData<Sample[]>(historyKey, (samples) => append(samples ?? [], latest)) ?? []), [latest]);
  return (
    <div className="charts">
      <Chart title="Records written" times={series.times} values={series.rate} format={rate} />
      <Chart title="Lag of all groups" times={series.times} values={series.lag} format={count} />
      <Chart title="On disk" times={series.times} values={series.bytes} format={bytes} steps={binarySteps} />
    </div>
  );
}

function Behind({ sample }: { sample: Sample }): ReactNode {
  if (sample.topics === 0) return <NoTopics />;
  return (
    <Section title="Groups furthest behind" actions={<Link to="/groups?sort=-lag">All groups</Link>}>
      {sample.behind.length > 0 ? (
        <GroupTable rows={sample.behind} />
      ) : (
        <Empty title={sample.groups > 0 ? 'No group is behind' : 'No groups yet'} command="klamm group lag" />
      )}
    </Section>
  );
}

/** The cluster's health, live charts, and the groups that lag most. */
export default function Overview(): ReactNode {
  const sample = useGet<Sample>('/sample', {}, { every: sampleEveryMs });
  const s = sample.data;
  return (
    <Page title="Overview"
      facts={s && [plural(s.nodes, 'node'), plural(s.topics, 'topic'), plural(s.partitions, 'partition'), plural(s.groups, 'group')].join(' · ')}>
      <Health />
      <Loaded query={sample}>
        {(latest) => (
          <>
            <Charts latest={latest} />
            <Behind sample={latest} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
