import { useState, type ReactNode } from 'react';
import { apiURL, useGet, type Int64 } from '../../lib/api';
import { klamm } from '../../lib/command';
import { readEvents } from '../../lib/events';
import { plural } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field } from '../../ui/Field';
import { Skeleton } from '../../ui/States';
import { Status, Text } from '../../ui/Text';

interface Redriven {
  from: string;
  found: number;
  written: number;
  gone: number;
}

interface Counted extends Redriven {
  /** How far the count went. The redrive goes no further. */
  ends: Record<string, Record<number, Int64>>;
}

/** Says how many dead letters of a share group wait for a redrive, if any do. */
export function DeadLetters({ name }: { name: string }): ReactNode {
  const letters = useGet<Redriven>('/group/redrive', { name }, { every: 15_000 }).data;
  if (!letters?.found) return null;
  return (
    <Status tone="warning">
      The group has given up on {plural(letters.found, 'record')}, now in <Link to={href(['topics', letters.from])}><Text value={letters.from} /></Link>.
    </Status>
  );
}

/** A button for each share group that writes its dead letters to a topic. */
export function RedriveButtons({ topic }: { topic: string }): ReactNode {
  const groups = useGet<string[]>('/topic/redrive', { name: topic }).data ?? [];
  return groups.map((name) => (
    <ActionButton action="/group/redrive" on={name}
      key={name} label={groups.length === 1 ? 'Redrive dead letters' : `Redrive for ${name}`}>
      {(close) => <RedriveDialog name={name} onClose={close} />}
    </ActionButton>
  ));
}

/** Gives a share group its dead letters again, after it has counted them. */
export function RedriveDialog({ name, onClose }: { name: string; onClose: () => void }): ReactNode {
  const [to, setTo] = useState('');
  const [all, setAll] = useState(false);
  const counted = useGet<Counted>('/group/redrive', { name, all });
  const letters = counted.isFetchedAfterMount ? counted.data : undefined; // the page's count may be older
  const run = async (): Promise<string> => {
    let result = '';
    await readEvents(apiURL('/group/redrive'), { name, to: to.trim(), all, ends: letters?.ends }, new AbortController().signal, (_, data) => {
      const { written, gone } = data as Redriven;
      result = `Gave the group ${plural(written, 'record')} again.${gone > 0 ? ` ${plural(gone, 'record')} had been deleted.` : ''}`;
    });
    return result;
  };
  return (
    <ActionDialog title={`Redrive the dead letters of ${name}`} submit="Redrive" run={run} onClose={onClose}
      version={letters && String(letters.found)} input={String(all)} needs={[counted]} disabled={!letters?.found}
      command={klamm('share redrive', [name], { to: to.trim(), all })}
      loss={letters?.found ? `The records are written again, so every group that reads ${to.trim() || 'their topics'} gets them.` : undefined}>
      {!letters ? !counted.error && <Skeleton rows={1} /> : (
        <p>
          <Link to={href(['topics', letters.from])}><Text value={letters.from} /></Link> has{' '}
          <strong>{plural(letters.found, all ? 'dead letter' : 'new dead letter')}</strong> of this group.
        </p>
      )}
      <Field label="Write to" placeholder="The topic that each record came from" value={to} onChange={setTo} />
      <Checkbox label="Also those that were redriven before" checked={all} onChange={setAll} />
    </ActionDialog>
  );
}
