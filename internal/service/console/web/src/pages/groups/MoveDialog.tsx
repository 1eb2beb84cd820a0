import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { ApiError, post, type Problem } from '../../lib/api';
import { klamm } from '../../lib/command';
import { useSettled } from '../../lib/debounce';
import { count, offset, plural } from '../../lib/format';
import { useSession } from '../../lib/session';
import { sentence } from '../../lib/text';
import { ActionDialog } from '../../ui/Action';
import { PartitionBar } from '../../ui/PartitionBar';
import { Skeleton } from '../../ui/States';
import { Table } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { commandNoun, targetOf, type Group, type Move, type SeekPlan } from './group';

/** The flags of klamm group seek. */
export interface Target {
  to?: string;
  by?: string;
  topic?: string;
}

interface MoveDialogProps {
  group: Group;
  title: string;
  submit: string;
  target: Target;
  /** What the dialog adds to the sentence on the effect. */
  comfort?: string;
  /** Must call apply, which carries out the moves. It returns the sentence that says what was done. */
  run: (moves: Move[], apply: () => Promise<void>) => Promise<string>;
  onClose: () => void;
  /** The fields for the target. */
  children?: ReactNode;
}

/** A seek that has failed in some partitions only. */
export class PartialMove extends ApiError {}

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

/** Moves a group to a target, after it has shown the way there from the group's current offsets. */
export function MoveDialog({ group, target, comfort = '', run, children, ...dialog }: MoveDialogProps): ReactNode {
  const readOnly = useSession().read_only;
  const typed = JSON.stringify(target);
  const asked = useSettled(typed);
  const flags = JSON.parse(asked) as Target;
  const complete = Boolean(flags.to || flags.by);

  const plan = useQuery({
    queryKey: ['/group/seek/preview', group.group, asked],
    queryFn: ({ signal }) => post<SeekPlan>('/group/seek/preview', { name: group.group, ...flags }, signal),
    enabled: complete,
    refetchInterval: 3000,
    gcTime: 0, // a preview from an earlier dialog would count as seen
  });
  const shown = plan.isSuccess ? plan.data : undefined;
  const changed = shown?.moves.filter((move) => String(move.from_offset) !== String(move.to_offset)) ?? [];
  const notes = [...new Set(shown?.moves.flatMap((move) => move.note ?? []))];
  const ready = typed === asked && changed.length > 0 && !shown?.busy && !readOnly;

  const apply = async (seen: string): Promise<void> => {
    const { failure } = await post<{ failure?: Problem }>('/group/seek', { name: group.group, to: targetOf(changed, 'to_offset'), seen });
    if (failure) throw new PartialMove(409, failure);
  };

  return (
    <ActionDialog {...dialog} wide run={(seen) => run(changed, () => apply(seen))}
      version={shown?.version} input={asked} needs={complete ? [plan] : []} disabled={!ready}
      command={klamm(`${commandNoun(group)} seek`, [group.group], { ...flags, apply: true })}
      loss={ready ? `${effect(changed)} ${comfort}`.trim() : undefined}>
      {children}
      {shown && <Preview moves={shown.moves} />}
      {complete && plan.isPending && <Skeleton rows={3} />}
      {shown && changed.length === 0 && <p className="muted">The group is there already.</p>}
      {notes.length > 0 && <p className="muted">{notes.slice(0, 3).map(sentence).join(' ')}</p>}
      {readOnly && <Status tone="warning">This console is read-only. The command below moves the group.</Status>}
      {shown?.busy && (
        <div className="notice warning" role="alert">
          <Status tone="warning">A group can be moved only while it has no members. Stop its application first.</Status>
          <p>{sentence(shown.busy.why)}</p>
        </div>
      )}
    </ActionDialog>
  );
}
