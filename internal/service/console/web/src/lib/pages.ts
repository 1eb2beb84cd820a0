import { useGet } from './api';
import { useSession } from './session';

/** The pages that need no right, and so are offered at once. */
const forAnybody = new Set([
  'overview', 'topics', 'groups', 'queues', 'transactions', 'schemas', 'streams', 'sql',
  'nodes', 'nodes/nodes', 'nodes/placement',
]);

/** Returns the pages that the user may not open, or undefined until the server has answered. After a failure, it is none. */
function useClosedPages(): string[] | undefined {
  const enabled = useSession().requires_login;
  const closed = useGet<string[]>('/pages/closed', {}, { every: 10_000, enabled });
  return enabled && !closed.isFetched ? undefined : (closed.data ?? []);
}

/** Reports whether useMayOpen has its answers. */
export function usePagesKnown(): boolean {
  return useClosedPages() !== undefined;
}

/** Returns a function that reports whether to offer a page, such as backups or security/acls. */
export function useMayOpen(): (page: string) => boolean {
  const closed = useClosedPages();
  return (page) => (closed ? !closed.includes(page) : forAnybody.has(page));
}
