import { ChevronDown, ChevronRight } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { useGet, type List, type Query } from '../../lib/api';
import { count } from '../../lib/format';
import { useParam } from '../../lib/router';
import { oneLine } from '../../lib/text';
import { Loaded, Notes } from '../../ui/States';
import { Filter } from '../../ui/Table';
import { Text } from '../../ui/Text';
import type { Source, SourceColumn } from './api';

function Columns({ source, onQuery }: { source: Source; onQuery: (statement: string) => void }): ReactNode {
  const columns = useGet<SourceColumn[]>('/sql/columns', { source: source.spelled });
  return (
    <div className="source-columns">
      <Loaded query={columns} rows={2}>
        {(data) => (
          <ul>
            {data.map(({ name, type }) => <li key={name}><Text value={name} /><span className="muted" title={oneLine(type)}>{oneLine(type)}</span></li>)}
          </ul>
        )}
      </Loaded>
      <div className="row">
        <button type="button" className="small" onClick={() => onQuery(`SELECT * FROM ${source.spelled} LIMIT 100;`)}>Query</button>
        <button type="button" className="small" onClick={() => onQuery(`SELECT * FROM ${source.spelled} EMIT CHANGES;`)}>Follow</button>
      </div>
    </div>
  );
}

function Entry({ source, onQuery }: { source: Source; onQuery: (statement: string) => void }): ReactNode {
  const [open, setOpen] = useState(false);
  return (
    <li>
      <button type="button" className="source" aria-expanded={open} title={oneLine(source.name)} onClick={() => setOpen(!open)}>
        {open ? <ChevronDown /> : <ChevronRight />}
        <Text value={source.name} />
        <small>{source.kind}</small>
      </button>
      {open && <Columns source={source} onQuery={onQuery} />}
    </li>
  );
}

/** The streams, tables and topics with their columns. onQuery gets a statement that reads one. */
export function Sources({ query, onQuery }: { query: Query<List<Source>>; onQuery: (statement: string) => void }): ReactNode {
  const filter = useParam('filter');
  return (
    <aside className="section sources" aria-label="Sources">
      <Filter label="Filter sources" />
      <Loaded query={query}>
        {({ items, total, notes }) => (
          <div className="card">
            <Notes notes={notes} />
            <ul>{items.map((source) => <Entry key={`${source.kind} ${source.name}`} source={source} onQuery={onQuery} />)}</ul>
            {total === 0 && !notes && <p className="muted">{filter === '' ? 'No streams, tables or topics yet.' : 'No source matches the filter.'}</p>}
            {total > items.length && <p className="muted">Filter to find the other {count(total - items.length)}.</p>}
          </div>
        )}
      </Loaded>
    </aside>
  );
}
