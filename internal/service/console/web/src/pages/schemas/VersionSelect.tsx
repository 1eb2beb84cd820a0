import type { ReactNode } from 'react';
import { Options } from '../../ui/Field';
import type { History } from './api';

/** Chooses a version of a subject. The newest comes first. */
export function VersionSelect(props: { label: string; history: History; value: string; onChange: (value: string) => void }): ReactNode {
  const live = new Set(props.history.live);
  const note = (n: number): string => (n === props.history.live.at(-1) ? ' (latest)' : live.has(n) ? '' : ' (deleted)');
  return (
    <label className="row">
      <span className="muted">{props.label}</span>
      <select value={props.value} onChange={(event) => props.onChange(event.target.value)}>
        <Options choices={props.history.versions.toReversed().map((n) => [String(n), `${n}${note(n)}`])} />
      </select>
    </label>
  );
}
