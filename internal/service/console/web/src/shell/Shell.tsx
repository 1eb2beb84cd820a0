import { LogOut, Menu, Search, SunMoon } from 'lucide-react';
import { Fragment, Suspense, useEffect, useState, type MouseEvent, type ReactNode } from 'react';
import { post, problemOf, queries } from '../lib/api';
import { Link, href, useSegments } from '../lib/router';
import { useSession } from '../lib/session';
import { oneLine } from '../lib/text';
import { TitleContext } from '../ui/Page';
import { Empty, Skeleton } from '../ui/States';
import { Text } from '../ui/Text';
import { Toast, announceFailure } from '../ui/Toast';
import { Boundary } from './Boundary';
import { Clusters } from './Clusters';
import { Outage } from './Outage';
import { Palette } from './Palette';
import logo from './logo.svg';
import { sections, useSections, type Section } from './sections';
import { toggleTheme } from './theme';

function Sidebar({ current, open, onLeave }: { current?: Section; open: boolean; onLeave: () => void }): ReactNode {
  const offered = useSections();
  return (
    <nav className={open ? 'sidebar open' : 'sidebar'} aria-label="Sections">
      <div className="brand"><img src={logo} alt="" width={24} height={24} />Klamm</div>
      {offered.map(({ id, title, group, icon: Icon }, i) => (
        <Fragment key={id}>
          {group !== '' && group !== offered[i - 1]?.group && <div className="group">{group}</div>}
          <Link to={href(i === 0 ? [] : [id])} aria-current={id === current?.id ? 'page' : undefined} onClick={onLeave}><Icon />{title}</Link>
        </Fragment>
      ))}
      <p className="about muted">{useSession().version} · <a href="assets/licenses.txt">Licences</a></p>
    </nav>
  );
}

function logOut(): void {
  const leave = (): Promise<void> => {
    sessionStorage.clear(); // drafts must not wait for the next user of this browser
    return queries.resetQueries();
  };
  const stay = (error: unknown): void => announceFailure(new Error(`you are still logged in: ${problemOf(error).what}`));

  void post('/logout', {}).then(leave, stay);
}

function Bar(props: { current?: Section; name?: string; menuOpen: boolean; onMenu: () => void; onFind: () => void }): ReactNode {
  const session = useSession();
  return (
    <header className="bar">
      <button type="button" className="icon menu" aria-label="Menu" aria-expanded={props.menuOpen} onClick={props.onMenu}><Menu /></button>
      <nav className="breadcrumb" aria-label="Breadcrumb">
        {props.current && <Link to={href([props.current.id])}>{props.current.title}</Link>}
        {props.name !== undefined && <><span className="muted"> / </span><Text value={props.name} /></>}
      </nav>
      <button type="button" className="find" title="Find" onClick={props.onFind}><Search /><span>Find</span><kbd>Ctrl K</kbd></button>
      {session.read_only && <span className="tag">read-only</span>}
      {session.clusters ? <Clusters /> : <span className="cluster" title="Cluster"><Text value={session.cluster} /></span>}
      {session.user !== '' && (
        <span className="user muted" title={oneLine(`User:${session.user}`)}>
          <Text value={session.person || session.user} />
        </span>
      )}
      <button type="button" className="icon" aria-label="Change theme" title="Change theme" onClick={toggleTheme}><SunMoon /></button>
      {session.requires_login && <button type="button" className="icon" aria-label="Log out" title="Log out" onClick={logOut}><LogOut /></button>}
    </header>
  );
}

/** The browser would follow the link to the page's base, and leave the view. */
function skip(event: MouseEvent): void {
  event.preventDefault();
  document.getElementById('content')?.focus();
}

/** The frame around every page. */
export function Shell(): ReactNode {
  const [id, ...path] = useSegments();
  const [menuOpen, setMenuOpen] = useState(false);
  const [finding, setFinding] = useState(false);
  const [title, setTitle] = useState('');
  const current = id === undefined ? sections[0] : sections.find((section) => section.id === id);
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.key.toLowerCase() !== 'k' || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      setFinding(true);
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
  return (
    <div className="shell" data-colour={useSession().colour}>
      <a className="skip" href="#content" onClick={skip}>Skip to the content</a>
      <Bar current={current} name={title === '' || title === current?.title ? undefined : title}
        menuOpen={menuOpen} onMenu={() => setMenuOpen(!menuOpen)} onFind={() => setFinding(true)} />
      <Sidebar current={current} open={menuOpen} onLeave={() => setMenuOpen(false)} />
      <main id="content" tabIndex={-1}>
        <Outage />
        <Boundary key={href([id ?? '', path[0] ?? ''])}>
          <Suspense fallback={<Skeleton />}>
            <TitleContext value={setTitle}>
              {current ? <current.page path={path} /> : <Empty title="There is no such page"><Link to="/">Go to the overview</Link></Empty>}
            </TitleContext>
          </Suspense>
        </Boundary>
        <Toast />
      </main>
      {finding && <Palette onClose={() => setFinding(false)} />}
    </div>
  );
}
