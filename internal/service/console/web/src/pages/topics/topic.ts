import type { Int64 } from '../../lib/api';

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
  healthy: boolean;
  health: string;
  records: Int64;
  bytes: Int64;
  records_per_second: number | null;
  partitions: Partition[];
  is_delay_topic: boolean;
}

/** The beginning of a key or a value. */
export interface Excerpt {
  text: string;
  /** The bytes are not UTF-8, so text has their digits. */
  hex?: boolean;
  cut?: boolean;
  /** The text is JSON that was converted with a schema. */
  decoded?: boolean;
  bytes: number;
}

/** A record. Only the side panel gets its headers. */
export interface RecordPreview {
  partition: number;
  offset: Int64;
  timestamp: Int64;
  key: Excerpt | null;
  value: Excerpt | null;
  headers?: { key: Excerpt; value: Excerpt | null }[];
  header_count: number;
  problem?: string;
}

/** Returns how the URL names a record. */
export function recordID(record: RecordPreview): string {
  return `${record.partition}:${record.offset}`;
}
