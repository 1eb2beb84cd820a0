import type { Int64 } from '../../lib/api';
import type { Flags } from '../../lib/command';
import { hostOf, trimName, userName } from './names';

/** Whose quota it is: names by their types. Null stands for all that have no quota of their own. */
export type Entity = Partial<Record<'user' | 'client-id' | 'ip', string | null>>;

/** Kafka's name of a limit. */
export type LimitKey = 'producer_byte_rate' | 'consumer_byte_rate' | 'request_percentage' | 'controller_mutation_rate' | 'connection_creation_rate';

/** The limits of an entity. The version is empty if it has none. */
export type Quota = Record<LimitKey, Int64 | null> & { entity: Entity; version: string };

/** A kind of limit. */
export interface Limit {
  flag: string;
  key: LimitKey;
  title: string;
  hint: string;
  format: (value: Int64) => string;
}

/** From the largest on. */
const units: [name: string, size: number][] = [
  ['TiB', 2 ** 40], ['TB', 1e12], ['GiB', 2 ** 30], ['GB', 1e9], ['MiB', 2 ** 20], ['MB', 1e6], ['KiB', 2 ** 10], ['kB', 1e3],
];

/** Returns a limit in bytes per second in the largest unit that needs no rounding, so that typing it sets the same limit. */
export function exactRate(value: Int64): string {
  const rate = Number(value);
  const [name, size] = units.find(([, unit]) => rate >= unit && rate % unit === 0) ?? ['B', 1];
  return `${rate / size} ${name}/s`;
}

/** All kinds of limits. Only addresses have the last, and they have no other. */
export const limits: Limit[] = [
  { flag: 'produce', key: 'producer_byte_rate', title: 'Produce', hint: 'Bytes per second, such as 10MiB', format: exactRate },
  { flag: 'consume', key: 'consumer_byte_rate', title: 'Consume', hint: 'Bytes per second, such as 50MiB', format: exactRate },
  { flag: 'request-time', key: 'request_percentage', title: 'Request time', hint: 'Percent of one processor', format: (value) => `${value} %` },
  { flag: 'partitions', key: 'controller_mutation_rate', title: 'Partitions', hint: 'Created or deleted per second', format: (value) => `${value} /s` },
  { flag: 'connections', key: 'connection_creation_rate', title: 'Connections', hint: 'Opened per second', format: (value) => `${value} /s` },
];

/** Returns an entity with the names that were meant. */
export function cleanEntity(typed: Entity): Entity {
  const clean = { user: userName, 'client-id': trimName, ip: hostOf };
  const types = Object.keys(typed) as (keyof Entity)[];
  return Object.fromEntries(types.map((type) => [type, typed[type] && clean[type](typed[type])]));
}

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
