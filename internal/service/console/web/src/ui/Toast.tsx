import { useEffect, useState, type ReactNode } from 'react';
import { oneLine } from '../lib/text';
import { Status } from './Text';

const eventName = 'announce';
const shownMs = 6000;

/** Says for a few seconds what was done. */
export function announce(message: string): void {
  dispatchEvent(new CustomEvent(eventName, { detail: { message } }));
}

/** Shows what announce says. */
export function Toast(): ReactNode {
  const [last, setLast] = useState<{ message: string }>();
  useEffect(() => {
    const show = (event: Event): void => setLast((event as CustomEvent<{ message: string }>).detail);
    addEventListener(eventName, show);
    return () => removeEventListener(eventName, show);
  }, []);
  useEffect(() => {
    const timer = setTimeout(() => setLast(undefined), shownMs);
    return () => clearTimeout(timer);
  }, [last]);
  return <output className="toast" aria-label="Result">{last?.message && <Status tone="good">{oneLine(last.message)}</Status>}</output>;
}
