import { useState, type ReactNode } from 'react';
import { post, useGet, type Int64, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, count, timeToSecond, unknown } from '../../lib/format';
import { href, navigate } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field } from '../../ui/Field';
import { Empty, Loaded } from '../../ui/States';
import { Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';

interface DeletedTopic {
  name: string;
  topic_id: string;
  partitions: number;
  bytes: Int64;
  deleted_time: string;
  deleted_by: string;
  until_time: string;
}

function RestoreDialog({ topic, onClose }: { topic: DeletedTopic; onClose: () => void }): ReactNode {
  const [typed, setTyped] = useState(topic.name);
  const name = typed.trim();
  const from = `${topic.name}/${topic.topic_id}`; // several deleted topics can have one name
  const as = name === topic.name ? '' : name;
  const run = async (): Promise<string> => {
    await post('/topic/restore', { from, as });
    navigate(href(['topics', name]));
    return `Restored topic ${name}.`;
  };
  return (
    <ActionDialog title={`Restore topic ${topic.name}`} submit="Restore" run={run} onClose={onClose}
      command={klamm('topic restore', [from], { as })}>
      <Field label="Name" value={typed} onChange={setTyped} required
        hint="The topic comes back with its records, its configuration and the offsets of its groups." />
    </ActionDialog>
  );
}

const columns: Column<DeletedTopic>[] = [
  { title: 'Topic', cell: (topic) => <Text value={topic.name} /> },
  { title: 'Partitions', kind: 'number', cell: (topic) => count(topic.partitions) },
  { title: 'Size', kind: 'number', hint: 'Of all replicas', cell: (topic) => <Amount text={bytes(topic.bytes)} /> },
  { title: 'Deleted', kind: 'code', cell: (topic) => timeToSecond(topic.deleted_time) },
  { title: 'By', cell: (topic) => <Text value={topic.deleted_by || unknown} /> },
  { title: 'Kept until', kind: 'code', cell: (topic) => timeToSecond(topic.until_time) },
  {
    title: 'Actions', kind: 'actions',
    cell: (topic) => (
      <ActionButton action="/topic/restore" on={topic.name} label="Restore" name={`Restore ${topic.name}`} kind="small">
        {(close) => <RestoreDialog topic={topic} onClose={close} />}
      </ActionButton>
    ),
  },
];

/** The deleted topics that can still be restored. */
export function Deleted(): ReactNode {
  const deleted = useGet<List<DeletedTopic>>('/topics/deleted', useListParams(), { every: 5000, keep: true });
  return (
    <Loaded query={deleted}>
      {({ items, total }) => (total === 0 ? (
        <Empty title="No deleted topic can be restored" command="klamm topic list --deleted"
          text="Klamm keeps a deleted topic for a while. Apache Kafka does not." />
      ) : (
        <>
          <Table label="Deleted topics" columns={columns} rows={items} rowKey={(topic) => topic.topic_id} />
          <Pager total={total} />
        </>
      ))}
    </Loaded>
  );
}
