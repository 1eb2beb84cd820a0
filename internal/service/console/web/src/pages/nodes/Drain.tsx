import { useState, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { plural } from '../../lib/format';
import { sentence } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field } from '../../ui/Field';
import { Loaded } from '../../ui/States';
import { PlanPreview, type Plan } from './Plan';
import type { Node } from './node';

function DrainDialog({ id, onClose }: { id: number; onClose: () => void }): ReactNode {
  const [fewer, setFewer] = useState(false);
  const [throttle, setThrottle] = useState('');
  const plan = useGet<Plan>('/node/drain', { id, fewer_replicas: fewer });
  const run = async (): Promise<string> => {
    const begun = await post<Plan>('/node/drain', { id, fewer_replicas: fewer, throttle });
    const done = `Draining node ${id}: moving ${plural(begun.total, 'partition')}.`;
    return [done, ...(begun.notes ?? []).map(sentence)].join(' ');
  };
  const fewerCopies = fewer ? ' Partitions that have no other node to go to keep fewer copies.' : '';
  return (
    <ActionDialog wide title={`Drain node ${id}`} submit="Drain" run={run} onClose={onClose}
      disabled={!plan.isSuccess || plan.isFetching}
      command={klamm('node drain', [String(id)], { 'fewer-replicas': fewer, throttle })}
      loss={plan.isError ? undefined : `Node ${id} gives up all its partitions and takes no new ones.${fewerCopies}`}>
      <Checkbox label="Drop replicas that have no other node to go to" checked={fewer} onChange={setFewer} />
      <Loaded query={plan} rows={3}>{(data) => <PlanPreview plan={data} />}</Loaded>
      {plan.data?.balancer && throttle === '' && (
        <p className="muted">The balancer makes the moves, and may choose other nodes.</p>
      )}
      <Field label="Limit per second" placeholder={plan.data?.balancer ? "The balancer's limit" : 'No limit'}
        value={throttle} onChange={setThrottle}
        hint="What each node may copy, such as 50MB. After the moves, klamm partition verify removes the limit." />
    </ActionDialog>
  );
}

function UndrainDialog({ id, onClose }: { id: number; onClose: () => void }): ReactNode {
  const run = async (): Promise<string> => {
    await post('/node/undrain', { id });
    return `Node ${id} takes new partitions again.`;
  };
  return (
    <ActionDialog title={`Undrain node ${id}`} submit="Undrain"
      command={klamm('node undrain', [String(id)])} run={run} onClose={onClose}>
      <p>
        The node takes new partitions again. The balancer or <code>klamm cluster rebalance</code> gives it its share of
        the existing ones.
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
