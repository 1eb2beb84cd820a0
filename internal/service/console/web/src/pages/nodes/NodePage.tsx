import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, count, plural } from '../../lib/format';
import { useMayOpen } from '../../lib/pages';
import { Link, href, setParams, useParam } from '../../lib/router';
import { Command } from '../../ui/Command';
import { Checkbox } from '../../ui/Field';
import { Page, Tabs } from '../../ui/Page';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Amount, Facts, Status, Text, type Tone } from '../../ui/Text';
import { DrainButton } from './Drain';
import { DiskUse, NodeLinks, NodeStatus, address, every, type LogDir, type Node } from './node';

interface Details extends Node {
  version: string;
  unanswered: string;
  leaderless_partitions: number;
  notes?: string[];
}

interface Partition {
  topic: string;
  partition: number;
  leader: number;
  replicas: number[];
  isr: number[] | null;
  state: 'ok' | 'offline' | 'out_of_sync' | 'led_by_another' | 'moving';
}

const states: Record<Partition['state'], [Tone, string]> = {
  ok: ['good', 'In sync'],
  offline: ['error', 'No leader'],
  out_of_sync: ['warning', 'Out of sync'],
  moving: ['muted', 'Moving'],
  led_by_another: ['muted', 'Not on its preferred leader'],
};

function Partitions({ id }: { id: string }): ReactNode {
  const params = useListParams();
  const problems = useParam('problems') !== '';
  const partitions = useGet<List<Partition>>('/node/partitions', { ...params, id, problems }, { every, keep: true });
  const columns: Column<Partition>[] = [
    { title: 'Topic', cell: (p) => <Link to={href(['topics', p.topic])}><Text value={p.topic} /></Link> },
    { title: 'Partition', kind: 'number', cell: (p) => p.partition },
    { title: 'Role', cell: (p) => (p.leader === Number(id) ? 'Leader' : <span className="muted">Follower</span>) },
    { title: 'Replicas', hint: 'The first is the preferred leader', cell: (p) => <NodeLinks ids={p.replicas} /> },
    { title: 'In sync', cell: (p) => <NodeLinks ids={p.isr} /> },
    { title: 'State', cell: (p) => <Status tone={states[p.state][0]}>{states[p.state][1]}</Status> },
  ];
  return (
    <>
      <div className="row">
        <Filter label="Filter topics" />
        <Checkbox label="Only problems" checked={problems} onChange={(on) => setParams({ problems: on, page: '' })} />
      </div>
      <Loaded query={partitions}>
        {({ items, total }) => {
          if (total === 0 && (problems || params.filter !== '')) return <Empty title="No partition matches the filter" />;
          if (total === 0) return <Empty title="This node holds no partitions" />;
          return (
            <>
              <Table label="Partitions" columns={columns} rows={items} rowKey={(p) => `${p.topic}/${p.partition}`} />
              <Pager total={total} />
              <Command line={klamm('partition list', [], { on: id, problems })} />
            </>
          );
        }}
      </Loaded>
    </>
  );
}

const dirColumns: Column<LogDir>[] = [
  { title: 'Log directory', kind: 'code', cell: (dir) => <Text value={dir.directory} /> },
  { title: 'State', cell: (dir) => (dir.error === '' ? <Status tone="good">Online</Status> : <Status tone="error">{dir.error}</Status>) },
  { title: 'Replicas', kind: 'number', cell: (dir) => count(dir.partitions) },
  { title: 'Size', kind: 'number', cell: (dir) => <Amount text={bytes(dir.bytes)} /> },
  { title: 'Capacity', kind: 'number', cell: (dir) => <Amount text={bytes(dir.total_bytes)} /> },
  { title: 'Disk', cell: (dir) => <DiskUse dirs={[dir]} /> },
];

function Disks({ dirs }: { dirs: LogDir[] }): ReactNode {
  if (dirs.length === 0) return <Empty title="The disks are unknown" text="The node does not answer, or you may not describe the cluster." />;
  return <Table label="Log directories" columns={dirColumns} rows={dirs} rowKey={(dir) => dir.directory} />;
}

interface Setting {
  key: string;
  value: string | null;
  sensitive: boolean;
  from: string;
  documentation?: string;
}

