import { useState, type ReactNode } from 'react';
import { Table, type Column } from '../../ui/Table';
import { Text } from '../../ui/Text';
import type { Config } from './api';

/** Shows how a connector's stored configuration has changed since a dialog opened, if it has. */
export function Changes({ stored }: { stored: Config }): ReactNode {
  const [before] = useState(() => new Map(Object.entries(stored)));
  const now = new Map(Object.entries(stored));
  const changed = [...new Set([...before.keys(), ...now.keys()])].filter((key) => before.get(key) !== now.get(key));
  if (changed.length === 0) return null;

  const valueIn = (config: Map<string, string>, key: string): ReactNode =>
    (config.has(key) ? <Text value={config.get(key)} /> : <span className="tag">not set</span>);
  const columns: Column<string>[] = [
    { title: 'Changed in the meantime', kind: 'code', cell: (key) => <Text value={key} /> },
    { title: 'Before', kind: 'text', cell: (key) => valueIn(before, key) },
    { title: 'Now', kind: 'text', cell: (key) => valueIn(now, key) },
  ];
  return <Table label="Changes by others" columns={columns} rows={changed} rowKey={(key) => key} />;
}
