import { useQuery } from '@tanstack/react-query';
import { get, queryString } from './api';

/** A change that the user may or may not make. */
export interface Change {
  /** The route that makes it. */
  action: string;
  /** The name of what it changes, unless the user has yet to choose that. */
  on?: string;
  /** The topics of a group or an application. */
  topics?: string[];
}

const recheckMs = 10_000;

/** Reports whether to offer a change. If the cluster has never answered, it is offered: it may be what mends an outage. */
export function useAllowed({ action, on, topics }: Partial<Change>): boolean {
  const params = { action, name: on, topics: [...new Set(topics)].join(',') };
  const answer = useQuery({
    queryKey: ['/allowed', queryString(params)],
    queryFn: ({ signal, client, queryKey }) =>
      get<boolean>('/allowed', params, signal).catch(() => client.getQueryData<boolean>(queryKey) ?? true),
    enabled: action !== undefined,
    staleTime: recheckMs,
    refetchInterval: recheckMs,
  });
  return action === undefined || answer.data === true;
}
