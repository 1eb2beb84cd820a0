import { ArrowDown, ArrowUp, ChevronLeft, ChevronRight } from 'lucide-react';
import { useEffect, type ReactNode } from 'react';
import { count } from '../lib/format';
import { setParams, useParam } from '../lib/router';

/** A column of a Table. */
export interface Column<T> {
  title: string;
  cell: (row: T) => ReactNode;
  /** A number is right-aligned, code is monospaced, text wraps, and the title of actions is hidden. */
  kind?: 'number' | 'code' | 'text' | 'actions';
  /** Makes the title set the URL's parameter sort to this, or to this after a minus for descending order. */
  sort?: string;
  /** Explains the column when the pointer rests on its title. */
  hint?: string;
}

function Heading<T>({ column }: { column: Column<T> }): ReactNode {
  const sort = useParam('sort');
  if (column.sort === undefined) {
    return (
      <th scope="col" className={column.kind} title={column.hint}>
        <span className={column.kind === 'actions' ? 'hidden' : undefined}>{column.title}</span>
      </th>
    );
  }
  const [up, down] = [column.sort, `-${column.sort}`];
  const next = sort === up || (sort !== down && column.kind === 'number') ? down : up;
  return (
    <th scope="col" className={column.kind} title={column.hint} aria-sort={sort === up ? 'ascending' : sort === down ? 'descending' : undefined}>
      <button type="button" onClick={() => setParams({ sort: next, page: '' })}>
        {column.title}
        {sort === up && <ArrowUp />}
        {sort === down && <ArrowDown />}
      </button>
    </th>
  );
}

/** A table. label is its name for screen readers and tests. */
export function Table<T>(props: { label: string; columns: Column<T>[]; rows: T[]; rowKey: (row: T) => string | number }): ReactNode {
  return (
    // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex -- the keyboard must be able to scroll it
    <div className="table" tabIndex={0}>
      <table aria-label={props.label}>
        <thead>
          <tr>{props.columns.map((column) => <Heading key={column.title} column={column} />)}</tr>
        </thead>
        <tbody>
          {props.rows.map((row) => (
            <tr key={props.rowKey(row)}>
              {props.columns.map((column) => <td key={column.title} className={column.kind}>{column.cell(row)}</td>)}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

const pageSize = 100;

/** Returns the parameters for a list that the server filters, sorts and pages, as Filter, Table and Pager have put them into the URL. */
export function useListParams(): { filter: string; sort: string; offset: number; limit: number } {
  const page = Math.max(Math.floor(Number(useParam('page'))) || 1, 1);
  return { filter: useParam('filter'), sort: useParam('sort'), offset: (page - 1) * pageSize, limit: pageSize };
}

/** A search field for the URL's parameter filter. */
export function Filter({ label }: { label: string }): ReactNode {
  const filter = useParam('filter');
  return (
    <input type="search" className="filter" aria-label={label} placeholder={label} value={filter}
      onChange={(event) => setParams({ filter: event.target.value, page: '' })} />
  );
}

/** Buttons for the URL's parameter page. They are left out if one page is enough. */
export function Pager({ total }: { total: number }): ReactNode {
  const { offset } = useListParams();
  const page = offset / pageSize + 1;

  // The last rows of a list may have gone while the user looks at them.
  const lastPage = Math.max(Math.ceil(total / pageSize), 1);
  useEffect(() => {
    if (page > lastPage) setParams({ page: lastPage });
  }, [page, lastPage]);

  if (total <= pageSize && page === 1) return null;
  return (
    <nav className="row pager" aria-label="Pages">
      <span className="muted">{count(Math.min(offset + 1, total))}–{count(Math.min(offset + pageSize, total))} of {count(total)}</span>
      <button type="button" aria-label="Previous page" disabled={page === 1} onClick={() => setParams({ page: page - 1 }, true)}>
        <ChevronLeft />
      </button>
      <button type="button" aria-label="Next page" disabled={offset + pageSize >= total} onClick={() => setParams({ page: page + 1 }, true)}>
        <ChevronRight />
      </button>
    </nav>
  );
}
