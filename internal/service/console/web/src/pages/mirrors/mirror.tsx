import type { ReactNode } from 'react';
import type { Int64 } from '../../lib/api';
import { count, duration, unknown } from '../../lib/format';
import { sentence } from '../../lib/text';
import type { Column } from '../../ui/Table';
import { Amount, Status, type Tone } from '../../ui/Text';

/** How a mirror, a topic or a partition is doing. lag is null while it is unknown. */
export interface Progress {
  state: string;
  reason: string;
  lag: Int64 | null;
  lag_seconds: number;
  reversed?: boolean;
}

/** What a failover would cost now. It is null once no topic is left to fail over. */
export interface Verdict {
  at_risk: boolean;
  summary: string;
}

const tones: Record<string, Tone> = { copying: 'good', promoted: 'good', waiting: 'warning', stopped: 'error' };

function State({ of: { state, reversed } }: { of: Progress }): ReactNode {
  const word = state.charAt(0).toUpperCase() + state.slice(1);
  return <Status tone={tones[state] ?? 'muted'}>{reversed ? `${word} (reversed)` : word}</Status>;
}

/** Returns the columns that mirrors, topics and partitions share. */
export function progressColumns<T extends Progress>(): Column<T>[] {
  return [
    { title: 'State', cell: (row) => <State of={row} /> },
    { title: 'Lag', kind: 'number', hint: 'Offsets that are not copied yet', cell: (row) => count(row.lag) },
    {
      title: 'Behind', kind: 'number', hint: 'How long ago the source had only what is copied by now',
      cell: (row) => <Amount text={row.lag_seconds === 0 ? unknown : duration(row.lag_seconds)} />,
    },
    { title: 'Reason', kind: 'text', cell: (row) => row.reason && sentence(row.reason) },
  ];
}
