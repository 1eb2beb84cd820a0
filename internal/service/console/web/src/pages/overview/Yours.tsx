import type { ReactNode } from 'react';
import { useGet, type List, type Query } from '../../lib/api';
import { count } from '../../lib/format';
import { Link, href } from '../../lib/router';
import { Section } from '../../ui/Page';
import { Loaded, Notes } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Text } from '../../ui/Text';
import { GroupTable } from '../groups/GroupTable';
import type { GroupSummary } from '../groups/group';

interface Topic {
  name: string;
  read: boolean;
  write: boolean;
}

interface Queue {
  queue: string;
  waiting: number | null;
  dead: number | null;
}

function rights({ read, write }: Topic): string {
  if (read) return write ? 'Read and write' : 'Read';
  return write ? 'Write' : 'Only describe';
}

const topicColumns: Column<Topic>[] = [
  { title: 'Topic', cell: ({ name }) => <Link to={href(['topics', name])}><Text value={name} /></Link> },
  { title: 'You may', cell: rights },
];

const queueColumns: Column<Queue>[] = [
  { title: 'Queue', cell: ({ queue }) => <Link to={href(['queues'], { filter: queue })}><Text value={queue} /></Link> },
  { title: 'Waiting', kind: 'number', cell: (queue) => count(queue.waiting) },
  { title: 'Dead', kind: 'number', cell: (queue) => count(queue.dead) },
];

/** The first rows of a section's list, with a link to the rest. */
function Some<T>({ section, query, children }: { section: string; query: Query<List<T>>; children: (rows: T[]) => ReactNode }): ReactNode {
  const hasMore = query.data && query.data.total > query.data.items.length;
  const all = hasMore && <Link to={href([section])}>All {count(query.data.total)} {section}</Link>;
  return (
    <Section title={`Your ${section}`} actions={all}>
      <Loaded query={query} rows={2}>
        {({ items, notes }) => (
          <>
            <Notes notes={notes} />
            {items.length > 0 ? children(items) : !notes?.length && <p className="muted">There are none that you may see.</p>}
          </>
        )}
      </Loaded>
    </Section>
  );
}

const first = { limit: 8 };
const polled = { every: 10_000 };

/** The topics, groups and queues of a user who may not describe the cluster. */
export function Yours(): ReactNode {
  const topics = useGet<List<Topic>>('/usable', first, polled);
  const groups = useGet<List<GroupSummary>>('/groups', { ...first, sort: '-lag' }, polled);
  const queues = useGet<List<Queue>>('/queues', first, polled);
  return (
    <>
      <Some section="topics" query={topics}>
        {(rows) => <Table label="Topics" columns={topicColumns} rows={rows} rowKey={({ name }) => name} />}
      </Some>
      <Some section="groups" query={groups}>{(rows) => <GroupTable rows={rows} />}</Some>
      <Some section="queues" query={queues}>
        {(rows) => <Table label="Queues" columns={queueColumns} rows={rows} rowKey={({ queue }) => queue} />}
      </Some>
    </>
  );
}
