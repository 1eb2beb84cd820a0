import { useQuery } from '@tanstack/react-query';
import { useId, useState, type ReactNode } from 'react';
import { apiURL, get, type Int64, type Query } from '../../lib/api';
import { klamm } from '../../lib/command';
import { readEvents } from '../../lib/events';
import { count, listed, plural } from '../../lib/format';
import { ActionButton, ActionDialog } from '../../ui/Action';

/** Some dead jobs, with the version of the list that they were chosen from. */
export interface Chosen {
  places: string[];
  version: string;
}

/** All dead jobs of a queue at one moment. The extent says where they end. */
interface Counted {
  count: Int64;
  extent: Record<string, Int64>;
  version: string;
}

interface SettleProps {
  queue: string;
  verb: 'Retry' | 'Discard';
  /** Without it, the action is on all dead jobs. */
  chosen?: Chosen;
}

/** Counts the dead jobs once for a dialog. No refresh repeats that, so the number that the user has read stays. */
function useCounted(name: string, enabled: boolean): Query<Counted> {
  return useQuery({
    queryKey: ['dead jobs', name, useId()],
    queryFn: ({ signal }) => get<Counted>('/queue/dead/count', { name }, signal),
    enabled,
    staleTime: 'static',
    gcTime: 0,
  });
}

/** Retries or discards dead jobs, and returns their number. */
async function settle(path: string, body: object): Promise<number> {
  let found = 0;
  await readEvents(apiURL(path), body, new AbortController().signal, (_, data) => {
    found = (data as { found: number }).found;
  });
  return found;
}

function subjectOf(chosen: Chosen | undefined, counted: Counted | undefined): string {
  if (chosen) return chosen.places.length === 1 ? `job ${chosen.places[0]}` : plural(chosen.places.length, 'dead job');
  return counted ? plural(counted.count, 'dead job') : 'the dead jobs';
}

function SettleDialog({ queue, verb, onClose, ...props }: SettleProps & { onClose: () => void }): ReactNode {
  const [chosen] = useState(props.chosen); // the list changes while the dialog is open
  const counted = useCounted(queue, !chosen);
  const places = chosen?.places ?? [];
  const planned = chosen ? places.length : Number(counted.data?.count ?? 0);
  const subject = subjectOf(chosen, counted.data);
  const discards = verb === 'Discard';

  const run = async (): Promise<string> => {
    const selection = chosen ? { ids: places } : { all: true, extent: counted.data?.extent };
    const seen = (chosen ?? counted.data)?.version;
    const found = await settle(discards ? '/queue/discard' : '/queue/retry', { name: queue, seen, ...selection });

    const jobs = plural(found, 'dead job');
    if (found < planned) {
      throw new Error(`${jobs} of ${count(planned)} could be ${discards ? 'discarded' : 'retried'}, because somebody else has `
        + 'retried or discarded jobs in the meantime; close this dialog, and check what is left');
    }
    return discards ? `Discarded ${jobs}.` : `Moved ${jobs} back to ${queue}.`;
  };

  return (
    <ActionDialog title={`${verb} ${subject} of ${queue}`} submit={verb} run={run} onClose={onClose}
      command={klamm(`queue ${verb.toLowerCase()}`, [queue, ...places], { all: discards && !chosen })}
      needs={chosen ? [] : [counted]} disabled={planned === 0}
      confirm={discards && places.length !== 1 ? queue : undefined}
      loss={discards ? `This deletes ${subject} for good.` : undefined}>
      {places.length > 1 && <p>They have died at {listed(places)}.</p>}
      {!chosen && <p>{counted.isPending ? 'Counting the dead jobs…' : 'Jobs that die while this dialog is open stay dead.'}</p>}
      {!discards && <p>A job that is retried goes to the end of the queue, and has all its attempts again.</p>}
    </ActionDialog>
  );
}

/** A button that retries or discards dead jobs. */
export function Settle(props: SettleProps & { label: string; name?: string; kind?: 'primary' | 'danger' | 'small' }): ReactNode {
  const { label, name, kind, ...settled } = props;
  return (
    <ActionButton action={props.verb === 'Retry' ? '/queue/retry' : '/queue/discard'} on={props.queue}
      label={label} name={name} kind={kind}>
      {(close) => <SettleDialog {...settled} onClose={close} />}
    </ActionButton>
  );
}
