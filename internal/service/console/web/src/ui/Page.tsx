import { createContext, useContext, useEffect, type ReactNode } from 'react';
import { Link, href } from '../lib/router';
import { oneLine } from '../lib/text';

/** Receives the title of the page that is shown, for the breadcrumb. */
export const TitleContext = createContext<(title: string) => void>(() => undefined);

/** A page: its title, one line of facts, and its actions on the right. At most one of them is primary. */
export function Page(props: { title: string; facts?: ReactNode; actions?: ReactNode; children: ReactNode }): ReactNode {
  const title = oneLine(props.title);
  const showTitle = useContext(TitleContext);
  useEffect(() => {
    document.title = `${title} · Klamm`;
    showTitle(title);
    return () => showTitle('');
  }, [title, showTitle]);
  return (
    <>
      <div className="page-head">
        <div>
          <h1>{title}</h1>
          <p className="muted">{props.facts || '\u00a0'}</p>
        </div>
        <div className="row">{props.actions}</div>
      </div>
      {props.children}
    </>
  );
}

/** Links to the views of a page. The first is at base, and each other one at base and its id. */
export function Tabs({ base, current, tabs }: { base: string[]; current: string | undefined; tabs: [id: string, label: string][] }): ReactNode {
  return (
    <nav className="tabs" aria-label="Views">
      {tabs.map(([id, label], i) => (
        <Link key={id} to={href(i === 0 ? base : [...base, id])} aria-current={id === (current ?? tabs[0]?.[0]) ? 'page' : undefined}>
          {label}
        </Link>
      ))}
    </nav>
  );
}

/** A part of a page with a heading. */
export function Section({ title, actions, children }: { title: string; actions?: ReactNode; children: ReactNode }): ReactNode {
  return (
    <section className="section">
      <div className="section-head">
        <h2>{title}</h2>
        <div className="row">{actions}</div>
      </div>
      {children}
    </section>
  );
}
