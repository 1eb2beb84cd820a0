import { useState, type ReactNode } from 'react';
import { ApiError, post, useGet, type Problem } from '../../lib/api';
import { klamm } from '../../lib/command';
import { useSettled } from '../../lib/debounce';
import { count, offset, plural } from '../../lib/format';
import { useSession } from '../../lib/session';
import { sentence } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field, Select, type Choices } from '../../ui/Field';
import { PartitionBar } from '../../ui/PartitionBar';
import { Failure, Skeleton } from '../../ui/States';
import { Table } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { commandNoun, targetOf, type Group, type Move, type SeekPlan } from './group';

/** The result of a seek. failure is about the partitions that did not move. */
export interface Seeked {
  undo: Move[];
  failure: Problem | null;
}

const modes: Choices = [['start', 'The start'], ['end', 'The end'], ['time', 'A time'], ['offset', 'An offset'], ['by', 'Back or forward']];

const inputs: Record<string, { label: string; placeholder: string; hint: string }> = {
  time: { label: 'Time', placeholder: '-1h', hint: 'A duration ago, such as -1h, or a time, such as 2026-01-31T15:04Z' },
  offset: { label: 'Offset', placeholder: '1000', hint: 'For all partitions, or for each: orders:0=5,orders:1=9' },
  by: { label: 'By', placeholder: '+1', hint: 'Records, such as +1 or -100, or a duration, such as -30m' },
};

/** Returns the values of --to and --by. */
function position(mode: string, text: string): { to?: string; by?: string } {
  if (mode === 'by') return { by: text };
  if (mode === 'time') return { to: /^\d+$/.test(text) ? `@${text}` : text };
  return { to: mode === 'offset' ? text : mode };
}

function effect(moves: Move[]): string {
  const sum = (field: 'records_again' | 'records_skipped'): bigint => moves.reduce((total, move) => total + BigInt(move[field]), 0n);
  const [again, skipped] = [sum('records_again'), sum('records_skipped')];
  const parts = [again > 0n && `reads ${plural(again, 'record')} again`, skipped > 0n && `skips ${plural(skipped, 'record')}`].filter(Boolean);
  return parts.length > 0 ? `The group ${parts.join(' and ')}.` : `The group moves in ${plural(moves.length, 'partition')}.`;
}

const maxPreviewRows = 200;

function Preview({ moves }: { moves: Move[] }): ReactNode {
  return (
    <div className="preview">
      <Table label="Preview" rows={moves.slice(0, maxPreviewRows)} rowKey={(move) => `${move.topic}:${move.partition}`} columns={[
        { title: 'Partition', cell: (move) => <Text value={`${move.topic}:${move.partition}`} /> },
        {
          title: 'Position',
          cell: (move) => <PartitionBar start={move.start_offset} end={move.end_offset}
            marks={[{ label: 'Before', offset: move.from_offset, faint: true }, { label: 'After', offset: move.to_offset }]} />,
        },
        { title: 'Before', kind: 'number', cell: (move) => offset(move.from_offset) },
        { title: 'After', kind: 'number', cell: (move) => <strong>{offset(move.to_offset)}</strong> },
        { title: 'Read again', kind: 'number', cell: (move) => count(move.records_again) },
        { title: 'Skipped', kind: 'number', cell: (move) => count(move.records_skipped) },
      ]} />
      {moves.length > maxPreviewRows && <p className="muted">And {plural(moves.length - maxPreviewRows, 'more partition')}.</p>}
    </div>
  );
}

