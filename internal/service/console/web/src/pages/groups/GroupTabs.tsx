import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, duration, offset, time, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { oneLine } from '../../lib/text';
import { Command } from '../../ui/Command';
import { PartitionBar } from '../../ui/PartitionBar';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams } from '../../ui/Table';
import { Amount, Status, Text } from '../../ui/Text';
import { commandNoun, type Group, type GroupOffset, type Member } from './group';

/** Links an offset to the records that the group gets next. */
function Next({ at }: { at: GroupOffset }): ReactNode {
  if (Number(at.lag) <= 0 || Number(at.committed_offset) < 0) return offset(at.committed_offset);
  const params = { partition: at.partition, range: at.committed_offset, order: 'oldest' };
  return <Link to={href(['topics', at.topic], params)} title="Show the unread records">{offset(at.committed_offset)}</Link>;
}

/** A group's position in each partition. */
export function Offsets({ group }: { group: Group }): ReactNode {
  const page = useListParams();
  if (group.offsets.length === 0) return <Empty title="No offsets yet" text="The group has not committed its position in any partition." />;
  return (
    <>
      <Table label="Partitions" rows={group.offsets.slice(page.offset, page.offset + page.limit)} rowKey={(at) => `${at.topic}:${at.partition}`} columns={[
        { title: 'Topic', cell: (at) => <Link to={href(['topics', at.topic])}><Text value={at.topic} /></Link> },
        { title: 'Partition', kind: 'number', cell: (at) => at.partition },
        {
          title: 'Position',
          cell: (at) => (at.note
            ? <Status tone="warning">{at.note}</Status>
            : <PartitionBar start={at.start_offset} end={at.end_offset} marks={[{ label: group.group, offset: at.committed_offset }]} />),
        },
        { title: 'Offset', kind: 'number', cell: (at) => <Next at={at} /> },
        { title: 'End', kind: 'number', cell: (at) => offset(at.end_offset) },
        { title: 'Lag in records', kind: 'number', cell: (at) => count(at.lag) },
        { title: 'Lag in time', kind: 'number', hint: 'The age of the oldest unread record', cell: (at) => <Amount text={duration(at.lag_seconds)} /> },
        { title: 'Client', cell: (at) => (at.client_id ? <Text value={at.client_id} /> : unknown) },
      ]} />
      <Pager total={group.offsets.length} />
      <Command line={klamm(`${commandNoun(group)} describe`, [group.group])} />
    </>
  );
}

function assigned(member: Member): string {
  return member.assigned?.map(({ topic, partitions }) => `${topic}:${partitions?.join(',') ?? ''}`).join(' ') || unknown;
}

/** The members of a group. */
export function Members({ group }: { group: Group }): ReactNode {
  if (group.members.length === 0) return <Empty title="No members" text="No consumer of this group is running." />;
  return (
    <Table label="Members" rows={group.members} rowKey={(member) => member.member_id} columns={[
      { title: 'Client', cell: (member) => <Text value={member.client_id} /> },
      { title: 'Host', cell: (member) => <Text value={member.host} /> },
      { title: 'Member', kind: 'code', cell: (member) => <Text value={member.instance_id ?? member.member_id} /> },
      { title: 'Partitions', kind: 'text', cell: (member) => oneLine(assigned(member)) },
    ]} />
  );
}

interface Rebalance {
  began: string;
  took_seconds: number | null;
  epoch: number;
  causes: string[] | null;
  before: unknown[] | null;
  after: unknown[] | null;
}

/** The latest rebalances of a group, with their causes. Only Klamm records them. */
export function Rebalances({ name }: { name: string }): ReactNode {
  const history = useGet<Rebalance[] | null>('/group/history', { name }, { every: 5000 });
  const command = klamm('group history', [name]);
  return (
    <Loaded query={history}>
      {(all) =>
        !all?.length ? (
          <Empty title="No rebalances" text="The coordinator has seen none since it took over the group." command={command} />
        ) : (
          <>
            <Table label="Rebalances" rows={all.toReversed()} rowKey={({ began, epoch }) => `${began} ${epoch}`} columns={[
              { title: 'Began', kind: 'code', cell: ({ began }) => time(began) },
              { title: 'Took', kind: 'number', cell: ({ took_seconds }) => (took_seconds === null ? 'not over' : <Amount text={duration(took_seconds)} />) },
              { title: 'Members', kind: 'number', cell: ({ before, after }) => `${before?.length ?? 0} → ${after?.length ?? 0}` },
              { title: 'Cause', kind: 'text', cell: ({ causes }) => oneLine(causes?.join('; ') ?? '') },
            ]} />
            <Command line={command} />
          </>
        )
      }
    </Loaded>
  );
}
