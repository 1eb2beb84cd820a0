import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { bytes, count, listed, offset, plural, timeToSecond } from '../../lib/format';
import { Link, href, useParam } from '../../lib/router';
import { Command, CopyButton } from '../../ui/Command';
import { Page, Section } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Stops } from '../../ui/Stops';
import { Table, type Column } from '../../ui/Table';
import { Code, Facts, Text } from '../../ui/Text';
import { Delete } from './Delete';
import { State } from './State';
import { useTableCommand, type Details, type Partition, type Stored } from './api';

const partitionColumns: Column<Partition>[] = [
  { title: 'Topic', cell: ({ topic }) => <Link to={href(['topics', topic])}><Text value={topic} /></Link> },
  { title: 'Partition', kind: 'number', cell: ({ partition }) => partition },
  { title: 'Next offset', kind: 'number', cell: ({ next }) => offset(next) },
  { title: 'End', kind: 'number', cell: ({ end }) => offset(end) },
  { title: 'Lag', kind: 'number', cell: ({ lag }) => count(lag) },
];

const schemaColumns: Column<{ name: string; type: string }>[] = [
  { title: 'Column', cell: ({ name }) => <Text value={name} /> },
  { title: 'Type', kind: 'code', cell: ({ type }) => <Text value={type} /> },
];

function factsOf(stored: Stored): [string, ReactNode][] {
  return [
    ['Rows', count(stored.rows)],
    ['Files', `${plural(stored.data_files, 'data file')} and ${plural(stored.delete_files, 'delete file')}, ${bytes(stored.bytes)}`],
    ['Committed', `${timeToSecond(stored.committed)}, ${plural(stored.snapshots, 'snapshot')}`],
    ['Key', stored.key ? <Text key="key" value={stored.key.join(', ')} /> : 'None, each record is appended'],
    ['Partitioned by', stored.partition_by ? <Text key="by" value={stored.partition_by.join(', ')} /> : 'Nothing'],
    ['Location', <Text key="location" value={stored.location} />],
    ['Catalog', stored.catalog_uri ? <Text key="catalog" value={stored.catalog_uri} /> : 'The worker’s own'],
  ];
}

function Content({ table }: { table: Details }): ReactNode {
  const command = useTableCommand();
  const { stored, connector } = table;
  const facts: [string, ReactNode][] = [
    ['Topics', <Text key="topics" value={listed(table.topics)} />],
    ['Connector', <Link key="connector" to={href(['connectors', connector])}><Text value={connector} /></Link>],
    ['Lag', count(table.lag)],
  ];

  return (
    <>
      <Stops kinds={['connector']} job={connector} />
      <Notes notes={table.unknown ? [table.unknown] : undefined} />
      {table.error && <Section title="Error"><Code text={table.error} /></Section>}
      {table.warnings && <Section title="Warnings"><Code text={table.warnings.join('\n')} /></Section>}
      <Facts items={[...facts, ...(stored ? factsOf(stored) : [])]} />
      {!stored && !table.unreadable && <Empty title="No rows yet" text="The table is created with its first record." />}
      {stored?.columns && <Table label="Columns" columns={schemaColumns} rows={stored.columns} rowKey={({ name }) => name} />}
      {table.readers.map(({ program, via, text }) => (
        <Section key={program + via} title={`${program}, by ${via}`}
          actions={<CopyButton text={text} label={`Copy the lines for ${program}, by ${via}`} />}>
          <Code text={text} />
        </Section>
      ))}
      {table.partitions && (
        <Table label="Partitions" columns={partitionColumns} rows={table.partitions} rowKey={(p) => `${p.topic}:${p.partition}`} />
      )}
      <Command line={command('describe', [table.name], { connector: table.shared && connector })} />
    </>
  );
}

/** A table: its state, its files, its columns, and the lines that read it. */
export function OneTable({ name }: { name: string }): ReactNode {
  const query = useGet<Details>('/table', { name, connector: useParam('connector') }, { every: 3000 });
  const table = query.data;
  return (
    <Page title={name} facts={table && (query.error ? 'Its state is unknown.' : <State table={table} />)}
      actions={table && <Delete table={table} />}>
      <Loaded query={query}>{(data) => <Content table={data} />}</Loaded>
    </Page>
  );
}
