import { useState, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { plural } from '../../lib/format';
import { sentence } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field } from '../../ui/Field';
import { Skeleton } from '../../ui/States';
import { PlanPreview, type Plan } from './Plan';
import type { Node } from './node';

function withNotes(done: string, notes: string[] | null | undefined): string {
  return [done, ...(notes ?? []).map(sentence)].join(' ');
}

function DrainDialog({ id, onClose }: { id: number; onClose: () => void }): ReactNode {
  const [fewer, setFewer] = useState(false);
  const [limit, setLimit] = useState('');
  const throttle = limit.trim().replace(/\s*\/s$/, ''); // as the pages print a rate
  const plan = useGet<Plan>('/node/drain', { id, fewer_replicas: fewer });

  const run = async (seen: string): Promise<string> => {
    const begun = await post<Plan>('/node/drain', { id, fewer_replicas: fewer, throttle, seen });
    return withNotes(`Draining node ${id}: moving ${plural(begun.total, 'partition')}.`, begun.notes);
  };

  return (
    <ActionDialog wide title={`Drain node ${id}`} submit="Drain" run={run} onClose={onClose}
      needs={[plan]} disabled={plan.isFetching}
      version={plan.isFetchedAfterMount ? plan.data?.version : undefined} input={String(fewer)}
      command={klamm('node drain', [String(id)], { 'fewer-replicas': fewer, throttle })}
      loss={plan.isError ? undefined : `Node ${id} gives up all its partitions and takes no new ones.`}>
      <Checkbox label="Drop replicas that have no other node to go to" checked={fewer} onChange={setFewer} />
      {plan.isPending && <Skeleton rows={3} />}
      {plan.data && <PlanPreview plan={plan.data} />}
      {plan.data?.balancer && throttle === '' && (
        <p className="muted">The balancer makes the moves, and may choose other nodes.</p>
      )}
      <Field label="Limit per second" placeholder={plan.data?.balancer ? "The balancer's limit" : 'No limit'}
        value={limit} onChange={setLimit}
        hint="What each node may copy, such as 50MB. The limit stays until you remove it under Moves, or undrain the node." />
    </ActionDialog>
  );
}

function UndrainDialog({ id, onClose }: { id: number; onClose: () => void }): ReactNode {
  const run = async (): Promise<string> => {
    const { notes } = await post<{ notes?: string[] }>('/node/undrain', { id });
    return withNotes(`Ended the drain of node ${id}.`, notes);
  };

  return (
    <ActionDialog title={`Undrain node ${id}`} submit="Undrain"
      command={klamm('node undrain', [String(id)])} run={run} onClose={onClose}>
      <p>The moves that are taking replicas from the node are canceled, and it takes new partitions again.</p>
      <p>
        While the balancer is on, it gives the node its share of the others, and brings back the replicas that the drain has
        dropped. Otherwise, use <code>klamm cluster rebalance</code> and <code>klamm partition move TOPIC -r N</code>.
      </p>
    </ActionDialog>
  );
}

/** Drains a node after a preview of the plan, or lets a drained one take partitions again. */
export function DrainButton({ node, small }: { node: Node; small?: boolean }): ReactNode {
  const id = node.node_id;
  // A drain whose moves were canceled can be resumed.
  const drainable = !node.cordoned || node.replicas > 0;
  return (
    <>
      {node.cordoned && (
        <ActionButton action="/node/undrain"
          label="Undrain" name={`Undrain node ${id}`} kind={small ? 'small' : undefined}>
          {(close) => <UndrainDialog id={id} onClose={close} />}
        </ActionButton>
      )}
      {drainable && (
        <ActionButton action="/node/drain" label="Drain" name={`Drain node ${id}`} kind={small ? 'small' : 'primary'}>
          {(close) => <DrainDialog id={id} onClose={close} />}
        </ActionButton>
      )}
    </>
  );
}
