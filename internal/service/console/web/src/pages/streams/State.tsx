import type { ReactNode } from 'react';
import { Status } from '../../ui/Text';

/** The state of an application, which is that of its group. */
export function State({ state }: { state: string }): ReactNode {
  if (state === 'Stable') return <Status tone="good">Running</Status>;
  if (state === 'Empty' || state === 'Dead') return <Status tone="muted">Stopped</Status>;
  return <Status tone="warning">{state === 'NotReady' ? 'Not ready' : 'Rebalancing'}</Status>;
}
