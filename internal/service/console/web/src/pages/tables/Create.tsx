import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { href, navigate } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Field, Select, TextArea, type Choices } from '../../ui/Field';
import { pairsOf } from '../topics/pairs';
import { useTableCommand } from './api';

const modes: Choices = [['', 'As the topic suggests'], ['append', 'A row for each record'], ['upsert', 'One row for each key']];
const formats: Choices = [['', 'As the topic shows'], 'json', 'connect-json', 'avro', 'protobuf', 'json-schema', 'text', 'bytes'];
const blank = { topic: '', name: '', warehouse: '', catalog: '', mode: '', key: '', partitionBy: '', format: '', config: '' };

function CreateDialog({ onClose }: { onClose: () => void }): ReactNode {
  const [form, setForm] = useState(blank);
  const command = useTableCommand();
  const bind = (field: keyof typeof blank): { value: string; onChange: (value: string) => void } => ({
    value: form[field],
    onChange: (value) => setForm((old) => ({ ...old, [field]: value })),
  });

  const { mode, format } = form;
  const topic = form.topic.trim();
  const name = form.name.trim();
  const warehouse = form.warehouse.trim();
  const catalog = form.catalog.trim();
  const partitionBy = form.partitionBy.trim();
  const key = form.key.split(',').map((column) => column.trim()).filter(Boolean);
  const pairs = pairsOf(form.config);

  const run = async (): Promise<string> => {
    if (pairs.some(([, value]) => value === null)) throw new Error('a line of the configuration has no value; write key=value');

    const created = await post<{ name: string; warnings?: string[] }>('/tables/create', {
      topic, name, warehouse, catalog, mode, format, key, partition_by: partitionBy, config: Object.fromEntries(pairs),
    });
    navigate(href(['tables', created.name]));
    return [`Created table ${created.name}.`, ...(created.warnings ?? []).map((warning) => `Warning: ${warning}.`)].join(' ');
  };

  const line = command('create', [topic || 'TOPIC'], {
    name, warehouse, catalog, format,
    append: mode === 'append',
    upsert: mode === 'upsert',
    key: key.join(','),
    'partition-by': partitionBy,
    c: pairs.map((pair) => pair.join('=')),
  });

  return (
    <ActionDialog title="Create a table" submit="Create table" run={run} onClose={onClose} command={line} wide>
      <div className="row">
        <Field label="Topic or view" required {...bind('topic')} />
        <Field label="Name" placeholder="default.TOPIC" {...bind('name')} />
      </div>
      <div className="row">
        <Field label="Warehouse" placeholder="The worker's default" {...bind('warehouse')} />
        <Field label="REST catalog" placeholder="The worker's own" {...bind('catalog')} />
      </div>
      <div className="row">
        <Select label="Rows" choices={modes} {...bind('mode')} />
        <Select label="Format of the values" choices={formats} {...bind('format')} />
      </div>
      <div className="row">
        <Field label="Key columns" placeholder="The record's key" {...bind('key')} />
        <Field label="Partition by" placeholder="day(_timestamp)" {...bind('partitionBy')} />
      </div>
      <TextArea label="Configuration" rows={2} placeholder="iceberg.control.commit.interval-ms=10000"
        hint="Optional, one key=value of the connector in each line" {...bind('config')} />
    </ActionDialog>
  );
}

/** The button that creates a table. */
export function Create({ primary }: { primary?: boolean }): ReactNode {
  return (
    <ActionButton action="/tables/create" label="Create table" kind={primary ? 'primary' : undefined}>
      {(close) => <CreateDialog onClose={close} />}
    </ActionButton>
  );
}
