import { X } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { oneLine } from '../lib/text';
import { Failure } from './States';
import { Status } from './Text';

const eventName = 'announce';
const shownMs = 6000;

type Announcement = { message: string } | { error: unknown };

/** Says for a few seconds what was done. */
export function announce(message: string): void {
  dispatchEvent(new CustomEvent<Announcement>(eventName, { detail: { message } }));
}

/** Shows a failure that has no place on the page, until the user dismisses it or something else is announced. */
export function announceFailure(error: unknown): void {
  dispatchEvent(new CustomEvent<Announcement>(eventName, { detail: { error } }));
}

/** Shows what is announced, and every failure that no code has handled. */
export function Toast(): ReactNode {
  const [last, setLast] = useState<Announcement>();
  useEffect(() => {
    const listening = new AbortController();
    addEventListener(eventName, (event) => setLast((event as CustomEvent<Announcement>).detail), listening);
    addEventListener('unhandledrejection', (event) => setLast({ error: event.reason }), listening);
    return () => listening.abort();
  }, []);

  useEffect(() => {
    if (!last || 'error' in last) return undefined;

    const timer = setTimeout(() => setLast(undefined), shownMs);
    return () => clearTimeout(timer);
  }, [last]);

  return (
    <output className="toast" aria-label="Result">
      {last && 'message' in last && last.message && <Status tone="good">{oneLine(last.message)}</Status>}
      {last && 'error' in last && (
        <div className="failed">
          <Failure error={last.error} />
          <button type="button" className="icon" aria-label="Dismiss" onClick={() => setLast(undefined)}><X /></button>
        </div>
      )}
    </output>
  );
}
