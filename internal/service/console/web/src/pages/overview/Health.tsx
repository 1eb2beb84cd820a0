import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { plural } from '../../lib/format';
import { sentence, visible } from '../../lib/text';
import { Command } from '../../ui/Command';
import { Loaded, Remedy } from '../../ui/States';
import { Table } from '../../ui/Table';
import { Status, type Tone } from '../../ui/Text';

interface Check {
  check: string;
  status: 'ok' | 'bad' | 'warning' | 'unknown';
  detail: string;
  try: string;
}

const tones: Record<Check['status'], Tone> = { ok: 'good', bad: 'error', warning: 'warning', unknown: 'muted' };

function title(check: Check): string {
  return sentence(check.check.replaceAll('_', ' ').replace('isr', 'ISR')).slice(0, -1);
}

function Verdict({ checks }: { checks: Check[] }): ReactNode {
  const having = (status: Check['status']): number => checks.filter((check) => check.status === status).length;
  if (having('bad') > 0) return <Status tone="error">The cluster has {plural(having('bad'), 'problem')}.</Status>;
  if (having('warning') > 0) return <Status tone="warning">The cluster works, with {plural(having('warning'), 'warning')}.</Status>;
  return <Status tone="good">The cluster is healthy{having('unknown') > 0 ? `, but ${plural(having('unknown'), 'check')} could not run` : ''}.</Status>;
}

/** One sentence on the cluster's health, its problems with their fixes, and all checks on request. */
export function Health(): ReactNode {
  const health = useGet<Check[]>('/health', {}, { every: 5000 });
  return (
    <Loaded query={health} rows={2}>
      {(checks) => (
        <section className="card stack health" aria-label="Health">
          <h2><Verdict checks={checks} /></h2>
          {checks.filter(({ status }) => status === 'bad' || status === 'warning').map((check) => (
            <div key={check.check} className="problem">
              <p><strong>{title(check)}:</strong> {visible(check.detail)}</p>
              <Remedy text={check.try} />
            </div>
          ))}
          <details>
            <summary>All {checks.length} checks</summary>
            <div className="stack">
              <Table label="Checks" rows={checks} rowKey={({ check }) => check} columns={[
                { title: 'Check', cell: title },
                { title: 'Status', cell: ({ status }) => <Status tone={tones[status]}>{status}</Status> },
                { title: 'Detail', kind: 'text', cell: ({ detail }) => visible(detail) },
              ]} />
              <Command line="klamm cluster health" />
            </div>
          </details>
        </section>
      )}
    </Loaded>
  );
}