/** Moves a group, after it has shown the offsets before and after. */
export function SeekDialog({ group, onDone, onClose }: { group: Group; onDone: (seeked: Seeked) => void; onClose: () => void }): ReactNode {
  const [mode, setMode] = useState('start');
  const [text, setText] = useState('');
  const [topic, setTopic] = useState('');
  const [partitions, setPartitions] = useState('');
  const readOnly = useSession().read_only;
  const input = inputs[mode];
  const typed = JSON.stringify({ ...position(mode, text.trim()), topic: topic && partitions.trim() ? `${topic}:${partitions.replaceAll(' ', '')}` : topic });
  const asked = useSettled(typed);
  const flags = JSON.parse(asked) as { to?: string; by?: string; topic: string };
  const complete = Boolean(flags.to || flags.by);
  const plan = useGet<SeekPlan>('/group/seek', { name: group.group, ...flags }, { enabled: complete, every: 3000 });
  const changed = plan.data?.moves.filter((move) => String(move.from_offset) !== String(move.to_offset)) ?? [];
  const ready = typed === asked && plan.isSuccess && changed.length > 0;
  const notes = [...new Set(plan.data?.moves.flatMap((move) => move.note ?? []))];
  const run = async (): Promise<string> => {
    onDone(await post<Seeked>('/group/seek', { name: group.group, to: targetOf(changed) }));
    return '';
  };
  return (
    <ActionDialog title={`Move ${group.group}`} submit="Move offsets" wide run={run} onClose={onClose} disabled={!ready || readOnly || Boolean(plan.data?.busy)}
      command={klamm(`${commandNoun(group)} seek`, [group.group], { ...flags, apply: true })}
      loss={ready && !plan.data.busy && !readOnly ? `${effect(changed)} You can undo this afterwards.` : undefined}>
      <div className="row">
        <Select label="Move to" value={mode} onChange={setMode} choices={modes} />
        {input && <Field {...input} value={text} onChange={setText} />}
        <Select label="Topic" value={topic} onChange={setTopic} choices={[['', 'All of the group'], ...new Set(group.offsets.map((at) => at.topic))]} />
        {topic !== '' && <Field label="Partitions" placeholder="All, or 0,3" value={partitions} onChange={setPartitions} />}
      </div>
      {complete && (plan.error ? <Failure error={plan.error} /> : plan.data ? <Preview moves={plan.data.moves} /> : <Skeleton rows={3} />)}
      {plan.isSuccess && changed.length === 0 && <p className="muted">The group is there already.</p>}
      {notes.length > 0 && <p className="muted">{notes.slice(0, 3).map(sentence).join(' ')}</p>}
      {readOnly && <Status tone="warning">This console is read-only. The command below moves the group.</Status>}
      {plan.data?.busy && (
        <div className="notice warning" role="alert">
          <Status tone="warning">A group can be moved only while it has no members. Stop its application first.</Status>
          <p>{sentence(plan.data.busy.why)}</p>
        </div>
      )}
    </ActionDialog>
  );
}

/** Says that a group was moved, and offers to move it back. */
export function Undo({ group, seeked, onDone }: { group: Group; seeked: Seeked; onDone: () => void }): ReactNode {
  const to = targetOf(seeked.undo);
  const run = async (): Promise<string> => {
    const { failure } = await post<Seeked>('/group/seek', { name: group.group, to });
    if (failure) throw new ApiError(409, failure);
    onDone();
    return `Moved ${group.group} back.`;
  };
  return (
    <>
      <output className="notice" aria-label="Last move">
        <span className="row">
          <span className="grow">
            <Status tone="good">Moved the group{seeked.undo.length > 0 && ` in ${plural(seeked.undo.length, 'partition')}`}.</Status>
          </span>
          {seeked.undo.length > 0 && (
            <ActionButton action="/group/seek" on={group.group} label="Undo">
              {(close) => (
                <ActionDialog title={`Move ${group.group} back`} submit="Move back" wide run={run} onClose={close} loss={effect(seeked.undo)}
                  command={klamm(`${commandNoun(group)} seek`, [group.group], { to, apply: true })}>
                  <Preview moves={seeked.undo} />
                </ActionDialog>
              )}
            </ActionButton>
          )}
        </span>
      </output>
      {seeked.failure && <Failure error={new ApiError(409, seeked.failure)} />}
    </>
  );
}
