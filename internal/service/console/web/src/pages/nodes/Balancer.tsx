import type { ReactNode } from 'react';
import { post, useGet, type Int64 } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, count, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { sentence, visible } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Command } from '../../ui/Command';
import { Section } from '../../ui/Page';
import { Empty, Loaded, Remedy } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Amount, Status, Text, type Tone } from '../../ui/Text';
import { ReplicationLimit } from './Limits';
import { Gauge, NodeLinks, every } from './node';

type Load = 'replicas' | 'leaders' | 'bytes' | 'bytes_in_per_second' | 'bytes_out_per_second';

interface NodeLoads extends Record<Load, Int64> {
  id: number;
  draining?: boolean;
  cordoned?: boolean;
  down?: boolean;
  stale?: boolean;
  disk_load: number;
  from_mean: Record<Load, number | null>;
}

interface Move {
  topic: string;
  partition: number;
  adding: number[] | null;
  removing: number[] | null;
  goal?: string;
  reason?: string;
  bytes: Int64;
  copied: Int64;
}

interface Unmet {
  goal: string;
  reason: string;
  waiting?: boolean;
  stall?: boolean;
}

interface BalancerStatus {
  supported: boolean;
  state: 'off' | 'ready' | 'moving' | 'stalled' | 'unknown';
  paused: boolean;
  /** A node that is down has replicas that cannot be rebuilt. */
  stranded: boolean;
  reason: string;
  summary: string;
  remedy: string;
  nodes: NodeLoads[];
  moves: Move[];
  unmet: Unmet[];
}

const tones: Record<BalancerStatus['state'], Tone> = {
  off: 'warning', ready: 'good', moving: 'good', stalled: 'error', unknown: 'muted',
};

function NodeState({ node }: { node: NodeLoads }): ReactNode {
  if (node.down) return <Status tone="error">{node.draining ? 'Down, draining' : 'Down'}</Status>;
  if (node.draining && Number(node.replicas) > 0) return <Status tone="warning">Draining</Status>;
  if (node.draining) return <Status tone="muted">Drained</Status>;
  if (node.stale) return <Status tone="warning">No report</Status>;
  return node.cordoned ? <Status tone="muted">Cordoned</Status> : <Status tone="good">Up</Status>;
}

function distanceText(distance: number | null): string {
  if (distance === null) return '';
  const percent = Math.round(distance * 100);
  return `${percent < 0 ? '−' : '+'}${Math.abs(percent)} %`;
}

function loadColumn(title: string, load: Load, format: (n: Int64) => string): Column<NodeLoads> {
  return {
    title,
    kind: 'number',
    hint: 'With its distance from the mean of the nodes that take replicas',
    cell: (node) => (
      <>
        <Amount text={format(node[load])} />{' '}
        <span className="muted distance">{distanceText(node.from_mean[load])}</span>
      </>
    ),
  };
}

const loadColumns: Column<NodeLoads>[] = [
  { title: 'Node', cell: (node) => <Link to={href(['nodes', node.id])}>Node {node.id}</Link> },
  { title: 'State', cell: (node) => <NodeState node={node} /> },
  loadColumn('Replicas', 'replicas', count),
  loadColumn('Leaders', 'leaders', count),
  loadColumn('Size', 'bytes', bytes),
  loadColumn('In', 'bytes_in_per_second', (n) => `${bytes(n)}/s`),
  loadColumn('Out', 'bytes_out_per_second', (n) => `${bytes(n)}/s`),
  {
    title: 'Disk',
    hint: 'The fullest disk of the node',
    cell: ({ disk_load: load }) => (load > 0 ? <Gauge fraction={load}>{Math.round(load * 100)} %</Gauge> : unknown),
  },
];

