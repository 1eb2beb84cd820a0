import type { ReactNode } from 'react';
import { post, type Int64 } from '../../lib/api';
import { klamm, quote } from '../../lib/command';
import { useDraft } from '../../lib/draft';
import { useParam } from '../../lib/router';
import { useSession } from '../../lib/session';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field, TextArea } from '../../ui/Field';
import { encodeKey, readKey } from './key';
import { pairsOf } from './pairs';
import { noteWritten } from './search';
import { useSchemas, type Topic } from './topic';

const blank = { key: '', value: '', headers: '', partition: '', tombstone: false, encode: true };

function isJSON(text: string): boolean {
  try {
    return JSON.parse(text) !== null; // a null would become a tombstone
  } catch {
    return false;
  }
}

/**
 * Returns a key or a value for a line of JSON. What a schema encodes goes in as it was typed, so that the string "abc" of the
 * list is the same string again, and numbers keep their digits.
 */
function jsonOf(text: string, encodes: boolean): string {
  return encodes && isJSON(text) ? text.replace(/\s*[\r\n]\s*/g, ' ').trim() : JSON.stringify(text);
}

/** Returns the member of a line for a key that was typed as the list shows it, or undefined if it does not fit the format. */
function keyMember(typed: string, format: string, encodes: boolean): string | undefined {
  if (typed === '') return '';

  const { text, hex } = readKey(typed);
  if (!hex && format === '') return `"key":${jsonOf(text, encodes)}`;

  const digits = hex ? text : encodeKey(text, format);
  return digits && `"key_hex":"${digits}"`;
}

function ProduceDialog({ topic, onClose }: { topic: Topic; onClose: () => void }): ReactNode {
  const [draft, change, discard] = useDraft(`record ${topic.name}`, blank);
  const { registry } = useSession();
  const keyFormat = useParam('key_format');
  const schemas = useSchemas(topic.name);

  // A key that is given as bytes has its schema id in them, if it has one.
  const asBytes = draft.key !== '' && (keyFormat !== '' || readKey(draft.key).hex);
  const encodesKey = draft.encode && !asBytes && Boolean(schemas.data?.key);
  const encodesValue = draft.encode && Boolean(schemas.data?.value);

  const key = keyMember(draft.key, keyFormat, encodesKey);
  const headers = pairsOf(draft.headers).map((pair) => ({ key: pair[0], value: pair[1] }));
  const members = [
    key,
    `"value":${draft.tombstone ? 'null' : jsonOf(draft.value, encodesValue)}`,
    headers.length > 0 && `"headers":${JSON.stringify(headers)}`,
    draft.partition !== '' && `"partition":${Number(draft.partition)}`,
  ];
  const line = `{${members.filter(Boolean).join(',')}}`;

  const close = (): void => {
    discard();
    onClose();
  };
  const run = async (): Promise<string> => {
    const at = await post<{ partition: number; offset: Int64 }>('/records/produce', {
      topic: topic.name, line, encode_key: encodesKey, encode_value: encodesValue, raw_key: asBytes, raw: !draft.encode,
    });
    noteWritten();
    return `Wrote offset ${at.offset} of partition ${at.partition}.`;
  };

  const isUnknown = registry !== '' && !schemas.isSuccess;
  const flags = { f: 'json', encode: encodesValue, 'encode-key': encodesKey, registry: (encodesKey || encodesValue) && registry };
  const keyHint = key === undefined ? `This is not ${keyFormat}. Bytes can be given as in hex ff0001.` : keyFormat && `As ${keyFormat}`;
  return (
    <ActionDialog title={`Produce to ${topic.name}`} submit="Produce" run={run} onClose={close}
      needs={isUnknown && draft.encode ? [schemas] : []} disabled={key === undefined}
      command={`printf '%s\\n' ${quote(line)} | ${klamm('produce', [topic.name], flags)}`}
      loss={draft.tombstone ? 'In a compacted topic, a tombstone deletes the earlier records with its key.' : undefined}>
      <div className="row">
        <Field label="Key" placeholder="None" hint={keyHint} value={draft.key} onChange={(text) => change({ key: text })} />
        <Field label="Partition" type="number" min={0} max={topic.partitions.length - 1} placeholder="By key"
          value={draft.partition} onChange={(partition) => change({ partition })} />
      </div>
      <TextArea label="Value" value={draft.value} onChange={(value) => change({ value })} disabled={draft.tombstone} />
      <TextArea label="Headers" rows={2} placeholder="source=console" hint="Optional, one key=value in each line"
        value={draft.headers} onChange={(text) => change({ headers: text })} />
      <Checkbox label="Tombstone: send null instead" checked={draft.tombstone} onChange={(tombstone) => change({ tombstone })} />
      {(isUnknown || schemas.data?.key || schemas.data?.value || !draft.encode) && (
        <Checkbox label="Encode JSON with the topic's latest schema" checked={draft.encode}
          onChange={(encode) => change({ encode })} />
      )}
      {isUnknown && <p className="muted">The registry has not said whether the topic has a schema. Untick the box to write without one.</p>}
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
