import { Play, Square } from 'lucide-react';
import { Suspense, lazy, type ReactNode } from 'react';
import { useGet, type List } from '../../lib/api';
import { plural } from '../../lib/format';
import { useParam } from '../../lib/router';
import { visible } from '../../lib/text';
import { ActionDialog } from '../../ui/Action';
import { Command } from '../../ui/Command';
import { Options, type Choices } from '../../ui/Field';
import { Empty, Failure, Notes, Skeleton } from '../../ui/States';
import { Status } from '../../ui/Text';
import { Result } from './Result';
import { Sources } from './Sources';
import { useSQLCommand, type Dialect, type Source } from './api';
import { useDraft } from './useDraft';
import { useScript, type Run } from './useScript';
import './sql.css';

const Editor = lazy(() => import('./Editor'));

const dialects: Choices = [['standard', 'PostgreSQL'], ['ksql', 'ksqlDB']];

function Output({ run }: { run: Run }): ReactNode {
  const omitted = Object.entries(run.omitted).filter(([, n]) => n > 0);
  return (
    <>
      {run.error !== undefined && <Failure error={run.error} />}
      <Notes notes={omitted.map(([noun, n]) => `the page leaves out the first ${plural(n, noun)}; the command prints all`)} />
      {run.notes.length > 0 && (
        <output className="notice" aria-label="Messages">
          {run.notes.map(({ warning, text }, i) => <Status key={i} tone={warning ? 'warning' : 'good'}>{visible(text)}</Status>)}
        </output>
      )}
      {run.results.map((result, i) => (
        <Result key={run.omitted.result + i} result={result} running={run.running && i === run.results.length - 1} />
      ))}
    </>
  );
}

/** The editor with its sources and results. A script from the URL waits until the user runs it. */
export function Workbench(): ReactNode {
  const { text: script, dialect, replaced, loaded, edit, load } = useDraft();
  const sources = useGet<List<Source>>('/sql/sources', { filter: useParam('filter') }, { keep: true });
  const { run, start, stop, clear } = useScript();
  const command = useSQLCommand();

  const blank = script.trim() === '';
  const runScript = (text: string): void => {
    if (text.trim() !== '') start({ text, dialect });
  };
  const query = (text: string): void => {
    load({ text, dialect });
    runScript(text);
  };

  return (
    <div className="workbench">
      <div className="stack">
        <Suspense fallback={<Skeleton />}>
          <Editor loaded={loaded} onChange={(text) => edit({ text })} onRun={() => runScript(script)}
            mistake={run?.script.text === script ? run.place : undefined} />
        </Suspense>
        <div className="row">
          <button type="button" className="primary" disabled={blank} onClick={() => runScript(script)}><Play />Run</button>
          <button type="button" disabled={!run?.running} onClick={stop}><Square />Stop</button>
          <label className="row">
            Dialect
            <select value={dialect} onChange={(event) => edit({ dialect: event.target.value as Dialect })}>
              <Options choices={dialects} />
            </select>
          </label>
          {replaced && <button type="button" onClick={() => load(replaced)}>Restore previous text</button>}
          <output className="muted grow">{run?.running ? 'Running…' : run?.stopped && 'Stopped.'}</output>
          <small>Ctrl-Enter runs, Ctrl-Space completes. A SET lasts for one run.</small>
        </div>
        {run ? <Output key={run.id} run={run} /> : (
          <Empty title="No results yet" text="Query any topic, stream or table by its name. With EMIT CHANGES, new rows keep coming until you stop the query."
            command={blank ? command('SHOW TOPICS') : undefined} />
        )}
        {!blank && <Command line={command(script.trim(), dialect)} />}
      </div>
      <Sources query={sources} onQuery={query} />
      {run?.unconfirmed !== undefined && (
        <ActionDialog title="Run these statements?" submit="Run" command={command(run.script.text.trim(), run.script.dialect)}
          loss={`This cannot be undone: ${run.unconfirmed}.`} onClose={() => clear(run.id)}
          run={() => {
            start(run.script, true);
            return Promise.resolve('');
          }} />
      )}
    </div>
  );
}
