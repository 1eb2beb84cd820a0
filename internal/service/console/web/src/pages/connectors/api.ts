import type { Int64 } from '../../lib/api';
import { klamm, type Flags } from '../../lib/command';
import { useSession } from '../../lib/session';

/** A connector's keys with their values. Secrets are masked. */
export type Config = Record<string, string>;

/** The status of a connector or a task. A running one with a trace waits for an outage to end. */
export interface Job {
  state: string;
  worker_id: string;
  trace?: string;
  warnings?: string[];
  progress?: { step: string; done: Int64; total: Int64 };
}

/** A task of a connector. */
export interface Task extends Job {
  id: number;
}

/** A connector with its tasks. */
export interface Details {
  type: string;
  connector: Job;
  tasks: Task[] | null;
  topics: string[] | null;
  config: Config;
  /** That of the configuration. */
  version: string;
  notes?: string[];
  /** Why the connector runs in Java. Others lack it. */
  runtime_reason?: string;
}

/** The key that names a connector's plugin. */
export const classKey = 'connector.class';

/** Returns a class without its package. */
export function shortClass(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1);
}

/** Returns a function that makes command lines of klamm connect for the console's worker. */
export function useConnectCommand(): (verb: string, args?: string[], flags?: Flags) => string {
  const { connect } = useSession();
  return (verb, args, flags) => klamm(`connect ${verb}`, args, { ...flags, url: connect });
}
