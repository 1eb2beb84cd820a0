import { useState, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { useSettled } from '../../lib/debounce';
import { bytes, duration } from '../../lib/format';
import { useParam } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field } from '../../ui/Field';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Table } from '../../ui/Table';
import { Text } from '../../ui/Text';
import { useImpact } from './Jobs';

interface Setting {
  key: string;
  value: string | null;
  source: string;
  read_only: boolean;
  sensitive: boolean;
  documentation?: string;
}

function isOwn(setting: Setting): boolean {
  return setting.source === 'DYNAMIC_TOPIC_CONFIG';
}

/** Returns a duration or a size in a larger unit, or '' for other values. */
function readable(key: string, value: string | null): string {
  if (!/^\d{4,15}$/.test(value ?? '')) return '';
  return key.endsWith('.ms') ? duration(Number(value) / 1000) : key.endsWith('.bytes') ? bytes(value) : '';
}

/** Returns a value without the separators and the space that readable puts into a duration or a size. */
function compact(key: string, typed: string): string {
  const value = typed.trim();
  return /\.(ms|bytes)$/.test(key) && /^\d{1,3}(,\d{3})*(\.\d+)? [a-z]+$/i.test(value) ? value.replace(/[, ]/g, '') : value;
}

function EditDialog(props: { topic: string; setting: Setting; version: string; onClose: () => void }): ReactNode {
  const { topic, setting, version, onClose } = props;
  const { key } = setting;
  const [typed, setTyped] = useState(setting.value ?? '');
  const [reset, setReset] = useState(false);
  const value = compact(key, typed);
  const settled = useSettled(value);

  // The version makes it ask again, because what a value deletes depends on the other keys.
  const impact = useImpact(topic, reset ? { key, reset, version } : { key, value: settled, version });
  const loss = impact.data?.loss;

  const run = async (seen: string): Promise<string> => {
    await post('/topic/config', { name: topic, key, value: reset ? null : value, seen });
    return `Changed ${key}.`;
  };
  return (
    <ActionDialog title={`Change ${key}`} submit="Change" run={run} onClose={onClose} version={version} needs={[impact]}
      command={klamm('topic alter', [topic], reset ? { unset: key } : { set: `${key}=${value}` })}
      disabled={impact.isPlaceholderData || settled !== value} loss={loss ? `This deletes ${loss}.` : undefined}>
      {/* Kafka's descriptions have HTML tags. */}
      {setting.documentation && <p className="muted">{setting.documentation.replace(/<\/?[a-z][^>]*>/g, '')}</p>}
      {!setting.sensitive && <p>It is <Text value={setting.value} /> now.</p>}
      <Field label="Value" value={typed} onChange={setTyped} disabled={reset} hint={readable(key, value) || '\u00a0'} />
      {isOwn(setting) && <Checkbox label="Use the cluster's default" checked={reset} onChange={setReset} />}
      <Notes notes={impact.data?.warnings} />
      {loss && key.startsWith('retention.') && (
        <p>Retention deletes whole segments, so records can stay beyond it. To delete them now, use Trim on the tab Partitions.</p>
      )}
    </ActionDialog>
  );
}

/** The configuration of a topic, with its own keys first. */
export function Config({ topic }: { topic: string }): ReactNode {
  const settings = useGet<{ rows: Setting[]; version: string }>('/topic/config', { name: topic });
  const filter = useParam('filter').trim().toLowerCase();
  return (
    <>
      <Filter label="Filter keys" />
      <Loaded query={settings}>
        {({ rows: all, version }) => {
          const rows = all.filter(({ key }) => key.includes(filter)).toSorted((x, y) => Number(isOwn(y)) - Number(isOwn(x)));
          if (rows.length === 0) return <Empty title="No key matches" />;
          return (
            <Table label="Configuration" rows={rows} rowKey={({ key }) => key} columns={[
              { title: 'Key', kind: 'code', cell: ({ key }) => key },
              {
                title: 'Value', kind: 'code',
                cell: ({ key, value, sensitive }) => (sensitive ? 'hidden' : <><Text value={value} /> <span className="muted">{readable(key, value)}</span></>),
              },
              {
                title: 'Set by',
                cell: (setting) => (isOwn(setting) ? <strong>this topic</strong>
                  : <span className="muted">{setting.source === 'DEFAULT_CONFIG' ? 'default' : 'the broker'}</span>),
              },
              {
                title: 'Actions', kind: 'actions',
                cell: (setting) => !setting.read_only && (
                  <ActionButton action="/topic/config" on={topic}
                    label="Change" kind="small" name={`Change ${setting.key}`}>
                    {(close) => <EditDialog topic={topic} setting={setting} version={version} onClose={close} />}
                  </ActionButton>
                ),
              },
            ]} />
          );
        }}
      </Loaded>
    </>
  );
}
