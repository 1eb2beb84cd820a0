import { klamm, type Flags } from '../../lib/command';
import { useSession } from '../../lib/session';

/** A version of another subject that a schema uses. */
export interface Reference {
  name: string;
  subject: string;
  version: number;
}

/** A version of a subject. */
export interface Version {
  subject: string;
  version: number;
  id: number;
  type: string;
  deleted: boolean;
  references: Reference[];
  schema: string;
}

/** The numbers of a subject's versions. Those that are not live are soft-deleted. */
export interface History {
  versions: number[];
  live: number[];
  /** What actions on the subject send as seen. */
  version: string;
}

/** The compatibility level that applies to a subject, and where it is set. */
export interface Compatibility {
  level: string;
  source: 'subject' | 'default';
  version: string;
}

/** The names of the formats, by the registry's codes. */
export const formats: Record<string, string> = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' };

/** Returns a function that makes command lines of klamm schema for the console's registry. */
export function useSchemaCommand(): (verb: string, args?: string[], flags?: Flags) => string {
  const { registry } = useSession();
  return (verb, args, flags) => klamm(`schema ${verb}`, args, { ...flags, registry });
}
