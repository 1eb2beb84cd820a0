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

function EditDialog({ topic, setting, onClose }: { topic: string; setting: Setting; onClose: () => void }): ReactNode {
  const [value, setValue] = useState(setting.value ?? '');
  const [reset, setReset] = useState(false);
  const { key } = setting;
  const settled = useSettled(value.trim());
  const { impact, pending } = useImpact(topic, reset ? { key, reset } : { key, value: settled });
  const run = async (): Promise<string> => {
    await post('/topic/config', { name: topic, key, value: reset ? null : value.trim() });
    return `Changed ${key}.`;
  };
  return (
    <ActionDialog title={`Change ${key}`} submit="Change" run={run} onClose={onClose}
      command={klamm('topic alter', [topic], reset ? { unset: key } : { set: `${key}=${value.trim()}` })}
      disabled={pending || settled !== value.trim()} loss={impact?.loss ? `This deletes ${impact.loss}.` : undefined}>
      {/* Kafka's descriptions have HTML tags. */}
      {setting.documentation && <p className="muted">{setting.documentation.replace(/<\/?[a-z][^>]*>/g, '')}</p>}
      <Field label="Value" value={value} onChange={setValue} disabled={reset} hint={readable(key, value.trim()) || '\u00a0'} />
      {isOwn(setting) && <Checkbox label="Use the cluster's default" checked={reset} onChange={setReset} />}
      <Notes notes={impact?.warnings} />
    </ActionDialog>
  );
}

/** The configuration of a topic, with its own keys first. */
export function Config({ topic }: { topic: string }): ReactNode {
  const settings = useGet<Setting[] | null>('/topic/config', { name: topic });
  const filter = useParam('filter').trim().toLowerCase();
  return (
    <>
      <Filter label="Filter keys" />
      <Loaded query={settings}>
        {(all) => {
          const rows = (all ?? []).filter(({ key }) => key.includes(filter)).toSorted((x, y) => Number(isOwn(y)) - Number(isOwn(x)));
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
                    {(close) => <EditDialog topic={topic} setting={setting} onClose={close} />}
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
