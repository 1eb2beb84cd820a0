import { useState, type ReactNode } from 'react';
import { post, useGet, type Int64 } from '../../lib/api';
import { klamm } from '../../lib/command';
import { useSettled } from '../../lib/debounce';
import { count, offset, plural } from '../../lib/format';
import { readPosition } from '../../lib/time';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Loaded, Notes } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { TimeField } from '../../ui/TimeField';
import type { Topic } from './topic';

/** What is deleted from a partition. */
interface Cut {
  partition: number;
  start_offset: Int64;
  new_start_offset: Int64;
  end_offset: Int64;
  records: Int64;
}

interface Plan {
  cuts: Cut[];
  /** Which groups lose records that they have not read. */
  warnings: string[] | null;
  /** Of the topic. */
  version: string;
}

const columns: Column<Cut>[] = [
  { title: 'Partition', cell: (cut) => cut.partition },
  { title: 'Start now', kind: 'number', cell: (cut) => offset(cut.start_offset) },
  { title: 'Afterwards', kind: 'number', cell: (cut) => <strong>{offset(cut.new_start_offset)}</strong> },
  { title: 'End', kind: 'number', cell: (cut) => offset(cut.end_offset) },
  { title: 'Deleted (at most)', kind: 'number', cell: (cut) => count(cut.records) },
];

const maxPreviewRows = 200;

/** With all, it deletes every record and asks for no position. It deletes only what the preview has counted. */
function TrimDialog({ name, all, onClose }: { name: string; all?: boolean; onClose: () => void }): ReactNode {
  const [typed, setTyped] = useState(all ? 'end' : '');
  const position = readPosition(typed).text;
  const before = useSettled(position);

  // The preview is not polled, because on a busy topic it would grow between reading it and pressing the button.
  const query = useGet<Plan>('/topic/trim', { name, before }, { enabled: before !== '' });
  const plan = query.isSuccess && query.isFetchedAfterMount && before === position ? query.data : undefined;
  const cuts = plan?.cuts.filter((cut) => Number(cut.records) > 0) ?? [];
  const starts = cuts.map((cut) => ({ partition: cut.partition, offset: String(cut.new_start_offset) }));
  const total = cuts.reduce((sum, cut) => sum + BigInt(cut.records), 0n);

  const run = async (): Promise<string> => {
    await post('/topic/trim', { name, starts, seen: plan?.version });
    return `Deleted up to ${plural(total, 'record')}.`;
  };

  const verb = all ? 'Empty' : 'Trim';
  return (
    <ActionDialog title={`${verb} topic ${name}`} submit={`${verb} topic`} run={run} onClose={onClose} confirm={name}
      version={plan && JSON.stringify([plan.version, starts])} input={position} disabled={total === 0n}
      command={klamm(`topic ${verb.toLowerCase()}`, [name], { before: !all && (position || 'POSITION'), confirm: name })}
      loss={`This deletes ${total > 0n ? `up to ${plural(total, 'record')}` : 'records'} for good. The topic stays.`}>
      {!all && (
        <TimeField label="Delete the records before" placeholder="-7d" value={typed} onChange={setTyped} required
          hint="An offset, a duration ago such as -7d, or a time such as 2026-01-31 15:04" />
      )}
      {before !== '' && (
        <Loaded query={query} rows={3}>
          {(planned) => (
            <div className="preview">
              <Table label="Preview" columns={columns} rows={planned.cuts.slice(0, maxPreviewRows)} rowKey={(cut) => cut.partition} />
            </div>
          )}
        </Loaded>
      )}
      <Notes notes={plan?.warnings} />
    </ActionDialog>
  );
}

/** The button that deletes the oldest records of a topic. */
export function Trim({ topic }: { topic: Topic }): ReactNode {
  return (
    <ActionButton action="/topic/trim" on={topic.name} label="Trim" kind="danger">
      {(close) => <TrimDialog name={topic.name} onClose={close} />}
    </ActionButton>
  );
}

/** The button that deletes all records of a topic. */
export function EmptyTopic({ topic }: { topic: Topic }): ReactNode {
  return (
    <ActionButton action="/topic/trim" on={topic.name} label="Empty" kind="danger">
      {(close) => <TrimDialog name={topic.name} all onClose={close} />}
    </ActionButton>
  );
}
