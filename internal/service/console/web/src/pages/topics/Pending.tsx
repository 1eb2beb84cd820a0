import type { ReactNode } from 'react';
import { useGet, type Int64 } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, duration, offset, time } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Command } from '../../ui/Command';
import { Empty, Loaded } from '../../ui/States';
import { Table } from '../../ui/Table';
import { Facts, Status, Text } from '../../ui/Text';
import { recordID } from './topic';

interface PendingRecord {
  due_time: string;
  due_in_seconds: number;
  partition: number;
  offset: Int64;
  key: string | null;
  value: string | null;
}

interface Summary {
  target: string;
  scheduler: boolean;
  records: Int64;
  overdue: Int64;
  last_due_time: string | null;
  complete: boolean;
  next: PendingRecord[];
}

function Totals({ of }: { of: Summary }): ReactNode {
  const atLeast = of.complete ? '' : 'at least ';
  const scheduler = of.scheduler
    ? <Status tone="good">Running</Status>
    : <Status tone="error">None; nothing is delivered</Status>;
  return (
    <Facts items={[
      ['Target', <Link key="target" to={href(['topics', of.target])}>{of.target}</Link>],
      ['Scheduler', scheduler],
      ['Pending', atLeast + count(of.records)],
      ['Overdue', atLeast + count(of.overdue)],
      ['Last due', time(of.last_due_time)],
    ]} />
  );
}

function dueIn({ due_in_seconds: seconds }: PendingRecord): string {
  return seconds >= 0 ? duration(seconds) : `${duration(-seconds)} ago`;
}

/** The records of a delay topic that have not been delivered. */
export function Pending({ topic }: { topic: string }): ReactNode {
  const query = useGet<Summary>('/topic/pending', { name: topic }, { every: 10_000 });
  return (
    <Loaded query={query}>
      {(pending) => (
        <>
          <Totals of={pending} />
          {pending.next.length === 0 ? (
            <Empty title="No record is waiting" text="A record waits here until its time."
              command={klamm('produce', [topic], { delay: '5m' })} />
          ) : (
            <>
              <Table label="Records that are due first" rows={pending.next} rowKey={recordID} columns={[
                { title: 'Due', kind: 'code', cell: (r) => time(r.due_time) },
                { title: 'In', kind: 'number', cell: dueIn },
                { title: 'Partition', kind: 'number', cell: (r) => r.partition },
                { title: 'Offset', kind: 'number', cell: (r) => offset(r.offset) },
                { title: 'Key', kind: 'code', cell: (r) => <Text value={r.key} /> },
                { title: 'Value', kind: 'text', cell: (r) => <Text value={r.value} /> },
              ]} />
              <Command line={klamm('topic pending', [topic])} />
            </>
          )}
        </>
      )}
    </Loaded>
  );
}