const settingColumns: Column<Setting>[] = [
  { title: 'Key', kind: 'code', cell: (setting) => <span title={setting.documentation}><Text value={setting.key} /></span> },
  {
    title: 'Value',
    kind: 'text',
    cell: (setting) => (setting.sensitive ? <span className="tag">secret</span> : <span className="mono"><Text value={setting.value} /></span>),
  },
  { title: 'Source', cell: (setting) => <span className="muted">{setting.from}</span> },
];

function Configuration({ id }: { id: string }): ReactNode {
  const params = useListParams();
  const all = useParam('all') !== '';
  const settings = useGet<List<Setting>>('/node/config', { ...params, id, all }, { keep: true });
  return (
    <>
      <div className="row">
        <Filter label="Filter keys" />
        <Checkbox label="Show defaults" checked={all} onChange={(on) => setParams({ all: on, page: '' })} />
      </div>
      <Loaded query={settings}>
        {({ items, total }) =>
          total === 0 ? (
            <Empty title="No key matches the filter" text={all ? undefined : 'Keys that have their default value are hidden.'} />
          ) : (
            <>
              <Table label="Configuration" columns={settingColumns} rows={items} rowKey={(setting) => setting.key} />
              <Pager total={total} />
              <Command line={klamm('cluster config', [], { broker: id, all })} />
            </>
          )
        }
      </Loaded>
    </>
  );
}

function isDown(node: Details): boolean {
  return node.fenced || node.unanswered !== '';
}

function DownAdvice({ node }: { node: Details }): ReactNode {
  const problems = href(['nodes', node.node_id], { problems: true });
  return (
    <div className="notice error">
      <Status tone="error">
        {node.fenced ? 'This node is registered, but serves no clients.' : `This node does not answer: ${node.unanswered}`}
      </Status>
      {node.leaderless_partitions > 0 && (
        <p>
          It holds <Link to={problems}>{plural(node.leaderless_partitions, 'partition')} without a leader</Link>, which no drain
          or rebuild can copy.
        </p>
      )}
      {node.cordoned
        ? <p>It is being drained. <Link to={href(['nodes', 'moves'])}>See what is moving, and what has stalled</Link>.</p>
        : <p>Start it again. If it is lost for good, drain it, so that other nodes replace the replicas that have a leader.</p>}
    </div>
  );
}

function Advice({ node }: { node: Details }): ReactNode {
  if (isDown(node) && !(node.cordoned && node.replicas === 0)) return <DownAdvice node={node} />;
  if (!node.cordoned) return null;
  if (node.replicas > 0) {
    return <p className="notice"><span>This node takes no new partitions. <Link to={href(['nodes', 'moves'])}>See which are moving</Link>.</span></p>;
  }
  return (
    <div className="notice">
      <p>This node holds no partitions. To remove it from the cluster, stop it and run this command.</p>
      <Command line={klamm('node remove', [String(node.node_id)])} />
    </div>
  );
}

function View({ node, tab }: { node: Details; tab: string | undefined }): ReactNode {
  const id = String(node.node_id);
  if (tab === 'disks') return <Disks dirs={node.log_dirs} />;
  if (tab !== 'configuration') return <Partitions id={id} />;
  if (isDown(node)) return <Empty title="The configuration is unknown" text="Only the node can report it, and it is down." />;
  return <Configuration id={id} />;
}

/** One node with its partitions, disks and configuration. */
export function NodePage({ id, tab }: { id: string; tab: string | undefined }): ReactNode {
  const details = useGet<Details>('/node', { id }, { every });
  const mayConfigure = useMayOpen()('nodes/config');
  const tabs: [string, string][] = [['partitions', 'Partitions'], ['disks', 'Disks']];
  const { data } = details;
  const facts = data && [address(data), data.rack && `rack ${data.rack}`, data.version, data.controller && 'the active controller'];
  return (
    <Page title={`Node ${id}`} facts={facts && <Text value={facts.filter(Boolean).join(' · ')} />} actions={data && <DrainButton node={data} />}>
      <Loaded query={details}>
        {(node) => (
          <>
            <Facts items={[
              ['State', <NodeStatus key="state" node={node} />],
              ['Leads', plural(node.partitions_led, 'partition')],
              ['Holds', plural(node.replicas, 'replica')],
              ['Size', bytes(node.bytes)],
              ['Disk', <DiskUse key="disk" dirs={node.log_dirs} />],
            ]} />
            <Advice node={node} />
            <Notes notes={node.notes} />
            <Tabs base={['nodes', id]} current={tab} tabs={mayConfigure ? [...tabs, ['configuration', 'Configuration']] : tabs} />
            <View node={node} tab={tab} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
