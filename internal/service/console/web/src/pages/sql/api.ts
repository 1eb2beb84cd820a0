import { klamm } from '../../lib/command';
import { useSession } from '../../lib/session';

/** A stream, a table or a topic. spelled is its name as a statement has to write it. */
export interface Source {
  name: string;
  kind: string;
  spelled: string;
}

/** A column of a source. */
export interface SourceColumn {
  name: string;
  type: string;
  spelled: string;
}

/** A place in a script, counted from 1. Columns count code points. */
export interface Place {
  line: number;
  column: number;
}

/** A dialect of SQL, as klamm sql --dialect calls it. */
export type Dialect = 'standard' | 'ksql';

/** Returns a name as a statement can write it, whatever characters it has. */
export function quoted(name: string): string {
  return `\`${name.replaceAll('`', '``')}\``;
}

/** Returns a function that makes the command line that runs a script on the console's SQL server. */
export function useSQLCommand(): (script: string, dialect?: Dialect) => string {
  const { sql } = useSession();
  return (script, dialect) => klamm('sql', [script], { dialect: dialect === 'ksql' && dialect, server: sql });
}
