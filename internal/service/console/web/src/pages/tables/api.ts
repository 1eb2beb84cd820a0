import type { Int64 } from '../../lib/api';
import { klamm, type Flags } from '../../lib/command';
import { href } from '../../lib/router';
import { useSession } from '../../lib/session';

/** What a catalog says about a table. Lists leave out the columns. */
export interface Stored {
  location: string;
  catalog_uri?: string;
  columns?: { name: string; type: string }[];
  key?: string[];
  partition_by?: string[];
  rows: Int64;
  data_files: Int64;
  delete_files: Int64;
  bytes: Int64;
  snapshots: number;
  committed?: string;
}

/** A table in a list. */
export interface Row {
  name: string;
  connector: string;
  topics: string[];
  state: string;
  error?: string;
  warnings?: string[];
  lag: Int64 | null;
  /** Why stored or lag is missing. */
  unknown?: string;
  /** It is null until the first record, and while the store does not answer. */
  stored: Stored | null;
  /** The store does not answer. */
  unreadable?: boolean;
  /** Another connector writes a table with this name. */
  shared?: boolean;
}

/** How far a table has come in a partition. */
export interface Partition {
  topic: string;
  partition: number;
  next: Int64 | null;
  end: Int64 | null;
  lag: Int64 | null;
}

/** A table with the lines that read it. */
export interface Details extends Row {
  partitions?: Partition[];
  readers: { program: string; via: string; text: string }[];
  version: string;
}

/** Returns the address of a table's page. */
export function hrefOf({ name, connector, shared }: Row): string {
  return href(['tables', name], { connector: shared ? connector : undefined });
}

/** Returns a function that makes command lines of klamm table for the console's worker. */
export function useTableCommand(): (verb: string, args?: string[], flags?: Flags) => string {
  const { connect } = useSession();
  return (verb, args, flags) => klamm(`table ${verb}`, args, { ...flags, url: connect });
}
