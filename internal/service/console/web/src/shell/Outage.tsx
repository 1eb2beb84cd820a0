import { useSyncExternalStore, type ReactNode } from 'react';
import { isOutage, problemOf } from '../lib/api';
import { failedQueries, watchFailures } from '../lib/failures';
import { time } from '../lib/format';
import { sentence } from '../lib/text';
import { Status } from '../ui/Text';

/** These errors are answers: there is no such thing, the feature is off, or the user may not see it. */
const answers = ['K1003', 'K1013', 'K1015'];

/** Describes the outage that keeps data on the screen from being current, or returns ''. */
function describeOutage(): string {
  const failed = failedQueries().filter(({ error }) => isOutage(error));
  if (!failed[0]) return '';

  const loaded = failed.map(({ loadedAt }) => loadedAt).filter((at) => at > 0);
  const dated = loaded.length > 0 ? ` What you see is from ${time(Math.min(...loaded)).slice(11, 19)}.` : '';
  return `Connection lost. ${sentence(failed[0].error.message)}${dated} Trying again…`;
}

/** Describes a failure that no part of the page shows, or returns ''. Without this, its data would look like nothing. */
function describeUnshown(): string {
  const failed = failedQueries().find(({ error, isShown }) => !isShown && !answers.includes(problemOf(error).code));
  return failed ? `This page is incomplete. ${sentence(failed.error.message)}` : '';
}

/** A banner while the server or the cluster does not answer, or a part of the page could not be loaded. */
export function Outage(): ReactNode {
  const text = useSyncExternalStore(watchFailures, () => describeOutage() || describeUnshown());
  return text && <div className="outage" role="alert"><Status tone="warning">{text}</Status></div>;
}
