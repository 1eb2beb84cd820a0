import type { ReactNode } from 'react';
import type { Int64 } from '../../lib/api';
import { bytes, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Status } from '../../ui/Text';
import './nodes.css';

/** How often the pages of this section ask again, in milliseconds. */
export const every = 3000;

/** A node with the number of its replicas. */
export interface NodeCounts {
  node_id: number;
  host: string;
  port: number;
  rack: string;
  controller: boolean;
  fenced: boolean;
  /** It does not answer, and there is no controller to fence it. */
  silent?: boolean;
  partitions_led: number;
  replicas: number;
  replicas_out_of_sync: number;
  bytes: Int64 | null;
}

/** A log directory, and the disk that it is on. */
export interface LogDir {
  directory: string;
  partitions: number;
  bytes: Int64;
  total_bytes: Int64 | null;
  usable_bytes: Int64 | null;
  error: string;
}

/** A node with its disks. */
export interface Node extends NodeCounts {
  log_dirs: LogDir[];
  /** It takes no new replicas. */
  cordoned: boolean;
}

/** Returns the address at which clients reach a node. */
export function address(node: NodeCounts): string {
  return node.host === '' ? unknown : `${node.host.includes(':') ? `[${node.host}]` : node.host}:${node.port}`;
}

/** The state of a node. */
export function NodeStatus({ node }: { node: Node }): ReactNode {
  if (node.fenced || node.silent) return <Status tone="error">Down</Status>;
  if (node.log_dirs.some((dir) => dir.error !== '')) return <Status tone="error">Disk failed</Status>;
  if (node.cordoned) return node.replicas > 0 ? <Status tone="warning">Draining</Status> : <Status tone="muted">Drained</Status>;
  return node.replicas_out_of_sync > 0 ? <Status tone="warning">Out of sync</Status> : <Status tone="good">Up</Status>;
}

/** A thin bar that is filled to a fraction, beside the text that says the same. */
export function Gauge({ fraction, tone, children }: { fraction: number; tone?: 'warning' | 'error'; children: ReactNode }): ReactNode {
  return (
    <span className="gauge">
      <span className={`gauge-bar ${tone ?? ''}`} aria-hidden><span style={{ width: `${Math.min(fraction, 1) * 100}%` }} /></span>
      {children}
    </span>
  );
}

function used(dir: LogDir): number {
  return 1 - Number(dir.usable_bytes) / Number(dir.total_bytes);
}

/** How full the fullest disk of some log directories is. Directories may share a disk, so they are not added up. */
export function DiskUse({ dirs }: { dirs: LogDir[] }): ReactNode {
  const known = dirs.filter((dir) => Number(dir.total_bytes) > 0);
  const most = Math.max(...known.map(used));
  const fullest = known.find((dir) => used(dir) === most);
  if (!fullest) return unknown;
  return (
    <Gauge fraction={most} tone={most >= 0.95 ? 'error' : most >= 0.85 ? 'warning' : undefined}>
      <span>{Math.round(most * 100)} % <span className="muted">· {bytes(fullest.usable_bytes)} free</span></span>
    </Gauge>
  );
}

/** Links to nodes, in order. */
export function NodeLinks({ ids }: { ids: number[] | null }): ReactNode {
  if (!ids?.length) return unknown;
  return <span className="node-links">{ids.map((id) => <Link key={id} to={href(['nodes', id])} aria-label={`Node ${id}`}>{id}</Link>)}</span>;
}
