import { useState, type ReactNode } from 'react';
import { duration, rate } from '../../lib/format';
import type { Group } from './group';

interface Reading {
  at: number;
  committed: number;
  end: number;
}

/** Consumers commit every five seconds by default, so a shorter time says nothing about their speed. */
const minSpanMs = 8000;
const maxSpanMs = 60_000;

function verdict(lag: number, read: number, written: number): string {
  if (read === 0) return 'It has committed nothing in that time.';
  if (read < 0.95 * written) return 'It falls further behind, and needs faster or more members.';
  return read > 1.05 * written ? `It catches up in about ${duration(lag / (read - written))}.` : 'It keeps pace, but does not catch up.';
}

/** Compares how fast a group with members reads with how fast records arrive. at is when the group was described. */
export function Trend({ group, at }: { group: Group; at: number }): ReactNode {
  const [readings, setReadings] = useState<Reading[]>([]);
  const sum = (field: 'committed_offset' | 'end_offset'): number => group.offsets.reduce((total, offset) => total + Number(offset[field]), 0);
  const now = { at, committed: sum('committed_offset'), end: sum('end_offset') };
  if (readings.at(-1)?.at !== at) {
    // Offsets go back after a seek, or when a partition is offline.
    setReadings([...readings.filter((old) => old.at > at - maxSpanMs && old.committed <= now.committed && old.end <= now.end), now]);
  }
  const first = readings[0];
  if (group.members.length === 0 || Number(group.lag) === 0) return null;
  if (!first || at - first.at < minSpanMs) return <p className="muted">Measuring whether it catches up…</p>;
  const seconds = (at - first.at) / 1000;
  const [read, written] = [(now.committed - first.committed) / seconds, (now.end - first.end) / seconds];
  return (
    <p>
      In the last {duration(Math.round(seconds))}, the group read <strong>{rate(read)}</strong> while <strong>{rate(written)}</strong> arrived.{' '}
      {verdict(Number(group.lag), read, written)}
    </p>
  );
}