const moveColumns: Column<Move>[] = [
  { title: 'Topic', cell: (move) => <Link to={href(['topics', move.topic])}><Text value={move.topic} /></Link> },
  { title: 'Partition', kind: 'number', cell: (move) => move.partition },
  { title: 'Leaves', cell: (move) => <NodeLinks ids={move.removing} /> },
  { title: 'Goes to', cell: (move) => <NodeLinks ids={move.adding} /> },
  {
    title: 'Copied',
    cell: (move) => (
      <Gauge fraction={Number(move.copied) / Math.max(Number(move.bytes), 1)}>
        <span>{bytes(move.copied)} <span className="muted">of {bytes(move.bytes)}</span></span>
      </Gauge>
    ),
  },
  {
    title: 'Why', kind: 'text',
    cell: (move) => visible(move.goal ? `${move.goal}: ${move.reason}` : 'an earlier controller started it'),
  },
];

function GoalState({ unmet }: { unmet: Unmet }): ReactNode {
  if (unmet.stall) return <Status tone="error">Stalled</Status>;
  return unmet.waiting ? <Status tone="muted">Waiting</Status> : <Status tone="warning">Not met</Status>;
}

const unmetColumns: Column<Unmet>[] = [
  { title: 'Goal', cell: (unmet) => unmet.goal },
  { title: 'State', cell: (unmet) => <GoalState unmet={unmet} /> },
  { title: 'Why', kind: 'text', cell: (unmet) => visible(unmet.reason) },
];

const switches = {
  pause: {
    label: 'Pause',
    effect: 'Running moves finish, but nothing is rebuilt, drained or evened out until you resume the balancer.',
    done: 'Paused the balancer.',
  },
  resume: {
    label: 'Resume',
    effect: 'The balancer starts moves again where its goals need them.',
    done: 'Resumed the balancer.',
  },
};

function SwitchButton({ verb }: { verb: keyof typeof switches }): ReactNode {
  const { label, effect, done } = switches[verb];
  const run = async (): Promise<string> => {
    await post(`/balancer/${verb}`, {});
    return done;
  };
  return (
    <ActionButton action={verb === 'pause' ? '/balancer/pause' : '/balancer/resume'}
      label={label} name={`${label} the balancer`}>
      {(close) => (
        <ActionDialog title={`${label} the balancer`} submit={label}
          command={klamm(`cluster balancer ${verb}`)} run={run} onClose={close}>
          <p>{effect}</p>
        </ActionDialog>
      )}
    </ActionButton>
  );
}

function Details({ status }: { status: BalancerStatus }): ReactNode {
  const on = status.state !== 'off' && status.state !== 'unknown';
  const tone = status.stranded && tones[status.state] === 'good' ? 'warning' : tones[status.state];
  return (
    <>
      <section className="card stack" aria-label="State">
        <div className="row">
          <span className="grow"><Status tone={tone}>{sentence(status.summary)}</Status></span>
          {status.paused && <SwitchButton verb="resume" />}
          {on && <SwitchButton verb="pause" />}
        </div>
        {status.state === 'off' && !status.paused && <Remedy text={status.remedy} />}
      </section>
      <ReplicationLimit />
      {status.unmet.length > 0 && (
        <Section title="Goals that are not met">
          <Table label="Goals" columns={unmetColumns} rows={status.unmet}
            rowKey={(unmet) => unmet.goal + unmet.reason} />
        </Section>
      )}
      {status.nodes.length > 0 && (
        <Section title="Loads">
          <Table label="Loads" columns={loadColumns} rows={status.nodes} rowKey={(node) => node.id} />
        </Section>
      )}
      {status.moves.length > 0 && (
        <Section title="Moves">
          <Table label="Moves" columns={moveColumns} rows={status.moves}
            rowKey={(move) => `${move.topic}/${move.partition}`} />
        </Section>
      )}
      <Command line={klamm('cluster balancer')} />
    </>
  );
}

/** What the balancer sees and does. */
export function Balancer(): ReactNode {
  const status = useGet<BalancerStatus>('/balancer', {}, { every });
  return (
    <Loaded query={status}>
      {(data) =>
        data.supported ? (
          <Details status={data} />
        ) : (
          <Empty title="This cluster has no balancer" text={`${sentence(data.reason)} This command balances it once.`}
            command={klamm('cluster rebalance')} />
        )
      }
    </Loaded>
  );
}
