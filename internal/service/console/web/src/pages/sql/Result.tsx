import { useRef, useState, type ReactNode } from 'react';
import { csvNote, download } from '../../lib/csv';
import { count, plural } from '../../lib/format';
import { indentJSON, oneLine } from '../../lib/text';
import { CopyButton } from '../../ui/Command';
import { Dialog } from '../../ui/Dialog';
import { Code, Status, Text } from '../../ui/Text';
import { asCSV, asJSONLines, fileName, plain, type Rows } from './result';

const rowsAtOnce = 100;
const previewCharacters = 200;
const numeric = /^(INT|INTEGER|BIGINT|DOUBLE|DECIMAL)\b/;

function Value({ cell, deleted, onOpen }: { cell: string; deleted?: boolean; onOpen: (text: string) => void }): ReactNode {
  const text = plain(cell);
  if (text === null && deleted) return <span className="tag">tombstone</span>;
  if (text === null || text.length <= previewCharacters) return <Text value={text} />;
  return <><Text value={text.slice(0, previewCharacters)} />… <button type="button" className="small" onClick={() => onOpen(text)}>Show all</button></>;
}

/** The rows of a statement. Live ones come newest first, and pause while the user has scrolled down. */
export function Result({ result, running }: { result: Rows; running: boolean }): ReactNode {
  const [paused, setPaused] = useState<Rows>();
  const [limit, setLimit] = useState(rowsAtOnce);
  const [opened, setOpened] = useState<string>();
  const scroller = useRef<HTMLDivElement>(null);
  const shown = paused ?? result;
  const { columns, live } = result;
  const rows = live ? shown.rows.slice(-limit).toReversed() : shown.rows.slice(0, limit);
  const kinds = columns.map(({ type }) => (numeric.test(type) ? 'code number' : 'code'));
  const isCut = !running && !live && !result.hasEnded;
  const kept = result.rows.length < result.total ? `; the newest ${count(result.rows.length)} are kept` : '';
  const resume = (): void => {
    setPaused(undefined);
    setLimit(rowsAtOnce);
    scroller.current?.scrollTo({ top: 0 });
  };
  return (
    <section className="section">
      <div className="row">
        {live && running && <Status tone={paused ? 'muted' : 'good'}>{paused ? 'Paused' : 'Live'}</Status>}
        <span className="muted">{plural(result.total, 'row')}{live && ', newest first'}{kept}</span>
        {isCut && <Status tone="warning">Incomplete</Status>}
        {result.total > shown.total && <button type="button" className="small" onClick={resume}>Show {plural(result.total - shown.total, 'new row')}</button>}
        <span className="grow" />
        <button type="button" className="small" title={csvNote} onClick={() => download(fileName(result, 'csv'), asCSV(result))}>Export CSV</button>
        <button type="button" className="small" onClick={() => download(fileName(result, 'jsonl'), asJSONLines(result))}>Export JSON Lines</button>
      </div>
      {/* oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex -- the keyboard must be able to scroll it */}
      <div ref={scroller} className="table sql-result" tabIndex={0}
        onScroll={(event) => setPaused(live && event.currentTarget.scrollTop > 0 ? shown : undefined)}>
        <table aria-label="Rows">
          <thead>
            <tr>{columns.map(({ name, type }, i) => <th key={i} scope="col" className={kinds[i]} title={oneLine(type)}><Text value={name} /></th>)}</tr>
          </thead>
          <tbody>
            {rows.map(({ cells, deleted }, n) => (
              <tr key={live ? shown.total - n : n}>
                {cells.map((cell, i) => <td key={i} className={kinds[i]}><Value cell={cell} deleted={deleted} onOpen={setOpened} /></td>)}
              </tr>
            ))}
          </tbody>
        </table>
        {rows.length === 0 && <p className="muted">{running ? 'Waiting for rows…' : isCut ? 'No rows so far.' : 'No rows.'}</p>}
        {rows.length < shown.rows.length && (
          <p><button type="button" className="small" onClick={() => setLimit(limit + 5 * rowsAtOnce)}>Show more rows</button></p>
        )}
      </div>
      {columns.some(({ type }) => type === 'TIMESTAMP') && (
        <small>A TIMESTAMP has no zone. SQL's is UTC unless klamm.time.zone is set, so add Z before you paste one into a field.</small>
      )}
      <small>{csvNote}</small>
      {opened !== undefined && (
        <Dialog title="Value" wide onClose={() => setOpened(undefined)}>
          <div className="row end"><CopyButton text={opened} label="Copy value" /></div>
          <Code text={indentJSON(opened)} />
        </Dialog>
      )}
    </section>
  );
}
