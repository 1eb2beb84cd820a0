import { memo, useEffect, useRef, useState, type CSSProperties, type KeyboardEvent, type ReactNode } from 'react';
import { ApiError } from '../../lib/api';
import { klamm } from '../../lib/command';
import { count, plural, time } from '../../lib/format';
import { setParams, useParam } from '../../lib/router';
import { Empty, Failure, Notes, Skeleton, Unavailable } from '../../ui/States';
import { Status, Text } from '../../ui/Text';
import { Export, ExportReport } from './Export';
import { readKey } from './key';
import { Produce } from './Produce';
import { Brief, Key, OutcomeTag, RecordPanel } from './RecordPanel';
import { RecordView } from './RecordView';
import { SearchForm } from './SearchForm';
import './records.css';
import { columnsOf, hasSchema, useSearch, type Search } from './search';
import { recordID, type Excerpt, type RecordPreview, type Topic } from './topic';
import { useRecords, type Records as Result } from './useRecords';

/** Shows a record in the side panel. The Back button closes the panel, however many records it has shown. */
function open(record: string | undefined): void {
  setParams({ record }, !new URLSearchParams(location.search).has('record'));
}

/** A field of a value. A string is shown without its quotes, and anything else as it is written. */
function FieldCell({ field }: { field: Excerpt | null }): ReactNode {
  if (field === null) return null;
  if (field.text === 'null') return <Text value={null} />;

  const isString = field.text.startsWith('"') && !field.cut;
  return <Brief part={isString ? { ...field, text: JSON.parse(field.text) as string } : field} />;
}

const Row = memo(function Row({ record, selected, first }: { record: RecordPreview; selected: boolean; first: boolean }): ReactNode {
  const id = recordID(record);
  return (
    <tr aria-selected={selected} tabIndex={selected || first ? 0 : -1} data-id={id} onClick={() => open(id)}>
      <td className="muted">{time(Number(record.timestamp))}</td>
      <td className="number">{record.partition}</td>
      <td className="number">{record.offset}</td>
      <td><Key part={record.key} /></td>
      {record.fields?.map((field, i) => <td key={i}><FieldCell field={field} /></td>)}
      <td><OutcomeTag outcome={record.outcome} /><Brief part={record.value} /></td>
    </tr>
  );
});

/** The rows. Arrow keys move through them, also while the side panel is open. A tail pauses when the user scrolls or opens a record. */
function RecordTable(props: { result: Result; selected: string; columns: string[] }): ReactNode {
  const { result, selected, columns } = props;
  const scroller = useRef<HTMLDivElement>(null);
  const following = result.phase === 'live' && !result.held;
  useEffect(() => {
    if (following) scroller.current?.scrollTo(0, 0);
  }, [following]);
  const onKeyDown = (event: KeyboardEvent): void => {
    const row = (event.target as HTMLElement).closest('tr');
    const next = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling, Enter: row, ' ': row }[event.key];
    if (!(next instanceof HTMLElement)) return;
    event.preventDefault();
    next.focus();
    if (selected !== '' || next === row) open(next.dataset.id);
  };
  return (
    <div ref={scroller} className={result.stale ? 'table records stale' : 'table records'}
      onScroll={(event) => event.currentTarget.scrollTop > 0 && result.pause()}>
      {/* oxlint-disable-next-line jsx-a11y/no-noninteractive-element-to-interactive-role -- a table is the element for a grid */}
      <table role="grid" aria-label="Records" onKeyDown={onKeyDown} onFocus={result.pause} onPointerDown={result.pause}
        style={{ '--fields': columns.length } as CSSProperties}>
        <thead>
          <tr>
            <th>Time</th><th className="number">Partition</th><th className="number">Offset</th><th>Key</th>
            {columns.map((path) => <th key={path} className="field-column"><Text value={path} /></th>)}
            <th>Value</th>
          </tr>
        </thead>
        <tbody>
          {result.rows.map((record, i) => <Row key={recordID(record)} record={record} selected={recordID(record) === selected} first={i === 0} />)}
        </tbody>
      </table>
    </div>
  );
}

