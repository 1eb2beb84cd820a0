import type { ReactNode } from 'react';
import { useGet } from '../lib/api';
import { klamm } from '../lib/command';
import { sentence } from '../lib/text';
import { Loaded, Remedy } from './States';
import { Status, type Tone } from './Text';

/** One reason why something does not move, or that it does. */
export interface Cause {
  kind: string;
  name: string;
  state: 'ok' | 'waiting' | 'stuck';
  why: string;
  try: string;
}

/** How the states of causes are shown. */
export const causeStates: Record<Cause['state'], [Tone, string]> = {
  ok: ['good', 'OK'],
  waiting: ['warning', 'Waiting'],
  stuck: ['error', 'Stuck'],
};

const severities = { ok: 0, waiting: 1, stuck: 2 };
const maxCauses = 5;

/** A cause with its remedy. With named, it begins with the partition that it is about. */
export function CauseText({ cause, named }: { cause: Cause; named?: boolean }): ReactNode {
  const [tone, word] = causeStates[cause.state];
  const title = named && cause.kind === 'partition' ? `${word} in ${cause.name}` : word;
  return (
    <div className="section">
      <p><strong><Status tone={tone}>{title}:</Status></strong> {sentence(cause.why)}</p>
      <Remedy text={cause.try} />
    </div>
  );
}

/** Says why a group or a transaction does or does not move, the worst cause first. */
export function Explanation(props: { kind: 'group' | 'txn'; name: string; children?: ReactNode }): ReactNode {
  const { kind, name } = props;
  const route = kind === 'group' ? '/group/explain' : '/transaction/explain';
  const causes = useGet<Cause[] | null>(route, { name }, { every: 5000 });
  return (
    <Loaded query={causes} rows={2}>
      {(all) => (
        <section className="notice" aria-label="Explanation">
          {all?.toSorted((x, y) => severities[y.state] - severities[x.state]).slice(0, maxCauses).map((cause) => (
            <CauseText key={cause.kind + cause.name + cause.why} cause={cause} named />
          ))}
          {all && all.length > maxCauses && <Remedy text={klamm(`explain ${kind}`, [name])} />}
          {props.children}
        </section>
      )}
    </Loaded>
  );
}
