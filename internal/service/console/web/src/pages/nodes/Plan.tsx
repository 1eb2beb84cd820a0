import type { ReactNode } from 'react';
import type { Int64, List } from '../../lib/api';
import { bytes, count, plural } from '../../lib/format';
import { Notes } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';

interface Planned {
  topic: string;
  partition: number;
  from: number[];
  to: number[];
  bytes_to_copy: Int64;
}

/** The first moves of a plan. */
export interface Plan extends List<Planned> {
  bytes_to_copy: Int64;
  ongoing: number;
  /** The balancer makes the moves, unless there is a limit. */
  balancer: boolean;
  /** What cannot move, and what loses a replica. */
  warnings: string[] | null;
  version: string;
}

const columns: Column<Planned>[] = [
  { title: 'Topic', cell: (move) => <Text value={move.topic} /> },
  { title: 'Partition', kind: 'number', cell: (move) => move.partition },
  {
    title: 'Replicas now', kind: 'code', hint: 'The first is the preferred leader',
    cell: (move) => move.from.join(', '),
  },
  { title: 'Afterwards', kind: 'code', cell: (move) => move.to.join(', ') },
  { title: 'To copy', kind: 'number', cell: (move) => <Amount text={bytes(move.bytes_to_copy)} /> },
];

/** What a plan moves and copies. */
export function PlanPreview({ plan }: { plan: Plan }): ReactNode {
  const ongoing = plan.ongoing > 0 ? ` It is already moving ${plural(plan.ongoing, 'partition')}.` : '';
  if (plan.total === 0) return <p>There is nothing to move.{ongoing}</p>;
  return (
    <div className="stack preview">
      <p>
        The plan moves {plural(plan.total, 'partition')} and copies {bytes(plan.bytes_to_copy)}.{ongoing}
        {plan.items.length < plan.total && (
          <span className="muted"> These are the first {count(plan.items.length)}.</span>
        )}
      </p>
      <Notes notes={plan.warnings} />
      <Table label="Plan" columns={columns} rows={plan.items} rowKey={(move) => `${move.topic}/${move.partition}`} />
    </div>
  );
}
