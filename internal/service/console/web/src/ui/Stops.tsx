import type { ReactNode } from 'react';
import { post, useGet } from '../lib/api';
import { klamm } from '../lib/command';
import { time } from '../lib/format';
import { sentence } from '../lib/text';
import { ActionButton, ActionDialog } from './Action';
import { Section } from './Page';
import { Table, type Column } from './Table';
import { Facts, Text } from './Text';

type Kind = 'connector' | 'query' | 'view' | 'application' | 'flow';

interface Stop {
  id: string;
  kind: Kind;
  job: string;
  position: string;
  cause: string;
  remedy: string;
  since: string;
}

function Accept({ stop }: { stop: Stop }): ReactNode {
  const isProgram = stop.kind === 'application' || stop.kind === 'flow';
  const run = async (): Promise<string> => {
    await post('/stop/accept', { name: stop.id });
    return `Accepted the loss. ${isProgram ? `Start ${stop.job} again.` : `${stop.job} continues.`}`;
  };

  return (
    <ActionButton action="/stop/accept" label="Accept loss" name={`Accept loss of ${stop.job}`} kind="small">
      {(close) => (
        <ActionDialog title={`Let ${stop.kind} ${stop.job} continue`} submit="Accept loss" run={run} onClose={close}
          command={klamm('job accept', [stop.id])} loss={sentence(stop.cause)}>
          <Facts items={[
            ['Stopped at', <Text key="position" value={stop.position} />],
            ['Instead', <Text key="remedy" value={stop.remedy || 'Remove the cause, and the job continues without a loss.'} />],
          ]} />
        </ActionDialog>
      )}
    </ActionButton>
  );
}

const columns: Column<Stop>[] = [
  { title: 'Job', cell: (stop) => <Text value={`${stop.kind} ${stop.job}`} /> },
  { title: 'Stopped at', kind: 'text', cell: (stop) => <Text value={stop.position} /> },
  { title: 'Cause', kind: 'text', cell: (stop) => <Text value={stop.cause} /> },
  { title: 'Since', kind: 'code', cell: (stop) => time(stop.since) },
  { title: 'Actions', kind: 'actions', cell: (stop) => <Accept stop={stop} /> },
];

/** The jobs that have stopped at a loss, if there are any: all of them, those of some kinds, or one by its name. */
export function Stops({ kinds, job }: { kinds?: Kind[]; job?: string }): ReactNode {
  const all = useGet<Stop[]>('/stops', {}, { every: 3000 }).data ?? [];
  const rows = all.filter((stop) => (kinds?.includes(stop.kind) ?? true) && (job === undefined || stop.job === job));
  if (rows.length === 0) return null;

  return (
    <Section title="Stopped at a loss">
      <Table label="Stopped jobs" columns={columns} rows={rows} rowKey={(stop) => stop.id} />
    </Section>
  );
}
