import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { plural } from '../../lib/format';
import { useMayOpen } from '../../lib/pages';
import { Link } from '../../lib/router';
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
  /** Another check, whose failure explains all of this one. */
  cause?: string;
}

const tones: Record<Check['status'], Tone> = { ok: 'good', bad: 'error', warning: 'warning', unknown: 'muted' };

function title(check: Check): string {
  return sentence(check.check.replaceAll('_', ' ').replace('isr', 'ISR')).slice(0, -1);
}

const troubledTopics: [string, string] = ['/topics?problems=true&internal=true', 'Show the topics'];
const nodes: [string, string] = ['/nodes', 'Show the nodes'];

/** The pages on which the problems of some checks are mended. */
const pages: Record<string, [url: string, label: string]> = {
  brokers: nodes,
  log_dirs: nodes,
  disk_space: nodes,
  offline_partitions: troubledTopics,
  under_replicated_partitions: troubledTopics,
  under_min_isr_partitions: troubledTopics,
  missing_replicas: ['/nodes/balancer', 'Show the balancer'],
  balancer: ['/nodes/balancer', 'Show the balancer'],
  mirrors: ['/mirrors', 'Show the mirrors'],
  tiered_storage: ['/tiers', 'Show the tiers'],
  backups: ['/backups', 'Show the restore points'],
  connectors: ['/connectors', 'Show the connectors'],
  queries: ['/sql/queries', 'Show the queries'],
  dead_jobs: ['/queues', 'Show the queues'],
  stuck_groups: ['/groups?sort=-lag', 'Show the groups'],
};

const groupsUnchecked: Check = { check: 'stuck_groups', status: 'unknown', detail: 'the check did not end', try: '' };

function Verdict({ checks, pending }: { checks: Check[]; pending: boolean }): ReactNode {
  const having = (status: Check['status']): number => checks.filter((check) => check.status === status && !check.cause).length;
  const warnings = having('warning') > 0 && plural(having('warning'), 'warning');
  if (having('bad') > 0) {
    return <Status tone="error">The cluster has {plural(having('bad'), 'problem')}{warnings && ` and ${warnings}`}.</Status>;
  }
  if (warnings) return <Status tone="warning">The cluster works, with {warnings}.</Status>;
  if (pending) return <Status tone="muted">The nodes are fine. Checking the groups…</Status>;

  if (having('unknown') > 0) {
    return <Status tone="muted">No problem was found, but the outcome of {plural(having('unknown'), 'check')} is unknown.</Status>;
  }
  return <Status tone="good">The cluster is healthy.</Status>;
}

/** The effects of a failure, from the worst for users to the mildest. All others come after these. */
const effectOrder = ['offline_partitions', 'under_min_isr_partitions', 'quorum', 'under_replicated_partitions', 'balancer', 'leaders'];

function rank({ check }: Check): number {
  return effectOrder.includes(check) ? effectOrder.indexOf(check) : effectOrder.length;
}

function Title({ check }: { check: Check }): ReactNode {
  return <strong>{title(check)}{check.status !== 'bad' && ` (${check.status})`}:</strong>;
}

function Detail({ check }: { check: Check }): ReactNode {
  const page = pages[check.check];
  const offered = useMayOpen()(page?.[0].slice(1) ?? '');
  return <>{visible(check.detail)}. {page && offered && <Link to={page[0]}>{page[1]}</Link>}</>;
}

function Problem({ check, checks }: { check: Check; checks: Check[] }): ReactNode {
  const effects = checks
    .filter(({ cause }) => cause === check.check)
    .toSorted((x, y) => rank(x) - rank(y));
  return (
    <div className="problem">
      <p className={check.status === 'unknown' ? 'lines muted' : 'lines'}>
        <Title check={check} /> <Detail check={check} />
      </p>
      {effects.length > 0 && (
        <ul aria-label="Effects">
          {effects.map((effect) => <li key={effect.check}><Title check={effect} /> <Detail check={effect} /></li>)}
        </ul>
      )}
      <Remedy text={check.try} />
    </div>
  );
}

function Checks({ checks, pending, limited }: { checks: Check[]; pending: boolean; limited: boolean }): ReactNode {
  // Without the right to describe the cluster, most checks are unknown. One line says so, and what was found is still shown.
  const statuses = limited ? ['bad', 'warning'] : ['bad', 'warning', 'unknown'];
  const shown = checks.filter((check) => statuses.includes(check.status));
  const problems = statuses.flatMap((status) => shown.filter((check) => check.status === status && !check.cause));
  return (
    <section className="card stack health" aria-label="Health">
      {(!limited || problems.length > 0) && <h2><Verdict checks={checks} pending={pending} /></h2>}
      {problems.map((check) => <Problem key={check.check} check={check} checks={shown} />)}
      {limited && <Status tone="muted">You may not see the cluster's health, only problems of your own topics and groups.</Status>}
      <details>
        <summary>All {checks.length} checks</summary>
        <div className="stack">
          <Table label="Checks" rows={checks} rowKey={({ check }) => check} columns={[
            { title: 'Check', cell: title },
            { title: 'Status', cell: ({ status }) => <Status tone={tones[status]}>{status}</Status> },
            { title: 'Detail', kind: 'text', cell: ({ detail }) => <span className="lines">{visible(detail)}</span> },
          ]} />
          <Command line="klamm cluster health" />
        </div>
      </details>
    </section>
  );
}

/** One sentence on the cluster's health, its problems with their fixes, and all checks on request. */
export function Health({ limited }: { limited: boolean }): ReactNode {
  const health = useGet<Check[]>('/health', { polling: true }, { every: 5000 });
  const groups = useGet<Check[]>('/health/groups', {}, { every: 5000 });
  const ofGroups = groups.isError ? [groupsUnchecked] : (groups.data ?? []);
  return (
    <Loaded query={health} rows={2}>
      {(checks) => <Checks checks={[...checks, ...ofGroups]} pending={groups.isPending} limited={limited} />}
    </Loaded>
  );
}