function Summary({ result, filtered }: { result: Result; filtered: boolean }): ReactNode {
  const { phase, rows, progress, held } = result;
  if (phase === 'searching') {
    return (
      <>
        <progress aria-label="Searched" value={progress.searched} max={Math.max(Number(progress.total), 1)} />
        <span className="muted">{progress.searched > 0 ? `Searched ${count(progress.searched)} of ${count(progress.total)}` : 'Searching…'}</span>
        <button type="button" className="small" onClick={result.stop}>Stop</button>
      </>
    );
  }
  if (phase === 'live') {
    return (
      <>
        <Status tone={held ? 'muted' : 'good'}>{held ? 'Paused' : `Live: ${plural(result.arrived, 'new record')}`}</Status>
        <button type="button" className="small" onClick={held ? result.resume : result.pause}>
          {!held ? 'Pause' : held.total > 0 ? `Show ${plural(held.total, 'new record')}` : 'Resume'}
        </button>
      </>
    );
  }
  if (rows.length === 0) return null;
  const searched = filtered ? `, of ${count(progress.searched)} searched` : '';
  return <span className="muted">{phase === 'stopped' && 'Stopped. '}{plural(rows.length, 'record')}{searched}</span>;
}

function NoRows({ topic, search, result }: { topic: Topic; search: Search; result: Result }): ReactNode {
  if (result.phase === 'searching') return <Skeleton />;
  if (result.phase === 'failed') return null;
  if (result.phase === 'live') return <Empty title="Waiting for records" text="New ones appear here at once." />;
  if (result.phase === 'done' && Number(topic.records) === 0 && !topic.unread_partitions) {
    return <Empty title="No records yet" command={`echo hello | ${klamm('produce', [topic.name])}`}><Produce topic={topic} /></Empty>;
  }
  if (result.phase === 'done' && search.mode === 'key' && search.text !== '') {
    return <Empty title="The key has no record" text="A lookup compares the whole key. Text also finds parts of keys." />;
  }
  if (result.phase === 'done' && search.mode === '' && readKey(search.text).hex) {
    return (
      <Empty title="No record has that text" text="Bytes that are not text are only found as a whole key.">
        <button type="button" onClick={() => setParams({ mode: 'key', range: '', uncommitted: '', cursor: '' }, true)}>Look it up</button>
      </Empty>
    );
  }
  const nothing = topic.unread_partitions ? 'What could be read is empty.' : 'The range or the partition is empty.';
  const searched = search.text === '' ? nothing : `Searched ${plural(result.progress.searched, 'record')}.`;
  return (
    <Empty title={result.phase === 'stopped' ? 'Stopped before the first match' : 'No record matches'} text={searched}>
      <button type="button" onClick={() => setParams({ text: '', range: '', partition: '', cursor: '' }, true)}>Show all records</button>
    </Empty>
  );
}

function Trouble({ error }: { error: unknown }): ReactNode {
  if (!(error instanceof ApiError)) return <Failure error={error} />;
  if (error.outage) return <Status tone="warning">The search has lost its connection. Trying again…</Status>;
  return error.problem.code === 'K1015' ? <Unavailable error={error} /> : <Failure error={error} />;
}

/** The records of a topic: search, live tail, export, and one record in a side panel. */
export function Records({ topic }: { topic: Topic }): ReactNode {
  const search = useSearch(topic);
  const [order, cursor, selected, live] = [useParam('order'), useParam('cursor'), useParam('record'), useParam('live') !== ''];
  const result = useRecords(search, { order, cursor, live, unread: topic.unread_partitions?.join() ?? '' });
  const [exportID, setExportID] = useState('');
  const next = result.phase === 'done' ? result.progress.cursor : undefined;
  const encoded = result.rows.some((record) => hasSchema(record, search));
  return (
    <>
      <SearchForm topic={topic} search={search} order={order} live={live} onAgain={result.again} />
      {result.phase === 'failed' && <Trouble error={result.error} />}
      <Notes notes={result.progress.notes} />
      {exportID !== '' && <ExportReport id={exportID} />}
      <div className="split">
        <div className="list">
          {result.rows.length > 0
            ? <RecordTable result={result} selected={selected} columns={columnsOf(search)} />
            : <NoRows topic={topic} search={search} result={result} />}
          <div className="row">
            <span className="row grow"><Summary result={result} filtered={search.text !== '' && search.mode !== 'key'} /></span>
            {cursor !== '' && !live && <button type="button" onClick={() => setParams({ cursor: '', record: '' }, true)}>First page</button>}
            {next && <button type="button" onClick={() => setParams({ cursor: next, record: '' }, true)}>Next page</button>}
            <RecordView search={search} paths={result.progress.paths ?? []} />
            {result.rows.length > 0 && <Export topic={topic} search={search} encoded={encoded} onBegin={setExportID} />}
          </div>
        </div>
        {selected !== '' && <RecordPanel search={search} id={selected} />}
      </div>
    </>
  );
}
