import { Lock, PowerOff, SearchX } from 'lucide-react';
import type { ReactNode } from 'react';
import { problemOf, type Query } from '../lib/api';
import { isPlainCommand } from '../lib/command';
import { useShown } from '../lib/failures';
import { sentence, visible } from '../lib/text';
import { Command } from './Command';
import { Status } from './Text';

/** What to try: a command, or a sentence. */
export function Remedy({ text }: { text: string }): ReactNode {
  if (text === '') return null;
  return isPlainCommand(text) ? <Command line={visible(text)} /> : <p>Try: {visible(text)}</p>;
}

/** Says what has failed, why, and what to try. */
export function Failure({ error }: { error: unknown }): ReactNode {
  useShown(error);

  const problem = problemOf(error);
  return (
    <div className="notice error" role="alert">
      <Status tone="error">{sentence(problem.what)}</Status>
      {problem.why !== '' && <p className="reason">{visible(problem.why)}</p>}
      <Remedy text={problem.try} />
    </div>
  );
}

/** Says what a view leaves out. */
export function Notes({ notes }: { notes: string[] | null | undefined }): ReactNode {
  if (!notes?.length) return null;

  return (
    <div className="notes" role="note">
      {notes.map((note) => <Status key={note} tone="warning">{sentence(note)}</Status>)}
    </div>
  );
}

/** The place of something that is not there: a sentence, a button (as children) and the command. */
export function Empty(props: { title: string; text?: string; command?: string; icon?: ReactNode; children?: ReactNode }): ReactNode {
  return (
    <div className="empty">
      {props.icon}
      <h2>{props.title}</h2>
      {props.text && <p className="muted">{props.text}</p>}
      {props.children}
      {props.command && <Command line={props.command} />}
    </div>
  );
}

/** Grey rows in the place of a table that loads. */
export function Skeleton({ rows = 5 }: { rows?: number }): ReactNode {
  return (
    <output className="skeleton" aria-label="Loading">
      {Array.from({ length: rows }, (_, i) => <span key={i} />)}
    </output>
  );
}

/** Shows why a view cannot be shown, and tells no permission, a feature that is off and a wrong name apart. */
export function Unavailable({ error }: { error: unknown }): ReactNode {
  const problem = problemOf(error);
  const reason = problem.why === '' ? undefined : visible(problem.why);
  const title = sentence(problem.what).replace(/\.$/, '');
  switch (problem.code) {
    case 'K1015':
      return <Empty icon={<Lock />} title="No permission" text={`${sentence(problem.what)} ${reason ?? ''}`} />;
    case 'K1013':
      return <Empty icon={<PowerOff />} title={title} text={reason}><Remedy text={problem.try} /></Empty>;
    case 'K1003':
      return <Empty icon={<SearchX />} title={title} text={reason}><Remedy text={problem.try} /></Empty>;
    default:
      return <Failure error={error} />;
  }
}

/** Shows the answer to a query, or why there is none. During an outage the last answer stays, dimmed. */
export function Loaded<T>({ query, rows, children }: { query: Query<T>; rows?: number; children: (data: T) => ReactNode }): ReactNode {
  if (query.data === undefined) return query.error ? <Unavailable error={query.error} /> : <Skeleton rows={rows} />;
  return <div className={query.error ? 'loaded stale' : 'loaded'}>{children(query.data)}</div>;
}
