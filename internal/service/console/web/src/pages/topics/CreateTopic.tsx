import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { klamm } from '../../lib/command';
import { href, navigate } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field, TextArea } from '../../ui/Field';
import { Empty } from '../../ui/States';
import { pairsOf } from './pairs';

function CreateDialog({ onClose }: { onClose: () => void }): ReactNode {
  const [name, setName] = useState('');
  const [partitions, setPartitions] = useState('');
  const [replicas, setReplicas] = useState('');
  const [config, setConfig] = useState('');
  const pairs = pairsOf(config);
  const run = async (): Promise<string> => {
    const bare = pairs.find(([, value]) => value === null);
    if (bare) throw new Error(`the configuration line ${bare[0]} has no value; write key=value`);
    await post('/topics/create', {
      name: name.trim(), partitions: Number(partitions || -1), replicas: Number(replicas || -1), configs: Object.fromEntries(pairs),
    });
    navigate(href(['topics', name.trim()]));
    return `Created topic ${name.trim()}.`;
  };
  return (
    <ActionDialog title="Create a topic" submit="Create topic" run={run} onClose={onClose}
      command={klamm('topic create', [name.trim() || 'NAME'], { p: partitions, r: replicas, c: pairs.map((pair) => pair.join('=')) })}>
      <Field label="Name" value={name} onChange={setName} required />
      <div className="row">
        <Field label="Partitions" type="number" min={1} max={1_000_000} placeholder="The cluster's default" value={partitions} onChange={setPartitions} />
        <Field label="Replicas" type="number" min={1} max={1000} placeholder="The cluster's default" value={replicas} onChange={setReplicas} />
      </div>
      <TextArea label="Configuration" rows={2} placeholder="cleanup.policy=compact" hint="Optional, one key=value in each line"
        value={config} onChange={setConfig} />
    </ActionDialog>
  );
}

/** The button that creates a topic. */
export function CreateTopic({ primary }: { primary?: boolean }): ReactNode {
  return (
    <ActionButton action="/topics/create" label="Create topic" kind={primary ? 'primary' : undefined}>
      {(close) => <CreateDialog onClose={close} />}
    </ActionButton>
  );
}

/** The empty state of a cluster without topics. */
export function NoTopics(): ReactNode {
  return <Empty title="No topics yet" text="Topics appear here if you may describe them." command="klamm topic create orders"><CreateTopic /></Empty>;
}
