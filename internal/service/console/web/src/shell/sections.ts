import {
  Activity, Archive, ArrowLeftRight, Building2, Cable, Code, Copy, DatabaseBackup, FileJson, Layers, Plug, Server, Shield, Users,
  ListTodo, Table2, Workflow, type LucideIcon,
} from 'lucide-react';
import { lazy, type ComponentType } from 'react';
import { useMayOpen } from '../lib/pages';

/** The properties of a section's page. */
export interface PageProps {
  /** The segments of the URL after the section's own. */
  path: string[];
}

/** An entry of the sidebar. */
export interface Section {
  id: string;
  title: string;
  group: '' | 'Data' | 'Processing' | 'Cluster';
  icon: LucideIcon;
  page: ComponentType<PageProps>;
  /**
   * How Ctrl-K finds things: a route that returns a List and takes filter and limit, the field with the name, the noun,
   * and the page that needs the same rights, unless that is the section's.
   */
  search?: { route: string; field: string; noun: string; page?: string };
}

const pages = import.meta.glob<{ default: ComponentType<PageProps> }>('../pages/*/index.tsx');

/** Returns a section whose page is the default export of pages/ID/index.tsx, which is loaded on demand. */
function section(id: string, title: string, group: Section['group'], icon: LucideIcon, search?: Section['search']): Section[] {
  const load = pages[`../pages/${id}/index.tsx`];
  return load ? [{ id, title, group, icon, page: lazy(load), search }] : [];
}

/** All sections, in the order of the sidebar. The first is also the page of the path /. */
export const sections: Section[] = [
  section('overview', 'Overview', '', Activity),
  section('topics', 'Topics', 'Data', Layers, { route: '/topics', field: 'name', noun: 'topic' }),
  section('groups', 'Groups', 'Data', Users, { route: '/groups', field: 'group', noun: 'group' }),
  section('queues', 'Queues', 'Data', ListTodo),
  section('transactions', 'Transactions', 'Data', ArrowLeftRight, {
    route: '/transactions', field: 'transactional_id', noun: 'transactional id',
  }),
  section('schemas', 'Schemas', 'Data', FileJson, { route: '/subjects', field: 'name', noun: 'subject' }),
  section('tables', 'Tables', 'Data', Table2, { route: '/tables', field: 'name', noun: 'table' }),
  section('connectors', 'Connectors', 'Processing', Cable, { route: '/connectors', field: 'name', noun: 'connector' }),
  section('streams', 'Streams', 'Processing', Workflow, { route: '/applications', field: 'name', noun: 'application' }),
  section('sql', 'SQL', 'Processing', Code),
  section('nodes', 'Nodes', 'Cluster', Server),
  section('tiers', 'Tiers', 'Cluster', Archive),
  section('backups', 'Backups', 'Cluster', DatabaseBackup),
  section('mirrors', 'Mirrors', 'Cluster', Copy),
  section('clients', 'Clients', 'Cluster', Plug),
  section('teams', 'Teams', 'Cluster', Building2),
  section('security', 'Security', 'Cluster', Shield, { route: '/users', field: 'principal', noun: 'user', page: 'security/users' }),
].flat();

/** Returns the sections that the user may open, each with its search only if she may use that. */
export function useSections(): Section[] {
  const mayOpen = useMayOpen();
  return sections
    .filter(({ id }) => mayOpen(id))
    .map((one) => (mayOpen(one.search?.page ?? one.id) ? one : Object.assign({}, one, { search: undefined })));
}
