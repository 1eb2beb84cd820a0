import { useSyncExternalStore, type ReactNode } from 'react';
import { ApiError, queries } from '../lib/api';
import { time } from '../lib/format';
import { sentence } from '../lib/text';
import { Status } from '../ui/Text';

function subscribe(listener: () => void): () => void {
  // The cache also changes while other components render.
  return queries.getQueryCache().subscribe(() => queueMicrotask(listener));
}

/** Describes the outage that keeps data on the screen from being current, or returns ''. */
function describeOutage(): string {
  const failed = queries
    .getQueryCache()
    .getAll()
    .filter((query) => query.getObserversCount() > 0 && query.state.error instanceof ApiError && query.state.error.outage);
  const error = failed[0]?.state.error;
  if (!error) return '';
  const loaded = failed.map((query) => query.state.dataUpdatedAt).filter((at) => at > 0);
  const dated = loaded.length > 0 ? ` What you see is from ${time(Math.min(...loaded)).slice(11, 19)}.` : '';
  return `Connection lost. ${sentence(error.message)}${dated} Trying again…`;
}

/** A banner while the server or the cluster does not answer. */
export function Outage(): ReactNode {
  const outage = useSyncExternalStore(subscribe, describeOutage);
  return outage && <div className="outage" role="alert"><Status tone="warning">{outage}</Status></div>;
}
