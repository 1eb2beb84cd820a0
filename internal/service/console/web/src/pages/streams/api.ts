import type { Int64 } from '../../lib/api';
import type { TopicSummary } from '../topics/topic';

/** A node of a topology. */
export interface TopologyNode {
  kind: 'topic' | 'subtopology' | 'processor' | 'store';
  name: string;
  subtopology: string;
  changelog: string;
}

/** What the brokers know of an application's topology. Edges have the indexes of nodes. */
export interface Topology {
  nodes: TopologyNode[];
  edges: { from: number; to: number }[];
  described: boolean;
}

/** An instance of an application. Only the members of a streams group report their tasks. */
export interface Member {
  member_id: string;
  client_id: string;
  host: string;
  partitions: number;
  tasks?: { active: string[]; standby: string[]; warmup: string[] };
}

/** How far an application is behind in a topic. */
export interface Input {
  topic: string;
  lag: Int64;
  lag_seconds: number | null;
}

/** The time by which an operator closes windows, in its slowest and its fastest task. It is named after a store. */
export interface Clock {
  name: string;
  slowest_time: string | null;
  fastest_time: string | null;
  late_records: Int64;
}

/** A stream processing application. */
export interface Details {
  group: string;
  /** The SQL query that it runs. */
  query?: string;
  /** The materialized views that it runs. */
  views: string[];
  /** The topics that its queries write. The graph may have more. */
  outputs: string[] | null;
  /** Why it cannot be reset, or ''. */
  no_reset: string;
  version: string;
  notes?: string[];
  clocks?: Clock[];
  topics: TopicSummary[];
  state: string;
  type: string;
  lag: Int64;
  /** The partitions that the lag leaves out. */
  unknown_partitions?: string[];
  members: Member[];
  inputs: Input[];
  internal_topics: { topic: string; kind: string; partitions: number }[];
  graph: Topology;
}
