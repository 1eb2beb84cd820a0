import type { ReactNode } from 'react';
import { useGet, type Int64, type Query } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, count, duration, offset, time } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Command } from '../../ui/Command';
import { PartitionBar, type Mark } from '../../ui/PartitionBar';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams } from '../../ui/Table';
import { Amount, Status, Text } from '../../ui/Text';
import { GroupState } from '../groups/GroupTable';
import type { GroupOffset } from '../groups/group';
import type { Partition, Topic } from './topic';

interface Reader {
  group: string;
  type: string;
  state: string;
  lag: Int64;
  lag_seconds: number | null;
  partitions: GroupOffset[];
}

function useReaders(topic: Topic): Query<Reader[]> {
  return useGet<Reader[]>('/topic/groups', { name: topic.name }, { every: 5000 });
}

function Replicas({ of: { leader, replicas, isr } }: { of: Partition }): ReactNode {
  const behind = replicas.filter((node) => !isr?.includes(node));
  if (leader < 0) return <Status tone="error">{replicas.join(', ')}: offline</Status>;
  return behind.length > 0 ? <Status tone="warning">{replicas.join(', ')}: {behind.join(', ')} out of sync</Status> : replicas.join(', ');
}

/** The partitions of a topic, with a mark for each group. */
export function Partitions({ topic }: { topic: Topic }): ReactNode {
  const readers = useReaders(topic).data ?? [];
  const page = useListParams();
  const marks = (index: number): Mark[] =>
    readers.flatMap(({ group, partitions }) => partitions.filter((at) => at.partition === index).map((at) => ({ label: group, offset: at.committed_offset })));
  return (
    <>
      <Table label="Partitions" rows={topic.partitions.slice(page.offset, page.offset + page.limit)} rowKey={(p) => p.partition} columns={[
        { title: 'Partition', cell: (p) => <Link to={href(['topics', topic.name], { partition: p.partition })}>{p.partition}</Link> },
        { title: 'Start', kind: 'number', cell: (p) => offset(p.start_offset) },
        {
          title: 'Groups', hint: 'A mark for each group; the coloured part is unread',
          cell: (p) => <PartitionBar start={p.start_offset} end={p.end_offset} marks={marks(p.partition)} />,
        },
        { title: 'End', kind: 'number', cell: (p) => offset(p.end_offset) },
        { title: 'Size', kind: 'number', cell: (p) => <Amount text={bytes(p.bytes)} /> },
        { title: 'Leader', kind: 'number', cell: (p) => offset(p.leader) },
        { title: 'Replicas', cell: (p) => <Replicas of={p} /> },
        { title: 'Last record', kind: 'code', cell: (p) => time(p.last_record_time) },
      ]} />
      <Pager total={topic.partitions.length} />
      <Command line={klamm('topic describe', [topic.name])} />
    </>
  );
}

/** The groups that read a topic. */
export function Readers({ topic }: { topic: Topic }): ReactNode {
  return (
    <Loaded query={useReaders(topic)}>
      {(readers) =>
        readers.length === 0 ? (
          <Empty title="No group reads this topic" text="A group appears when it has committed an offset."
            command={klamm('consume', [topic.name], { g: 'billing', o: 'start' })} />
        ) : (
          <Table label="Groups" rows={readers} rowKey={({ group }) => group} columns={[
            { title: 'Group', cell: ({ group }) => <Link to={href(['groups', group])}><Text value={group} /></Link> },
            { title: 'Type', cell: ({ type }) => type },
            { title: 'State', cell: ({ state }) => <GroupState state={state} /> },
            { title: 'Partitions', kind: 'number', cell: ({ partitions }) => count(partitions.length) },
            { title: 'Lag in records', kind: 'number', cell: ({ lag }) => count(lag) },
            { title: 'Lag in time', kind: 'number', cell: ({ lag_seconds }) => <Amount text={duration(lag_seconds)} /> },
          ]} />
        )
      }
    </Loaded>
  );
}
