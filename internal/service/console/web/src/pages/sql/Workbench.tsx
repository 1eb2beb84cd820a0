import { Play, Square } from 'lucide-react';
import { Suspense, lazy, useEffect, useState, type ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { setParams, useParam } from '../../lib/router';
import { visible } from '../../lib/text';
import { ActionDialog } from '../../ui/Action';
import { Command } from '../../ui/Command';
import { Empty, Failure, Skeleton } from '../../ui/States';
import { Status } from '../../ui/Text';
import { Result } from './Result';
import { Sources } from './Sources';
import { useSQLCommand, type Source } from './api';
import { useScript, type Run } from './useScript';
import './sql.css';

const Editor = lazy(() => import('./Editor'));

/** A longer script stays out of the URL, which a server would refuse on a reload. */
const maxURLBytes = 6000;
/** Browsers limit how often a page may change its URL. */
const urlDelayMs = 300;

function keepInURL(script: string): void {
  const fits = new URLSearchParams({ q: script }).toString().length <= maxURLBytes;
  const mayHaveSecrets = /\b(SOURCE|SINK)\s+CONNECTOR\b/i.test(script); // they must not reach the browser's history
  setParams({ q: fits && !mayHaveSecrets ? script : '' });
}

function Output({ run }: { run: Run }): ReactNode {
  return (
    <>
      {run.error !== undefined && <Failure error={run.error} />}
      {run.notes.length > 0 && (
        <output className="notice" aria-label="Messages">
          {run.notes.map(({ warning, text }, i) => <Status key={i} tone={warning ? 'warning' : 'good'}>{visible(text)}</Status>)}
        </output>
      )}
      {run.results.map((result, i) => <Result key={i} result={result} running={run.running && i === run.results.length - 1} />)}
    </>
  );
}

/** The editor with its sources and results. A script from the URL waits until the user runs it. */
export function Workbench(): ReactNode {
  const inURL = useParam('q');
  const [script, setScript] = useState(inURL);
  const [loaded, setLoaded] = useState({ text: inURL });
  const sources = useGet<List<Source>>('/sql/sources', { filter: useParam('filter') }, { keep: true });
  const { run, start, stop, clear } = useScript();
  const command = useSQLCommand();
  useEffect(() => {
    const timer = script === inURL ? undefined : setTimeout(() => keepInURL(script), urlDelayMs);
    return () => clearTimeout(timer);
  }, [script, inURL]);
  const blank = script.trim() === '';
  const runScript = (text: string): void => {
    keepInURL(text);
    if (text.trim() !== '') start(text);
  };
  const query = (statement: string): void => {
    setScript(statement);
    setLoaded({ text: statement }); // Ctrl-Z brings the old text back
    runScript(statement);
  };
  return (
    <div className="workbench">
      <div className="stack">
        <Suspense fallback={<Skeleton />}>
          <Editor loaded={loaded} onChange={setScript} onRun={() => runScript(script)} mistake={run?.script === script ? run.place : undefined} />
        </Suspense>
        <div className="row">
          <button type="button" className="primary" disabled={blank} onClick={() => runScript(script)}><Play />Run</button>
          <button type="button" disabled={!run?.running} onClick={stop}><Square />Stop</button>
          <output className="muted grow">{run?.running ? 'Running…' : run?.stopped && 'Stopped.'}</output>
          <small>Ctrl-Enter runs, Ctrl-Space completes</small>
        </div>
        {run ? <Output key={run.id} run={run} /> : (
          <Empty title="No results yet" text="Query any topic, stream or table by its name. With EMIT CHANGES, new rows keep coming until you stop the query."
            command={blank ? command('SHOW TOPICS') : undefined} />
        )}
        {!blank && <Command line={command(script.trim())} />}
      </div>
      <Sources query={sources} onQuery={query} />
      {run?.unconfirmed !== undefined && (
        <ActionDialog title="Run these statements?" submit="Run" command={command(run.script.trim())} loss={`This cannot be undone: ${run.unconfirmed}.`}
          onClose={() => clear(run.id)}
          run={() => {
            start(run.script, true);
            return Promise.resolve('');
          }} />
      )}
    </div>
  );
}
