import { useMutation } from '@tanstack/react-query';
import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { klamm, type Flags } from '../../lib/command';
import { offset, plural } from '../../lib/format';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field, Select, type Choices } from '../../ui/Field';
import { Failure, Notes } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { readKey } from './key';
import { Brief, Key } from './RecordPanel';
import { recordID, type RecordPreview } from './topic';

type By = 'key' | 'offset' | 'cel';

interface Selection {
  by: By;
  text: string;
  format: string;
  all_versions: boolean;
}

type Row = RecordPreview & { topic: string };

interface Plan {
  records: number;
  deletes: number;
  is_empty: boolean;
  notes: string[] | null;
  fingerprint: string;
  first: Row[];
}

const ways: Record<By, { label: string; hint: string }> = {
  key: { label: 'Key', hint: 'All records of this key, in every partition' },
  offset: { label: 'Positions', hint: 'A partition and an offset for each record, as in 3:1000 3:1007' },
  cel: { label: 'CEL expression', hint: 'For example json.email == "ada@example.com"' },
};

const keyFormats: Choices = [
  ['', 'Text, or JSON if keys have a schema'],
  'text', 'hex', 'base64', 'int16', 'int32', 'int64', 'uint32', 'uint64', 'float32', 'float64', 'uuid',
];

const columns: Column<Row>[] = [
  { title: 'Topic', cell: (r) => r.topic },
  { title: 'Partition', kind: 'number', cell: (r) => r.partition },
  { title: 'Offset', kind: 'number', cell: (r) => offset(r.offset) },
  { title: 'Key', kind: 'code', cell: (r) => <Key part={r.key} /> },
  { title: 'Value', kind: 'text', cell: (r) => <Brief part={r.value} /> },
];

/** Returns a selection without the form in which the list shows its key. */
function resolved(selection: Selection): Selection {
  if (selection.by !== 'key') return selection;

  const { text, hex } = readKey(selection.text);
  return { ...selection, text, format: hex ? 'hex' : selection.format };
}

function flagsOf({ by, text, format, all_versions: allVersions }: Selection): Flags {
  switch (by) {
    case 'key':
      return { key: text || 'KEY', 'key-format': format };
    case 'offset':
      return { offset: text.match(/[^\s,]+/g) ?? 'PARTITION:OFFSET', 'all-versions': allVersions };
    case 'cel':
      return { cel: text || 'EXPRESSION', 'all-versions': allVersions };
  }
}

function Found({ plan }: { plan: Plan }): ReactNode {
  const more = plan.records - plan.first.length;
  return (
    <div className="preview">
      {plan.records === 0
        ? <p>The topic has no such record.{!plan.is_empty && ' Its files and backups may have earlier ones.'}</p>
        : <Table label="Preview" columns={columns} rows={plan.first} rowKey={(r) => `${r.topic} ${recordID(r)}`} />}
      {more > 0 && <p>And {plural(more, 'more record')}.</p>}
      <Notes notes={plan.notes} />
    </div>
  );
}

function lossOf(plan: Plan | undefined): string {
  const records = plan?.records ? plural(plan.records, 'record') : 'records';
  const deletes = plan?.deletes ? ` It appends ${plural(plan.deletes, 'delete')}, so that views and sinks drop the rows.` : '';
  return `This erases ${records} for good. No restore brings them back.${deletes}`;
}

/** A search can read the whole topic, so it begins only with its button. The dialog erases only what that has found. */
function EraseDialog({ name, onClose }: { name: string; onClose: () => void }): ReactNode {
  const [selection, setSelection] = useState<Selection>({ by: 'key', text: '', format: '', all_versions: false });
  const search = useMutation({ mutationFn: (s: Selection) => post<Plan>('/topic/erase/preview', { name, ...resolved(s) }), gcTime: 0 });
  const plan = search.data;

  const change = (changed: Partial<Selection>): void => {
    search.reset();
    setSelection({ ...selection, ...changed });
  };
  const run = async (): Promise<string> => {
    await post('/topic/erase', { name, ...resolved(selection), fingerprint: plan?.fingerprint });
    return plan?.records ? `Erased ${plural(plan.records, 'record')}.` : 'Erased any earlier records of the key.';
  };

  return (
    <ActionDialog title={`Erase records of topic ${name}`} submit="Erase records" run={run} onClose={onClose} confirm={name} wide
      disabled={!plan || plan.is_empty}
      command={klamm('topic erase', [name], { ...flagsOf(resolved(selection)), confirm: name })} loss={lossOf(plan)}>
      <Select label="Select by" value={selection.by} onChange={(by) => change({ by: by as By, format: '', all_versions: false })}
        choices={Object.entries(ways).map(([by, { label }]) => [by, label])} />
      <Field {...ways[selection.by]} value={selection.text} onChange={(text) => change({ text })} required />
      {selection.by === 'key'
        ? <Select label="Format" value={selection.format} onChange={(format) => change({ format })} choices={keyFormats} />
        : <Checkbox label="In a compacted topic, all records of their keys" checked={selection.all_versions}
          onChange={(checked) => change({ all_versions: checked })} />}
      <div className="row">
        <button type="button" disabled={selection.text === '' || search.isPending} aria-busy={search.isPending}
          onClick={() => search.mutate(selection)}>
          {search.isPending ? 'Searching…' : 'Find records'}
        </button>
      </div>
      {search.isError && <Failure error={search.error} />}
      {plan && <Found plan={plan} />}
    </ActionDialog>
  );
}

/** The button that erases single records of a topic. */
export function Erase({ topic }: { topic: string }): ReactNode {
  return (
    <ActionButton action="/topic/erase" on={topic} label="Erase records" kind="danger">
      {(close) => <EraseDialog name={topic} onClose={close} />}
    </ActionButton>
  );
}
