import { Download, X } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { apiURL, post, queryString, useGet, type Int64 } from '../../lib/api';
import { klamm } from '../../lib/command';
import { bytes, count, time } from '../../lib/format';
import { setParams } from '../../lib/router';
import { useSession } from '../../lib/session';
import { indentJSON, sentence } from '../../lib/text';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Command, CopyButton } from '../../ui/Command';
import { Field } from '../../ui/Field';
import { Loaded } from '../../ui/States';
import { Code, Facts, Status, Text } from '../../ui/Text';
import { showKey } from './key';
import { decodingFlags, hasSchema, noteWritten, type Formats, type Search } from './search';
import type { Excerpt, Outcome, RecordPreview } from './topic';

type Address = { topic: string; partition: string; offset: string };

/** A key or a value in one line. */
export function Brief({ part }: { part: Excerpt | null }): ReactNode {
  return <>{part?.hex && <><span className="tag">hex</span> </>}<Text value={part?.text} />{part?.cut && '…'}</>;
}

/** Like Brief, in the form that the fields for keys read. */
export function Key({ part }: { part: Excerpt | null }): ReactNode {
  return <Brief part={part?.text && !part.hex ? { ...part, text: showKey(part) } : part} />;
}

const outcomes: Record<Outcome, string> = {
  committed: '',
  aborted: 'Its transaction was aborted, so readers of committed records never get it.',
  open: 'Its transaction or an earlier one is still open, so readers of committed records do not get it yet.',
  unknown: 'It is not known whether its transaction was committed.',
};

/** Marks a record that readers of committed records have not got. */
export function OutcomeTag({ outcome }: { outcome?: Outcome }): ReactNode {
  if (outcome === undefined || outcome === 'committed') return null;

  const word = outcome === 'aborted' ? 'aborted' : outcome === 'open' ? 'not committed' : 'maybe aborted';
  return <><span className={`tag outcome ${outcome}`} title={outcomes[outcome]}>{word}</span> </>;
}

function Part(props: { title: string; part: Excerpt | null; format: string; url: string }): ReactNode {
  const { title, part, url } = props;

  // A key is shown as the fields for keys read it. Indenting or spacing it would make it another key.
  const key = part && title === 'Key' ? showKey(part) : undefined;
  return (
    <section className="section" aria-label={title}>
      <div className="row">
        <h3>{title}</h3>
        {!part?.text && <Text value={part?.text} />}
        {part?.decoded && <span className="tag">{props.format || 'decoded by schema'}</span>}
        {part?.hex && !key && <span className="tag">hex</span>}
        <span className="grow muted">{part?.text && bytes(part.bytes)}</span>
        {part?.text && !part.cut && <CopyButton text={key ?? part.text} label={`Copy the ${title.toLowerCase()}`} />}
        {part?.text && <a className="download" href={url} download aria-label={`Download the ${title.toLowerCase()}`}
          title="Download the bytes"><Download /></a>}
      </div>
      {part?.text && <Code text={key ?? (part.hex ? part.text.replace(/..(?=.)/g, '$& ') : indentJSON(part.text))} />}
      {part?.cut && <p className="muted">This is only the beginning. The download has all of it.</p>}
    </section>
  );
}

function range(offset: string): string {
  return `${offset}:+1`;
}

function ReplayDialog({ at, version, onClose }: { at: Address; version?: string; onClose: () => void }): ReactNode {
  const [to, setTo] = useState(at.topic);
  const run = async (seen: string): Promise<string> => {
    const copy = await post<{ partition: number; offset: Int64 }>(`/record/replay${queryString(at)}`, { to: to.trim(), seen });
    noteWritten();
    return `Wrote offset ${copy.offset} of partition ${copy.partition} of ${to.trim()}.`;
  };
  return (
    <ActionDialog title="Replay this record" submit="Replay" run={run} version={version} onClose={onClose}
      command={klamm('topic replay', [at.topic, to.trim() || 'TO'], { p: at.partition, range: range(at.offset) })}>
      <Field label="To topic" value={to} onChange={setTo} required hint="The copy has the same bytes, headers and timestamp." />
    </ActionDialog>
  );
}

function Detail({ at, record, formats }: { at: Address; record: RecordPreview; formats: Formats }): ReactNode {
  const decoding = decodingFlags(formats, hasSchema(record, formats), useSession());
  const uncommitted = outcomes[record.outcome ?? 'committed'];
  const headers = record.headers ?? [];
  return (
    <>
      <Facts items={[['Time', time(Number(record.timestamp))], ['Partition', record.partition], ['Offset', record.offset]]} />
      {uncommitted && <Status tone={record.outcome === 'aborted' ? 'error' : 'warning'}>{uncommitted}</Status>}
      {record.problem && <Status tone="warning">Not decoded. {sentence(record.problem)}</Status>}
      <Part title="Key" part={record.key} format={formats.key_format} url={apiURL('/record/bytes', { ...at, key: true })} />
      <Part title="Value" part={record.value} format={formats.value_format} url={apiURL('/record/bytes', at)} />
      {headers.length > 0 && (
        <section className="section" aria-label="Headers">
          <h3>Headers{record.header_count > headers.length && `: ${headers.length} of ${count(record.header_count)}`}</h3>
          <dl className="headers mono">
            {headers.map(({ key, value }, i) => <div key={i}><dt className="muted"><Brief part={key} /></dt><dd><Brief part={value} /></dd></div>)}
          </dl>
        </section>
      )}
      <Command line={klamm('consume', [at.topic], { p: at.partition, o: range(at.offset), f: 'json', ...decoding })} />
    </>
  );
}

function close(): void {
  document.querySelector<HTMLElement>('.records [aria-selected="true"]')?.focus();
  setParams({ record: '' });
}

/** One record in full. id is its partition and its offset, with a colon between them. */
export function RecordPanel({ search, id }: { search: Search; id: string }): ReactNode {
  const [partition = '', offset = ''] = id.split(':');
  const at = { topic: search.topic, partition, offset };
  const formats = { key_format: search.key_format, value_format: search.value_format };
  const record = useGet<RecordPreview>('/record', { ...at, ...formats });
  const committed = record.data && (record.data.outcome ?? 'committed') === 'committed';
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.key === 'Escape' && !document.querySelector('dialog[open]')) close();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
  return (
    <aside className="card stack panel" aria-label="Record">
      <div className="row">
        <h2 className="grow">Record</h2>
        {committed && (
          <ActionButton action="/record/replay" label="Replay">
            {(onClose) => <ReplayDialog at={at} version={record.data?.version} onClose={onClose} />}
          </ActionButton>
        )}
        <button type="button" className="icon" aria-label="Close the record" onClick={close}><X /></button>
      </div>
      <Loaded query={record}>{(loaded) => <Detail at={at} record={loaded} formats={formats} />}</Loaded>
    </aside>
  );
}
