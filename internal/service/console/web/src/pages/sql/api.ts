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

/** Returns a function that makes the command line that runs a script on the console's SQL server. */
export function useSQLCommand(): (script: string) => string {
  const { sql } = useSession();
  return (script) => klamm('sql', [script], { server: sql });
}
