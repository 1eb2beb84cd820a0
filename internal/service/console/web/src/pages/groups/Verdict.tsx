import { keepPreviousData, useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { post, type Int64 } from '../../lib/api';
import { count, listed, unknown } from '../../lib/format';
import { sentence } from '../../lib/text';
import { causeStates, type Cause } from '../../ui/Explanation';
import { Status } from '../../ui/Text';

/** The verdict on a group: undefined while it is being found, and null if there is none. */
export type Found = Cause | null | undefined;

/** Returns a function with the worst cause that the page of each group shows. Finding that can take seconds. */
export function useVerdicts(names: string[]): (name: string) => Found {
  const sorted = names.toSorted();
  const { data, isError, isPlaceholderData } = useQuery({
    queryKey: ['verdicts', sorted],
    queryFn: ({ signal }) => post<Record<string, Cause>>('/groups/verdicts', { names: sorted }, signal),
    enabled: names.length > 0,
    placeholderData: keepPreviousData,
    refetchInterval: 5000,
  });

  return (name) => {
    if (isError) return null; // an old verdict must not look current
    if (data && Object.hasOwn(data, name)) return data[name];
    return data && !isPlaceholderData ? null : undefined;
  };
}

/** Whether a group moves. The pointer shows why. */
export function Verdict({ of }: { of: Found }): ReactNode {
  if (of === undefined) return <Status tone="muted">Checking…</Status>;
  if (of === null) return unknown;

  const [tone, word] = causeStates[of.state];
  return <span title={sentence(of.why)}><Status tone={tone}>{word}</Status></span>;
}

/** A lag in records, with the partitions that it leaves out. */
export function Lag({ lag, without }: { lag: Int64 | null; without?: string[] | null }): ReactNode {
  if (!without?.length) return count(lag);

  return <Status tone="warning">{count(lag)} without {listed(without)}</Status>;
}
