import type { Int64, Problem } from '../../lib/api';

/** A group in a list. */
export interface GroupSummary {
  group: string;
  state: string;
  type: string;
  members: number | null;
  lag: Int64 | null;
  lag_seconds: number | null;
  /** The partitions without a leader, which the lag leaves out. */
  unknown_partitions?: string[];
  /** The SQL query that runs as this group. */
  query?: string;
}

/** Where a group is in a partition. Negative offsets are unknown. */
export interface GroupOffset {
  topic: string;
  partition: number;
  committed_offset: Int64;
  start_offset: Int64;
  end_offset: Int64;
  lag: Int64;
  lag_seconds: number | null;
  client_id?: string;
  note?: string;
}

/** A member of a group. */
export interface Member {
  member_id: string;
  instance_id: string | null;
  client_id: string;
  host: string;
  assigned: { topic: string; partitions: number[] | null }[] | null;
}

/** A group of any type. */
export interface Group {
  version: string;
  group: string;
  state: string;
  type: string;
  protocol_type: string;
  coordinator: number;
  lag: Int64;
  lag_seconds: number | null;
  unknown_partitions?: string[];
  query?: string;
  members: Member[];
  offsets: GroupOffset[];
}

/** The change of a group's offset in a partition. -1 stands for no offset. */
export interface Move {
  topic: string;
  partition: number;
  from_offset: Int64;
  to_offset: Int64;
  start_offset: Int64;
  end_offset: Int64;
  records_again: Int64;
  records_skipped: Int64;
  note?: string;
}

/** The preview of a seek. */
export interface SeekPlan {
  version: string;
  moves: Move[];
  busy: Problem | null;
}

/** Returns the noun of the commands for a group. */
export function commandNoun(group: Group): string {
  return group.type === 'share' ? 'share' : 'group';
}

/** Returns the value of --to that leads to one end of some moves. */
export function targetOf(moves: Move[], end: 'from_offset' | 'to_offset'): string {
  return moves.map((move) => `${move.topic}:${move.partition}=${Number(move[end]) < 0 ? 'none' : move[end]}`).join(',');
}
