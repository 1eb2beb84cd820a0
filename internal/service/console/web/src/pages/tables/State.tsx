import type { ReactNode } from 'react';
import { Status, type Tone } from '../../ui/Text';
import type { Row } from './api';

const states: Record<string, [Tone, string]> = {
  running: ['good', 'Running'],
  waiting: ['muted', 'Waits for its first record'],
  starting: ['muted', 'Starting'],
  paused: ['muted', 'Paused'],
  retrying: ['warning', 'Retrying'],
  failed: ['error', 'Failed'],
};

/** The state of a table's connector. */
export function State({ table }: { table: Row }): ReactNode {
  if (table.state === 'running' && table.unreadable) return <Status tone="warning">Cannot be read</Status>;
  if (table.state === 'running' && table.warnings) return <Status tone="warning">Running with warnings</Status>;

  const [tone, text] = states[table.state] ?? ['muted', 'Unknown'];
  return <Status tone={tone}>{text}</Status>;
}
