import type { ReactNode } from 'react';
import { Status, type Tone } from '../../ui/Text';

const states: Record<string, [Tone, string]> = {
  PAUSED: ['muted', 'Paused'],
  STOPPED: ['muted', 'Stopped'],
  FAILED: ['error', 'Failed'],
  RESTARTING: ['warning', 'Restarting'],
  UNASSIGNED: ['warning', 'Unassigned'],
};

interface StateProps {
  state: string;
  failed?: boolean;
  retrying?: boolean;
  warned?: boolean;
  /** A task has nothing to read, for example because its file is missing. */
  waiting?: boolean;
  /** How many tasks a connector has, and how many of them run. */
  tasks?: { all: number; running: number };
}

/** The state of a connector or a task. It is green only while everything runs, without an error or a warning. */
export function State({ state, failed, retrying, warned, waiting, tasks }: StateProps): ReactNode {
  if (state !== 'RUNNING') {
    const [tone, word] = states[state] ?? ['muted', state || 'Starting'];
    return <Status tone={tone}>{word}</Status>;
  }

  if (failed) return <Status tone="error">Task failed</Status>;
  if (retrying) return <Status tone="warning">Retrying</Status>;
  if (tasks && tasks.running < tasks.all) return <Status tone="warning">Waiting for tasks</Status>;
  if (warned) return <Status tone="warning">Running with warnings</Status>;
  if (waiting) return <Status tone="muted">Waiting for input</Status>;
  return tasks?.all === 0 ? <Status tone="muted">Idle</Status> : <Status tone="good">Running</Status>;
}
