import { useState, type ReactNode } from 'react';
import { post, useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { plural } from '../../lib/format';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field } from '../../ui/Field';
import { Loaded, Notes } from '../../ui/States';
import { PlanPreview, type Plan } from '../nodes/Plan';
import { useImpact } from './Jobs';
import type { Topic } from './topic';

interface DialogProps {
  topic: Topic;
  onClose: () => void;
}

function PartitionsDialog({ topic, onClose }: DialogProps): ReactNode {
  const now = topic.partitions.length;
  const [to, setTo] = useState(`${2 * now}`);
  const impact = useImpact(topic.name, { grow: Number(to) || 0, version: topic.version });
  const run = async (seen: string): Promise<string> => {
    await post('/topic/partitions', { name: topic.name, to: Number(to), seen });
    return `Topic ${topic.name} has ${plural(Number(to), 'partition')}.`;
  };
  return (
    <ActionDialog title={`Add partitions to ${topic.name}`} submit="Add partitions" run={run} onClose={onClose}
      command={klamm('topic add-partitions', [topic.name], { to: to || 'N' })}
      version={topic.version} needs={[impact]} disabled={impact.isPlaceholderData}
      confirm={impact.data?.harms ? topic.name : undefined} loss="Partitions cannot be removed again.">
      <Field label="Partitions in all" type="number" min={now + 1} max={1_000_000} required value={to} onChange={setTo}
        hint={`It has ${plural(now, 'partition')} now. A multiple of that keeps the order of keys.`} />
      <Notes notes={impact.data?.warnings} />
    </ActionDialog>
  );
}

/** The button that adds partitions to a topic. */
export function AddPartitions({ topic }: { topic: Topic }): ReactNode {
  return (
    <ActionButton action="/topic/partitions" on={topic.name} label="Add partitions">
      {(close) => <PartitionsDialog topic={topic} onClose={close} />}
    </ActionButton>
  );
}

function ReplicasDialog({ topic, onClose }: DialogProps): ReactNode {
  const now = Math.max(...new Set(topic.partitions.map((partition) => partition.replicas.length)));
  const [replicas, setReplicas] = useState(`${now}`);
  const plan = useGet<Plan & { version: string }>('/topic/replicas', { name: topic.name, replicas: replicas || 0 });
  const run = async (seen: string): Promise<string> => {
    const { total } = await post<List<never>>('/topic/replicas', { name: topic.name, replicas: Number(replicas), seen });
    return `Moving ${plural(total, 'partition')}. The page Nodes shows the progress.`;
  };

  const fewer = plan.isSuccess && Number(replicas) < now;
  return (
    <ActionDialog wide title={`Change the replicas of ${topic.name}`} submit="Change replicas" run={run}
      onClose={onClose} version={plan.data?.version} input={replicas} disabled={!plan.isSuccess || plan.data.total === 0}
      command={klamm('partition move', [topic.name], { r: replicas || 'N' })}
      loss={fewer ? 'The other copies are deleted, so the topic survives fewer failures.' : undefined}>
      <Field label="Replicas of each partition" type="number" min={1} max={1000} required value={replicas}
        onChange={setReplicas} />
      <Loaded query={plan} rows={3}>{(data) => <PlanPreview plan={data} />}</Loaded>
    </ActionDialog>
  );
}

/** The button that changes the replication factor of a topic, after a preview of the moves. */
export function ChangeReplicas({ topic }: { topic: Topic }): ReactNode {
  return (
    <ActionButton action="/topic/replicas" label="Change replicas">
      {(close) => <ReplicasDialog topic={topic} onClose={close} />}
    </ActionButton>
  );
}
