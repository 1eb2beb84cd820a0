import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, count, plural, unknown } from '../../lib/format';
import { useMayOpen } from '../../lib/pages';
import { Link, href } from '../../lib/router';
import type { PageProps } from '../../shell/sections';
import { Command } from '../../ui/Command';
import { Page, Tabs } from '../../ui/Page';
import { Loaded, Notes } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Amount, Text } from '../../ui/Text';
import { Balancer } from './Balancer';
import { DrainButton } from './Drain';
import { Moves } from './Moves';
import { NodePage } from './NodePage';
import { Placement } from './Placement';
import { DiskUse, NodeStatus, address, every, type Node } from './node';

const columns: Column<Node>[] = [
  {
    title: 'Node',
    cell: (node) => (
      <>
        <Link to={href(['nodes', node.node_id])}>Node {node.node_id}</Link>{' '}
        {node.controller && <span className="tag">controller</span>}
      </>
    ),
  },
  { title: 'State', cell: (node) => <NodeStatus node={node} /> },
  { title: 'Address', kind: 'code', cell: (node) => <Text value={address(node)} /> },
  { title: 'Rack', cell: (node) => <span className="rack"><Text value={node.rack || unknown} /></span> },
  {
    title: 'Leaders', kind: 'number', hint: 'Partitions that the node leads',
    cell: (node) => count(node.partitions_led),
  },
  { title: 'Replicas', kind: 'number', cell: (node) => count(node.replicas) },
  { title: 'Out of sync', kind: 'number', cell: (node) => count(node.replicas_out_of_sync) },
  { title: 'Size', kind: 'number', cell: (node) => <Amount text={bytes(node.bytes)} /> },
  { title: 'Disk', hint: 'The fullest disk of the node', cell: (node) => <DiskUse dirs={node.log_dirs} /> },
  { title: 'Actions', kind: 'actions', cell: (node) => <DrainButton node={node} small /> },
];

function facts(nodes: Node[]): string {
  const down = nodes.filter((node) => node.fenced || node.silent).length;
  const racks = new Set(nodes.map((node) => node.rack).filter(Boolean)).size;
  const replicas = nodes.reduce((sum, node) => sum + node.replicas, 0);
  const parts = [
    plural(nodes.length, 'node'), down > 0 && `${down} down`,
    racks > 0 && plural(racks, 'rack'), plural(replicas, 'replica'),
  ];
  return parts.filter(Boolean).join(' · ');
}

const tabs: [string, string][] = [
  ['nodes', 'Nodes'], ['placement', 'Placement'], ['moves', 'Moves'], ['balancer', 'Balancer'],
];

function Cluster({ tab }: { tab: string | undefined }): ReactNode {
  const nodes = useGet<List<Node>>('/nodes', {}, { every });
  const mayOpen = useMayOpen();
  return (
    <Page title="Nodes" facts={nodes.data && facts(nodes.data.items)}>
      <Tabs base={['nodes']} current={tab} tabs={tabs.filter(([id]) => mayOpen(`nodes/${id}`))} />
      {tab === 'placement' && <Placement />}
      {tab === 'moves' && <Moves />}
      {tab === 'balancer' && <Balancer />}
      {tab === undefined && (
        <Loaded query={nodes} rows={4}>
          {({ items, notes }) => (
            <>
              <Notes notes={notes} />
              <Table label="Nodes" columns={columns} rows={items} rowKey={(node) => node.node_id} />
              <Command line={klamm('node list', [], { o: 'wide' })} />
            </>
          )}
        </Loaded>
      )}
    </Page>
  );
}

/** The nodes of the cluster, where replicas are, which of them are moving, and why. */
export default function Nodes({ path: [first, second] }: PageProps): ReactNode {
  const isTab = first === undefined || tabs.slice(1).some(([id]) => id === first);
  return isTab ? <Cluster tab={first} /> : <NodePage id={first} tab={second} />;
}
