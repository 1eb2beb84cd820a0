import { csv, type Cell } from '../../lib/csv';

/** A row. Its cells are JSON texts, which are never parsed into numbers. */
export interface Row {
  cells: string[];
  deleted?: boolean;
}

/** The rows of a statement. */
export interface Rows {
  columns: { name: string; type: string }[];
  /** Rows keep coming, and only the newest are kept. */
  live: boolean;
  rows: Row[];
  /** Counts all rows, also those that were not kept. */
  total: number;
  /** The statement has ended by itself. It was neither stopped nor cut off, and has not failed. */
  hasEnded?: boolean;
}

/** What a script has returned so far: its messages, and its results in order. */
export interface Outcome {
  notes: { warning: boolean; text: string }[];
  results: Rows[];
  /** How many of the first had to make room for later ones. */
  omitted: { result: number; message: number };
}

/** The outcome before the first event. */
export const noOutcome: Outcome = { notes: [], results: [], omitted: { result: 0, message: 0 } };

/** How many rows of a live query are kept. */
export const maxLiveRows = 1000;
const maxLiveCharacters = 8 << 20;
const maxNotes = 100;
const maxResults = 10;

function newest(rows: Row[]): Row[] {
  let size = 0;
  const dropped = rows.findLastIndex((row, i) => {
    size += row.cells.reduce((sum, cell) => sum + cell.length, 0);
    return rows.length - i > maxLiveRows || (size > maxLiveCharacters && i < rows.length - 1);
  });
  return rows.slice(dropped + 1);
}

/** Returns an outcome with one more event of the server. */
export function withEvent(outcome: Outcome, event: string, data: unknown): Outcome {
  const last = outcome.results.at(-1);
  const { omitted } = outcome;

  if (event === 'message' || event === 'warning') {
    const notes = [...outcome.notes, { warning: event === 'warning', text: data as string }];
    const message = omitted.message + Math.max(notes.length - maxNotes, 0);
    return { ...outcome, notes: notes.slice(-maxNotes), omitted: { ...omitted, message } };
  }

  if (event === 'columns') {
    const results = [...outcome.results, { ...(data as Pick<Rows, 'columns' | 'live'>), rows: [], total: 0 }];
    const result = omitted.result + Math.max(results.length - maxResults, 0);
    return { ...outcome, results: results.slice(-maxResults), omitted: { ...omitted, result } };
  }

  if (event === 'complete' && last) return { ...outcome, results: outcome.results.with(-1, { ...last, hasEnded: true }) };
  if (event !== 'rows' || !last) return outcome;
  const batch = data as { rows: Row[]; skipped: number };
  const rows = batch.skipped > 0 ? batch.rows : last.rows.concat(batch.rows);
  const grown = { ...last, rows: last.live ? newest(rows) : rows, total: last.total + batch.skipped + batch.rows.length };
  return { ...outcome, results: outcome.results.with(-1, grown) };
}

/** Returns the name of an export, which says if the file lacks rows of the statement. */
export function fileName({ hasEnded, rows, total }: Rows, extension: string): string {
  return hasEnded && rows.length === total ? `result.${extension}` : `result.incomplete.${extension}`;
}

/** Returns a cell as text: a string without its quotes, null as null, and anything else as its JSON. */
export function plain(cell: string): string | null {
  if (cell === 'null') return null;
  return cell.startsWith('"') ? (JSON.parse(cell) as string) : cell;
}

/** Returns the rows as CSV for a spreadsheet. */
export function asCSV({ columns, rows }: Rows): string {
  const cellOf = (cell: string): Cell => (/^[-\d]/.test(cell) ? { number: cell } : plain(cell));
  return csv([columns.map(({ name }) => name), ...rows.map(({ cells }) => cells.map(cellOf))]);
}

/** Returns the rows as klamm sql -o jsonl prints them. */
export function asJSONLines({ columns, rows }: Rows): string {
  const names = columns.map(({ name }) => JSON.stringify(name));
  return rows.map(({ cells, deleted }) => `{${cells.map((cell, i) => `${names[i]}:${cell}`).join(',')}${deleted ? ',"@tombstone":true' : ''}}\n`).join('');
}
