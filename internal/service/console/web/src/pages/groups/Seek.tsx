import { useState, type ReactNode } from 'react';
import { isUncertain } from '../../lib/api';
import { readPosition } from '../../lib/time';
import { Field, Select, type Choices } from '../../ui/Field';
import { TimeField } from '../../ui/TimeField';
import { MoveDialog, PartialMove, type Target } from './MoveDialog';
import { usePastMoves } from './Undo';
import type { Group, Move } from './group';

const modes: Choices = [['start', 'The start'], ['end', 'The end'], ['time', 'A time'], ['offset', 'An offset'], ['by', 'Back or forward']];

const inputs: Record<string, { label: string; placeholder: string; hint: string }> = {
  time: { label: 'Time', placeholder: '-1h', hint: 'A duration ago, such as -1h, or a time, such as 2026-01-31 15:04' },
  offset: { label: 'Offset', placeholder: '1000', hint: 'For all partitions, or for each: orders:0=5,orders:1=9' },
  by: { label: 'By', placeholder: '+1', hint: 'Records, such as +1 or -100, or a duration, such as -30m' },
};

/** Returns the values of --to and --by. */
function position(mode: string, typed: string): Target {
  if (!inputs[mode]) return { to: mode };
  if (mode === 'offset') return { to: typed.trim().replace(/^\d{1,3}(,\d{3})+$/, (digits) => digits.replaceAll(',', '')) };

  const { text } = readPosition(typed);
  if (mode === 'by') return { by: text };
  return { to: mode === 'time' && /^\d+$/.test(text) ? `@${text}` : text };
}

/** Asks where to move a group, and keeps the way back. */
export function SeekDialog({ group, onClose }: { group: Group; onClose: () => void }): ReactNode {
  const [mode, setMode] = useState('start');
  const [text, setText] = useState('');
  const [topic, setTopic] = useState('');
  const [partitions, setPartitions] = useState('');
  const past = usePastMoves(group);
  const input = inputs[mode];
  const only = topic && partitions.trim() ? `${topic}:${partitions.replaceAll(' ', '')}` : topic;

  // The way back is stored first, because the group may move although the answer is lost or the tab is closed.
  const run = async (moves: Move[], apply: () => Promise<void>): Promise<string> => {
    const takeBack = past.add(moves);
    try {
      await apply();
    } catch (error) {
      if (!isUncertain(error) && !(error instanceof PartialMove)) takeBack();
      throw error;
    }

    return '';
  };

  const Input = mode === 'offset' ? Field : TimeField;
  return (
    <MoveDialog group={group} title={`Move ${group.group}`} submit="Move offsets" run={run} onClose={onClose}
      target={{ ...position(mode, text), topic: only }} comfort="You can undo this afterwards.">
      <div className="row">
        <Select label="Move to" value={mode} onChange={setMode} choices={modes} />
        {input && <Input {...input} value={text} onChange={setText} />}
        <Select label="Topic" value={topic} onChange={setTopic}
          choices={[['', 'All of the group'], ...new Set(group.offsets.map((at) => at.topic))]} />
        {topic !== '' && <Field label="Partitions" placeholder="All, or 0,3" value={partitions} onChange={setPartitions} />}
      </div>
    </MoveDialog>
  );
}
