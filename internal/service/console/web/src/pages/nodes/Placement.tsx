import type { ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, plural, unknown } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Empty, Loaded } from '../../ui/States';
import { Filter, Pager, Table, useListParams, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { Gauge, every, type NodeCounts } from './node';

interface Row {
  topic: string;
  partitions: number;
  nodes: NodeCounts[];
}

function Share({ row, node }: { row: Row; node: NodeCounts | undefined }): ReactNode {
  if (!node || node.replicas === 0) return <span className="muted">{unknown}</span>;
  return (
    <Gauge fraction={node.replicas / row.partitions} tone={node.replicas_out_of_sync > 0 ? 'warning' : undefined}>
      <Link to={href(['nodes', node.node_id], { filter: row.topic })}>{plural(node.replicas, 'replica')}</Link>
      {node.replicas_out_of_sync > 0
        ? <Status tone="warning">{count(node.replicas_out_of_sync)} out of sync</Status>
        : <span className="muted">leads {count(node.partitions_led)}</span>}
    </Gauge>
  );
}

function columnsFor(nodes: NodeCounts[]): Column<Row>[] {
  return [
    { title: 'Topic', cell: (row) => <Link to={href(['topics', row.topic])}><Text value={row.topic} /></Link> },
    { title: 'Partitions', kind: 'number', cell: (row) => count(row.partitions) },
    ...nodes.map((node, i): Column<Row> => ({ title: `Node ${node.node_id}`, cell: (row) => <Share row={row} node={row.nodes[i]} /> })),
  ];
}

/** How the replicas and leaders of each topic are spread over the nodes. */
export function Placement(): ReactNode {
  const params = useListParams();
  const placement = useGet<List<Row>>('/nodes/placement', params, { every, keep: true });
  return (
    <>
      <Filter label="Filter topics" />
      <Loaded query={placement}>
        {({ items, total }) => {
          if (total === 0 && params.filter !== '') return <Empty title="No topic matches the filter" />;
          if (total === 0) return <Empty title="No topics yet" text="The nodes hold no replicas." command={klamm('topic create', ['orders'])} />;
          return (
            <>
              <Table label="Placement" columns={columnsFor(items[0]?.nodes ?? [])} rows={items} rowKey={(row) => row.topic} />
              <Pager total={total} />
            </>
          );
        }}
      </Loaded>
    </>
  );
}
