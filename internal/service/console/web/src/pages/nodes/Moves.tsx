import { useState, type ReactNode } from 'react';
import { post, useGet, type Int64, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, listed, numbered, plural } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { visible } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { ReplicationLimit } from './Limits';
import { Gauge, NodeLinks, every } from './node';

/** What tells a move from a later one of the same partition. */
interface MoveID {
  topic: string;
  partition: number;
  to: number[];
}

interface Move extends MoveID {
  adding_replicas: number[];
  removing_replicas: number[];
  bytes_copied: Int64;
  bytes_total: Int64;
  obstacle: string;
}

const loss = 'What was copied so far is deleted, and partitions keep the replicas that they had before.';

function BalancerHint(): ReactNode {
  return (
    <p className="muted">
      The balancer may start its own moves again unless it is paused. To stop a drain, undrain the node, which cancels its moves.
    </p>
  );
}

function CancelDialog({ move: { topic, partition, to }, onClose }: { move: Move; onClose: () => void }): ReactNode {
  const run = async (seen: string): Promise<string> => {
    await post('/moves/cancel', { topic, partition, to: JSON.parse(seen) as number[] });
    return `Canceled the move of ${topic}/${partition}.`;
  };

  return (
    <ActionDialog title={`Cancel the move of ${topic}/${partition}`} submit="Stop the move" run={run} onClose={onClose}
      version={JSON.stringify(to)} command={klamm('partition cancel', [`${topic}:${partition}`])} loss={loss}>
      <p>The partition is moving to {numbered('node', to)}.</p>
      <BalancerHint />
    </ActionDialog>
  );
}

function CancelAllDialog({ onClose }: { onClose: () => void }): ReactNode {
  // Moves begin and end all the time, so the dialog keeps its first answer, and cancels only those.
  const all = useGet<List<MoveID>>('/moves', { brief: true });
  const [moves, setMoves] = useState<MoveID[]>();
  if (moves === undefined && all.isFetchedAfterMount && all.isSuccess) setMoves(all.data.items ?? []);

  const run = async (): Promise<string> => {
    const { total } = await post<List<never>>('/moves/cancel', { all: true, moves });
    return `Canceled ${plural(total, 'move')}.`;
  };

  const names = moves?.map(({ topic, partition }) => `${topic}/${partition}`);
  return (
    <ActionDialog title="Cancel all moves" submit="Stop all moves" run={run} onClose={onClose}
      needs={[all]} disabled={!moves?.length} command={klamm('partition cancel')} loss={loss}>
      {names && <p>This cancels {plural(names.length, 'move')}: {listed(names)}. Those that begin later go on.</p>}
      <BalancerHint />
    </ActionDialog>
  );
}

function CancelButton({ move }: { move: Move }): ReactNode {
  return (
    <ActionButton action="/moves/cancel" label="Cancel" name={`Cancel the move of ${move.topic}/${move.partition}`} kind="small">
      {(close) => <CancelDialog move={move} onClose={close} />}
    </ActionButton>
  );
}

/** Says why replicas that have to move do not. */
function Stall(): ReactNode {
  const { data } = useGet<{ state: string; reason: string }>('/balancer', {}, { every });
  if (data?.state !== 'stalled') return null;

  return (
    <section className="notice error" aria-label="Stall">
      <Status tone="error">The balancer has stalled: {visible(data.reason)}.</Status>
      <Link to={href(['nodes', 'balancer'])}>Show the balancer</Link>
    </section>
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

function MoveTable({ moves: { items, total } }: { moves: List<Move> }): ReactNode {
  if (total === 0) {
    return (
      <Empty title="No partitions are moving" command={klamm('cluster rebalance')}
        text="The balancer, a drain and a rebalance start moves. This command shows whether any are needed." />
    );
  }

  return (
    <>
      <div className="row">
        <span className="muted grow">Moving {plural(total, 'partition')}</span>
        <ActionButton action="/moves/cancel" label="Cancel all" name="Cancel all moves">
          {(close) => <CancelAllDialog onClose={close} />}
        </ActionButton>
      </div>
      <Table label="Moves" columns={columns} rows={items} rowKey={(move) => `${move.topic}/${move.partition}`} />
      <Pager total={total} />
    </>
  );
}

/** The partitions that are moving to other nodes, and what holds them back. */
export function Moves(): ReactNode {
  const moves = useGet<List<Move>>('/moves', useListParams(), { every: 2000, keep: true });
  return (
    <Loaded query={moves}>
      {(data) => (
        <>
          <Stall />
          <ReplicationLimit />
          <MoveTable moves={data} />
        </>
      )}
    </Loaded>
  );
}
