import type { ReactNode } from 'react';
import { useGet, type List, type Params, type Query } from '../../lib/api';
import { Link, href } from '../../lib/router';
import { Empty, Loaded, Notes } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Status, Text, type Tone } from '../../ui/Text';

/** A connector, a query, a view or another job that uses a topic. */
interface Use {
  role: 'owns' | 'writes' | 'reads';
  kind: string;
  name: string;
  title: string;
  state: string;
}

/** What a change of a topic would do. */
export interface Impact {
  /** Which records it deletes, or ''. */
  loss: string;
  /** Whether it costs records that the topic has, or their order. */
  harms: boolean;
  warnings: string[];
}

const roles: Record<Use['role'], string> = { owns: 'Owns and writes it', writes: 'Writes it', reads: 'Reads it' };
const tones = new Map<string, Tone>([['running', 'good'], ['retrying', 'warning'], ['failed', 'error']]);

function pageOf({ kind, name }: Use): string[] | undefined {
  return new Map([
    ['connector', ['connectors', name]], ['mirror', ['mirrors', name]], ['query', ['sql', 'queries']], ['view', ['sql', 'views']],
  ]).get(kind);
}

function Job({ use }: { use: Use }): ReactNode {
  const page = pageOf(use);
  const title = <Text value={use.title} />;
  return page ? <Link to={href(page)}>{title}</Link> : title;
}

const columns: Column<Use>[] = [
  { title: 'Job', kind: 'text', cell: (use) => <Job use={use} /> },
  { title: 'Role', cell: ({ role }) => roles[role] },
  { title: 'State', cell: ({ state }) => <Status tone={tones.get(state) ?? 'muted'}>{state}</Status> },
];

/** The jobs that write or read a topic. */
export function Jobs({ topic }: { topic: string }): ReactNode {
  return (
    <Loaded query={useGet<List<Use>>('/topic/jobs', { name: topic }, { every: 15_000 })}>
      {({ items, notes }) => (
        <>
          <Notes notes={notes} />
          {items.length === 0
            ? <Empty title="No job is known to use this topic" text="Only the services' operators see connectors, queries and views here." />
            : <Table label="Jobs" columns={columns} rows={items} rowKey={({ role, kind, name }) => `${role} ${kind} ${name}`} />}
        </>
      )}
    </Loaded>
  );
}

/** Asks what a change of a topic would do. The answer for earlier parameters stays as a placeholder while the next loads. */
export function useImpact(topic: string, change: Params): Query<Impact> {
  return useGet<Impact>('/topic/impact', { name: topic, ...change }, { keep: true });
}
