import type { ReactNode } from 'react';
import { post, useGet, type Int64, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, plural } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { Gauge, NodeLinks } from './node';

interface Move {
  topic: string;
  partition: number;
  to: number[];
  adding_replicas: number[];
  removing_replicas: number[];
  bytes_copied: Int64;
  bytes_total: Int64;
  obstacle: string;
}

/** Cancels one move, or all of them. */
function CancelButton({ move }: { move?: Move }): ReactNode {
  const name = move ? `the move of ${move.topic}/${move.partition}` : 'all moves';
  const run = async (): Promise<string> => {
    const { total } = await post<List<never>>('/moves/cancel', move ? { topic: move.topic, partition: move.partition } : { all: true });
    return `Canceled ${plural(total, 'move')}.`;
  };
  return (
    <ActionButton action="/moves/cancel"
      label={move ? 'Cancel' : 'Cancel all'} name={`Cancel ${name}`} kind={move ? 'small' : undefined}>
      {(close) => (
        <ActionDialog title={`Cancel ${name}`} submit={move ? 'Stop the move' : 'Stop all moves'} run={run} onClose={close}
          command={klamm('partition cancel', move ? [`${move.topic}:${move.partition}`] : [])}
          loss="What was copied so far is deleted, and partitions keep the replicas that they had before. The balancer may start its own moves again unless it is paused." />
      )}
    </ActionButton>
  );
}

const columns: Column<Move>[] = [
  { title: 'Topic', cell: (move) => <Link to={href(['topics', move.topic])}><Text value={move.topic} /></Link> },
  { title: 'Partition', kind: 'number', cell: (move) => move.partition },
  { title: 'Leaves', cell: (move) => <NodeLinks ids={move.removing_replicas} /> },
  { title: 'Goes to', cell: (move) => <NodeLinks ids={move.adding_replicas} /> },
  {
    title: 'Copied',
    cell: (move) => (
      <Gauge fraction={Number(move.bytes_copied) / Math.max(Number(move.bytes_total), 1)}>
        <span>{bytes(move.bytes_copied)} <span className="muted">of {bytes(move.bytes_total)}</span></span>
      </Gauge>
    ),
  },
  {
    title: 'State',
    cell: (move) => (move.obstacle === '' ? <Status tone="good">Copying</Status> : <Status tone="warning">Waits: {move.obstacle}</Status>),
  },
  { title: 'Actions', kind: 'actions', cell: (move) => <CancelButton move={move} /> },
];

/** The partitions that are moving to other nodes. */
export function Moves(): ReactNode {
  const moves = useGet<List<Move>>('/moves', useListParams(), { every: 2000, keep: true });
  return (
    <Loaded query={moves}>
      {({ items, total }) =>
        total === 0 ? (
          <Empty title="No partitions are moving" command={klamm('cluster rebalance')}
            text="The balancer, a drain and a rebalance start moves. This command shows whether any are needed." />
        ) : (
          <>
            <div className="row"><span className="muted grow">Moving {plural(total, 'partition')}</span><CancelButton /></div>
            <Table label="Moves" columns={columns} rows={items} rowKey={(move) => `${move.topic}/${move.partition}`} />
            <Pager total={total} />
          </>
        )
      }
    </Loaded>
  );
}
