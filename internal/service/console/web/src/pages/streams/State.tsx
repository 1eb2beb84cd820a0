import type { ReactNode } from 'react';
import { sentence } from '../../lib/text';
import { Status } from '../../ui/Text';
import type { Found } from '../groups/Verdict';

/** The state of an application whose group is stable. It is green only once the group is known not to be stuck. */
export function Running({ verdict }: { verdict: Found }): ReactNode {
  if (verdict?.state !== 'stuck') return <Status tone={verdict ? 'good' : 'muted'}>Running</Status>;

  return <span title={sentence(verdict.why)}><Status tone="error">Stalled</Status></span>;
}

/** The state of an application, by its group. */
export function State({ state, verdict }: { state: string; verdict: Found }): ReactNode {
  if (state === 'Stable') return <Running verdict={verdict} />;
  if (state === 'Empty' || state === 'Dead') return <Status tone="muted">Stopped</Status>;
  return <Status tone="warning">{state === 'NotReady' ? 'Not ready' : 'Rebalancing'}</Status>;
}
