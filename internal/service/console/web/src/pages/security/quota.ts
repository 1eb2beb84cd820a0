import type { Int64 } from '../../lib/api';
import type { Flags } from '../../lib/command';
import { bytes } from '../../lib/format';

/** Whose quota it is: names by their types. Null stands for all that have no quota of their own. */
export type Entity = Partial<Record<'user' | 'client-id' | 'ip', string | null>>;

/** Kafka's name of a limit. */
export type LimitKey = 'producer_byte_rate' | 'consumer_byte_rate' | 'request_percentage' | 'controller_mutation_rate' | 'connection_creation_rate';

/** The limits of an entity. */
export type Quota = Record<LimitKey, Int64 | null> & { entity: Entity };

/** A kind of limit. */
export interface Limit {
  flag: string;
  key: LimitKey;
  title: string;
  hint: string;
  format: (value: Int64) => string;
}

const bytesPerSecond = (value: Int64): string => `${bytes(value)}/s`;

/** All kinds of limits. Only addresses have the last, and they have no other. */
export const limits: Limit[] = [
  { flag: 'produce', key: 'producer_byte_rate', title: 'Produce', hint: 'Bytes per second, such as 10MiB', format: bytesPerSecond },
  { flag: 'consume', key: 'consumer_byte_rate', title: 'Consume', hint: 'Bytes per second, such as 50MiB', format: bytesPerSecond },
  { flag: 'request-time', key: 'request_percentage', title: 'Request time', hint: 'Percent of one processor', format: (value) => `${value} %` },
  { flag: 'partitions', key: 'controller_mutation_rate', title: 'Partitions', hint: 'Created or deleted per second', format: (value) => `${value} /s` },
  { flag: 'connections', key: 'connection_creation_rate', title: 'Connections', hint: 'Opened per second', format: (value) => `${value} /s` },
];

/** Returns the flags that name an entity in a command. */
export function entityFlags(entity: Entity): Flags {
  return Object.fromEntries(Object.entries(entity).map(([type, name]) => (name === null ? [`${type}-default`, true] : [type, name])));
}

/** Names an entity in a sentence. */
export function entityText(entity: Entity): string {
  const nouns = [['user', 'user'], ['client-id', 'client id'], ['ip', 'address']] as const;
  return nouns
    .filter(([type]) => entity[type] !== undefined)
    .map(([type, noun]) => (entity[type] === null ? `the default ${noun}` : `${noun} ${entity[type]}`))
    .join(' with ');
}
