import { useEffect, useRef, useState } from 'react';
import { apiURL, problemOf, refresh } from '../../lib/api';
import { readEvents } from '../../lib/events';
import type { Place } from './api';
import { noOutcome, withEvent, type Outcome } from './result';
import type { Script } from './useDraft';

/** One run of a script. */
export interface Run extends Outcome {
  id: number;
  script: Script;
  running: boolean;
  stopped?: boolean;
  error?: unknown;
  /** Where the error is. */
  place?: Place;
  /** The statements that the user has to confirm before any runs. */
  unconfirmed?: string;
}

/** Runs one script at a time. Leaving the page stops it. clear forgets a run, unless another has replaced it. */
export function useScript(): { run?: Run; start: (script: Script, confirmed?: boolean) => void; stop: () => void; clear: (id: number) => void } {
  const [run, setRun] = useState<Run>();
  const current = useRef<{ id: number; abort?: AbortController }>({ id: 0 });
  const stop = (): void => current.current.abort?.abort();
  useEffect(() => () => current.current.abort?.abort(), []);
  const start = (script: Script, confirmed = false): void => {
    stop();
    const [id, abort] = [current.current.id + 1, new AbortController()];
    current.current = { id, abort };
    const update = (change: (old: Run) => Partial<Run>): void => setRun((old) => (old?.id === id ? { ...old, ...change(old) } : old));
    const onEvent = (event: string, data: unknown): void => {
      if (event === 'message') refresh(); // the statement may have changed the sources
      update((old) => (event === 'mistake' ? { place: data as Place } : withEvent(old, event, data)));
    };
    const ending = (error: unknown): Partial<Run> => {
      if (abort.signal.aborted) return { stopped: true };
      return problemOf(error).code === 'K1004' && !confirmed ? { unconfirmed: problemOf(error).why } : { error };
    };
    setRun({ id, script, running: true, ...noOutcome });
    void readEvents(apiURL('/sql/run'), { sql: script.text, dialect: script.dialect, confirmed }, abort.signal, onEvent)
      .then(() => ({}), ending)
      .then((end) => update(() => ({ ...end, running: false })));
  };
  return { run, start, stop, clear: (id) => setRun((old) => (old?.id === id ? undefined : old)) };
}
