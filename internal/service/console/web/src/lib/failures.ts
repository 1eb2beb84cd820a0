import { useLayoutEffect } from 'react';
import { queries } from './api';

/** How many components show each error. */
const shown = new Map<unknown, number>();
const changes = new EventTarget();

function countShown(error: unknown, change: number): void {
  const total = (shown.get(error) ?? 0) + change;
  if (total > 0) shown.set(error, total);
  else shown.delete(error);

  changes.dispatchEvent(new Event('change'));
}

/** Records that a component shows an error, so that the banner above the page does not repeat it. */
export function useShown(error: unknown): void {
  useLayoutEffect(() => {
    countShown(error, 1);
    return () => countShown(error, -1);
  }, [error]);
}

/** A GET that the screen depends on, and whose latest try has failed. */
export interface FailedQuery {
  error: Error;
  /** When it last had an answer, or 0. */
  loadedAt: number;
  isShown: boolean;
}

/** Returns the failed GETs of the screen. */
export function failedQueries(): FailedQuery[] {
  const active = queries.getQueryCache().getAll().filter((query) => query.isActive());
  return active.flatMap(({ state: { error, dataUpdatedAt } }) =>
    error ? [{ error, loadedAt: dataUpdatedAt, isShown: shown.has(error) }] : []);
}

/** Calls a listener when failedQueries may have changed, and returns a function that ends this. */
export function watchFailures(listener: () => void): () => void {
  const later = (): void => queueMicrotask(listener); // both also change while other components render
  const unsubscribe = queries.getQueryCache().subscribe(later);
  changes.addEventListener('change', later);

  return () => {
    unsubscribe();
    changes.removeEventListener('change', later);
  };
}
