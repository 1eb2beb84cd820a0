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
  /** The age of the service's last report if the next one is late, or 0. */
  silent_seconds?: number;
}

/** What a failover would cost now. It is null once no topic is left to fail over. */
export interface Verdict {
  at_risk: boolean;
  summary: string;
}

const tones: Record<string, Tone> = { copying: 'good', promoted: 'good', waiting: 'warning', stopped: 'error' };

/** Reports whether a row says that it is copying, although the service that would know has fallen silent. */
export function isDoubtful({ state, silent_seconds: silent }: Progress): boolean {
  return state === 'copying' && Boolean(silent);
}

function State({ of }: { of: Progress }): ReactNode {
  if (isDoubtful(of)) return <Status tone="warning">Unknown: the service has not reported for {duration(of.silent_seconds)}</Status>;

  const word = of.state.charAt(0).toUpperCase() + of.state.slice(1);
  return (
    <>
      <Status tone={tones[of.state] ?? 'muted'}>{of.reversed ? `${word} (reversed)` : word}</Status>
      {of.reason && <div>{sentence(of.reason)}</div>}
    </>
  );
}

/** Returns the columns that mirrors, topics and partitions share. */
export function progressColumns<T extends Progress>(): Column<T>[] {
  return [
    { title: 'State', kind: 'text', cell: (row) => <State of={row} /> },
    { title: 'Lag', kind: 'number', hint: 'Offsets that are not copied yet', cell: (row) => count(isDoubtful(row) ? null : row.lag) },
    {
      title: 'Behind', kind: 'number', hint: 'How long ago the source had only what is copied by now',
      cell: (row) => <Amount text={row.lag_seconds === 0 ? unknown : duration(row.lag_seconds)} />,
    },
  ];
}
