import { useState, type ReactNode } from 'react';
import { post, useGet, type Int64, type List } from '../../lib/api';
import { klamm, quote } from '../../lib/command';
import { useSession } from '../../lib/session';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field, TextArea } from '../../ui/Field';
import { pairsOf } from './pairs';
import { noteWritten } from './search';
import type { Topic } from './topic';

/** Returns whether the registry has a subject for a topic's keys and for its values. */
function useSubjects(topic: string): { key: boolean; value: boolean } {
  const enabled = useSession().registry !== '';
  const { data } = useGet<List<{ name: string }>>('/subjects', { filter: `${topic}-`, brief: true, limit: 1000 }, { enabled });
  const has = (part: string): boolean => data?.items.some(({ name }) => name === `${topic}-${part}`) ?? false;
  return { key: has('key'), value: has('value') };
}

function ProduceDialog({ topic, onClose }: { topic: Topic; onClose: () => void }): ReactNode {
  const [key, setKey] = useState('');
  const [value, setValue] = useState('');
  const [headers, setHeaders] = useState('');
  const [partition, setPartition] = useState('');
  const [tombstone, setTombstone] = useState(false);
  const [encode, setEncode] = useState(true);
  const subjects = useSubjects(topic.name);
  const [encodeKey, encodeValue] = [encode && subjects.key, encode && subjects.value];
  const line = JSON.stringify({
    key: key === '' ? undefined : key,
    value: tombstone ? null : value,
    headers: headers.trim() === '' ? undefined : pairsOf(headers).map((pair) => ({ key: pair[0], value: pair[1] })),
    partition: partition === '' ? undefined : Number(partition),
  });
  const { registry } = useSession();
  const flags = { f: 'json', encode: encodeValue, 'encode-key': encodeKey, registry: (encodeKey || encodeValue) && registry };
  const run = async (): Promise<string> => {
    const at = await post<{ partition: number; offset: Int64 }>('/records/produce', {
      topic: topic.name, line, encode_key: encodeKey, encode_value: encodeValue,
    });
    noteWritten();
    return `Wrote offset ${at.offset} of partition ${at.partition}.`;
  };
  return (
    <ActionDialog title={`Produce to ${topic.name}`} submit="Produce" run={run} onClose={onClose}
      command={`printf '%s\\n' ${quote(line)} | ${klamm('produce', [topic.name], flags)}`}
      loss={tombstone ? 'In a compacted topic, a tombstone deletes the earlier records with its key.' : undefined}>
      <div className="row">
        <Field label="Key" placeholder="None" value={key} onChange={setKey} />
        <Field label="Partition" type="number" min={0} max={topic.partitions.length - 1} placeholder="By key" value={partition} onChange={setPartition} />
      </div>
      <TextArea label="Value" value={value} onChange={setValue} disabled={tombstone} />
      <TextArea label="Headers" rows={2} placeholder="source=console" hint="Optional, one key=value in each line" value={headers} onChange={setHeaders} />
      {(subjects.key || subjects.value) && <Checkbox label="Encode JSON with the topic's latest schema" checked={encode} onChange={setEncode} />}
      <Checkbox label="Tombstone: send null instead" checked={tombstone} onChange={setTombstone} />
    </ActionDialog>
  );
}

/** The button that writes a record. */
export function Produce({ topic, primary }: { topic: Topic; primary?: boolean }): ReactNode {
  return (
    <ActionButton action="/records/produce" on={topic.name}
      label="Produce record" kind={primary ? 'primary' : undefined}>
      {(close) => <ProduceDialog topic={topic} onClose={close} />}
    </ActionButton>
  );
}
