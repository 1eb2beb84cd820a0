import { useState, type ReactNode } from 'react';
import { post, useGet, type Int64 } from '../../lib/api';
import { klamm } from '../../lib/command';
import { duration, offset, plural, time } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Command } from '../../ui/Command';
import { Explanation } from '../../ui/Explanation';
import { Page } from '../../ui/Page';
import { Loaded } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Facts, Status, Text, type Tone } from '../../ui/Text';

interface Partition {
  topic: string;
  partition: number;
  first_offset: Int64;
  last_time: string | null;
}

interface Details {
  version: string;
  state: string;
  producer_id: Int64;
  producer_epoch: number;
  coordinator: number;
  timeout_ms: number;
  started: string | null;
  open_seconds: number | null;
  partitions: Partition[];
}

const states: Record<string, [Tone, string]> = {
  Ongoing: ['warning', 'Open'],
  PrepareCommit: ['warning', 'Committing'],
  PrepareAbort: ['warning', 'Aborting'],
  CompleteCommit: ['good', 'Committed'],
  CompleteAbort: ['muted', 'Aborted'],
  Empty: ['muted', 'None open'],
};

/** The state of the latest transaction of an id. */
export function State({ state }: { state: string }): ReactNode {
  const [tone, word] = states[state] ?? ['muted', state];
  return <Status tone={tone}>{word}</Status>;
}

function FirstOffset({ of }: { of: Partition }): ReactNode {
  if (Number(of.first_offset) < 0) return offset(of.first_offset);

  const params = { partition: of.partition, range: of.first_offset, order: 'oldest' };
  return <Link to={href(['topics', of.topic], params)} title="Show the records">{offset(of.first_offset)}</Link>;
}

const columns: Column<Partition>[] = [
  { title: 'Topic', cell: (p) => <Link to={href(['topics', p.topic])}><Text value={p.topic} /></Link> },
  { title: 'Partition', kind: 'number', cell: (p) => p.partition },
  { title: 'First offset', kind: 'number', cell: (p) => <FirstOffset of={p} /> },
  { title: 'Last record', kind: 'code', cell: (p) => time(p.last_time) },
];

/** onDone gets the version that the id has after the abort. */
function Abort({ name, details, onDone }: { name: string; details: Details; onDone: (version: string) => void }): ReactNode {
  const run = async (seen: string): Promise<string> => {
    const after = await post<{ version: string }>('/transaction/abort', { name, seen });
    onDone(after.version);
    return `Aborted transaction ${name}.`;
  };

  const written = `It began at ${time(details.started)}. What it has written to ${plural(details.partitions.length, 'partition')} is discarded.`;
  return (
    <ActionButton action="/transaction/abort" on={name} label="Abort" kind="danger">
      {(close) => (
        <ActionDialog title={`Abort transaction ${name}`} submit="Abort transaction" run={run} onClose={close}
          version={details.version} command={klamm('txn abort', [name], { confirm: name })}
          loss={`${written} Its producer fails, and has to start again.`} />
      )}
    </ActionButton>
  );
}

/** A transactional id: what its transaction waits for, and the partitions that it holds up. */
export function Transaction({ name }: { name: string }): ReactNode {
  const query = useGet<Details>('/transaction', { name }, { every: 3000 });
  const [afterAbort, setAfterAbort] = useState<string>();
  const { data } = query;
  const wasAborted = data?.state === 'Empty' && data.version === afterAbort;

  return (
    <Page title={name} facts={data && <State state={wasAborted ? 'CompleteAbort' : data.state} />}
      actions={data?.state === 'Ongoing' && <Abort name={name} details={data} onDone={setAfterAbort} />}>
      <Loaded query={query}>
        {(details) => (
          <>
            <Explanation kind="txn" name={name} />
            <Facts items={[
              ['Open for', duration(details.open_seconds)],
              ['Timeout', duration(details.timeout_ms / 1000)],
              ['Producer', `${details.producer_id}, epoch ${details.producer_epoch}`],
              ['Coordinator', `Node ${details.coordinator}`],
            ]} />
            {details.partitions.length > 0 && (
              <Table label="Partitions" columns={columns} rows={details.partitions}
                rowKey={(p) => `${p.topic}/${p.partition}`} />
            )}
            <Command line={klamm('txn describe', [name])} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
