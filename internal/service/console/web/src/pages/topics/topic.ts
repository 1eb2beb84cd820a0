import { useGet, type Int64, type Query } from '../../lib/api';
import { useSession } from '../../lib/session';

/** A partition of a topic. */
export interface Partition {
  partition: number;
  leader: number;
  replicas: number[];
  isr: number[] | null;
  start_offset: Int64;
  end_offset: Int64;
  bytes: Int64;
  last_record_time: string | null;
}

/** A topic in detail. */
export interface Topic {
  name: string;
  /** Differs for a new topic with the same name, and after partitions were added. */
  version: string;
  healthy: boolean;
  health: string;
  records: Int64;
  bytes: Int64;
  records_per_second: number | null;
  partitions: Partition[];
  /** The partitions that the numbers leave out. */
  unread_partitions?: number[];
  is_delay_topic: boolean;
  /** The tabs that the user lacks the rights for. */
  closed_tabs: string[];
  /** What keys and values are decoded as, unless the user chooses. */
  format: string;
}

/** A topic in a list. Its numbers are null if they are unknown. */
export interface TopicSummary {
  name: string;
  partitions: number;
  replicas: number;
  /** Which partitions have no leader or replicas out of sync. unavailable says that clients notice it. */
  problem?: string;
  unavailable?: boolean;
  unread_partitions?: number[];
  records: Int64 | null;
  records_per_second: number | null;
  bytes: Int64 | null;
  retention_ms: Int64 | null;
  cleanup_policy: string | null;
}

/** The beginning of a key or a value. */
export interface Excerpt {
  text: string;
  /** The bytes are not UTF-8, so text has their digits. */
  hex?: boolean;
  cut?: boolean;
  /** The text is JSON that was converted from another format. */
  decoded?: boolean;
  bytes: number;
}

/** What has become of a record's transaction. */
export type Outcome = 'committed' | 'aborted' | 'open' | 'unknown';

/** A record. Only the side panel gets its headers and its version. */
export interface RecordPreview {
  partition: number;
  offset: Int64;
  timestamp: Int64;
  key: Excerpt | null;
  value: Excerpt | null;
  headers?: { key: Excerpt; value: Excerpt | null }[];
  version?: string;
  header_count: number;
  problem?: string;
  outcome?: Outcome;
  /** The JSON for each column of the search, or null if the value lacks that field. */
  fields?: (Excerpt | null)[];
}

/** Returns how the URL names a record. */
export function recordID(record: Pick<RecordPreview, 'partition' | 'offset'>): string {
  return `${record.partition}:${record.offset}`;
}

/** Asks whether a topic's keys and its values have a schema. Without a registry, it asks nothing. */
export function useSchemas(topic: string): Query<{ key: boolean; value: boolean }> {
  return useGet('/topic/schemas', { name: topic }, { enabled: useSession().registry !== '' });
}
