import { useEffect, useReducer, useState } from 'react';
import { ApiError, apiURL, type Int64, type List } from '../../lib/api';
import { readEvents } from '../../lib/events';
import { readRange } from '../../lib/time';
import { resolved, written, type Search } from './search';
import { recordID, type RecordPreview } from './topic';

interface Progress {
  searched: number;
  total: Int64;
  cursor?: string;
  notes?: string[];
  /** Of the fields that the values have. */
  paths?: string[];
}

/** What a search or a tail has found so far. */
export interface Found {
  phase: 'searching' | 'done' | 'stopped' | 'live' | 'failed';
  rows: RecordPreview[];
  progress: Progress;
  error?: unknown;
  /** The rows are from before an outage, and go when the first answer arrives. */
  stale?: boolean;
  /** The newest records that have arrived during a pause, and how many there were in all. Without a pause, it is undefined. */
  held?: List<RecordPreview>;
  /** How many records the tail has seen. */
  arrived: number;
}

/** The end of a record's transaction. */
type Decision = Pick<RecordPreview, 'partition' | 'offset' | 'outcome'>;

type Change =
  | { event: 'begin' | 'retry' | 'stop' | 'pause' | 'resume' }
  | { event: 'page'; data: RecordPreview[] }
  | { event: 'progress' | 'done'; data: Progress; live: boolean }
  | { event: 'tail'; data: List<RecordPreview> }
  | { event: 'outcomes'; data: Decision[] }
  | { event: 'notes'; data: string[] }
  | { event: 'failed'; error: unknown };

/** A tail keeps no more rows, so that its memory stays flat. */
const maxLiveRows = 200;
const retryMs = 2000;
const initial: Found = { phase: 'searching', rows: [], progress: { searched: 0, total: 0 }, arrived: 0 };

/** Puts an update of a tail before older rows. It drops those if records between them were left out, which would hide a gap. */
function prepend(update: List<RecordPreview>, older: RecordPreview[]): RecordPreview[] {
  return update.total > update.items.length ? update.items : [...update.items, ...older].slice(0, maxLiveRows);
}

function decide(rows: RecordPreview[], decisions: Decision[]): RecordPreview[] {
  const outcomes = new Map(decisions.map((decision) => [recordID(decision), decision.outcome]));
  return rows.map((row) => (outcomes.has(recordID(row)) ? { ...row, outcome: outcomes.get(recordID(row)) } : row));
}

function reduce(old: Found, change: Change): Found {
  const found = old.stale && 'data' in change ? initial : old;
  switch (change.event) {
    case 'begin':
      return initial;
    case 'retry':
      return { ...found, stale: true };
    case 'page':
      return { ...found, rows: [...found.rows, ...change.data] };
    case 'progress':
      return { ...found, progress: change.data };
    case 'done':
      return { ...found, progress: change.data, phase: change.live ? 'live' : 'done' };
    case 'tail': {
      const arrived = found.arrived + change.data.total;
      if (!found.held) return { ...found, arrived, rows: prepend(change.data, found.rows) };
      return { ...found, arrived, held: { items: prepend(change.data, found.held.items), total: found.held.total + change.data.total } };
    }
    case 'outcomes': {
      const held = found.held && { ...found.held, items: decide(found.held.items, change.data) };
      return { ...found, rows: decide(found.rows, change.data), held };
    }
    case 'notes':
      return { ...found, progress: { ...found.progress, notes: change.data } };
    case 'pause':
      return found.held || found.phase !== 'live' ? found : { ...found, held: { items: [], total: 0 } };
    case 'resume':
      return found.held ? { ...found, rows: prepend(found.held, found.rows), held: undefined } : found;
    case 'stop':
      return found.phase === 'searching' ? { ...found, phase: 'stopped' } : found;
    case 'failed':
      return { ...found, phase: 'failed', error: change.error };
  }
}

/** A search with its controls. */
export interface Records extends Found {
  again: () => void;
  stop: () => void;
  pause: () => void;
  resume: () => void;
}

interface Options {
  order: string;
  cursor: string;
  live: boolean;
  /** Names the partitions that cannot be read. The search runs again when that changes. */
  unread: string;
}

/** Runs a search from a cursor, and with live follows the topic afterwards. After an outage, it starts again by itself. */
export function useRecords(search: Search, { order, cursor, live, unread }: Options): Records {
  const [found, dispatch] = useReducer(reduce, initial);
  const [run, setRun] = useState({ stopped: '' });
  const url = apiURL('/records', { ...resolved(search), ...(live ? { live } : { order, cursor }) });
  const { problem } = readRange(search.range);
  useEffect(() => {
    if (problem !== undefined) {
      dispatch({ event: 'begin' });
      return dispatch({ event: 'failed', error: new Error(problem) });
    }
    if (run.stopped === url) return dispatch({ event: 'stop' });
    const abort = new AbortController();
    let retry: ReturnType<typeof setTimeout> | undefined;
    const read = (): void => {
      readEvents(url, undefined, abort.signal, (event, data) => dispatch({ event, data, live } as Change)).catch((error: unknown) => {
        if (abort.signal.aborted) return;
        dispatch({ event: 'failed', error });
        if (!(error instanceof ApiError && error.outage)) return;
        dispatch({ event: 'retry' });
        retry = setTimeout(read, retryMs);
      });
    };
    dispatch({ event: 'begin' });
    read();
    return () => {
      abort.abort();
      clearTimeout(retry);
    };
  }, [url, live, run, unread, problem]);
  useEffect(() => {
    if (live) return;
    const again = (): void => setRun({ stopped: '' });
    addEventListener(written, again);
    return () => removeEventListener(written, again);
  }, [live]);
  return {
    ...found,
    again: () => setRun({ stopped: '' }),
    stop: () => setRun({ stopped: url }),
    pause: () => dispatch({ event: 'pause' }),
    resume: () => dispatch({ event: 'resume' }),
  };
}
