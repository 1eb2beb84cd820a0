import { Radio } from 'lucide-react';
import { useState, type FormEvent, type ReactNode } from 'react';
import { setParams } from '../../lib/router';
import { readRange } from '../../lib/time';
import { Options } from '../../ui/Field';
import type { Search } from './search';
import type { Topic } from './topic';

const placeholders: Record<string, string> = {
  '': 'Search keys, values and headers',
  regex: '^(GET|PUT) ',
  key: 'The whole key, or its JSON if it has a schema',
  cel: 'json.total > 100.0 && headers["source"] == "shop"',
};

/** The fields of a search. They go into the URL on Enter, or when a choice changes. */
export function SearchForm(props: { topic: Topic; search: Search; order: string; live: boolean; onAgain: () => void }): ReactNode {
  const { search, order, live } = props;
  const [text, setText] = useState(search.text);
  const [range, setRange] = useState(search.range);
  // The Back button changes the URL under the fields.
  const [shown, setShown] = useState(search);
  if (shown.text !== search.text || shown.range !== search.range) {
    setShown(search);
    setText(search.text);
    setRange(search.range);
  }

  // The field then shows how a time was understood, and the URL means the same in every zone.
  const apply = (params: Record<string, string | boolean>): void => {
    const understood = params.range === '' ? '' : readRange(range).text || range;
    setRange(understood);
    setParams({ text, range: understood, cursor: '', record: '', ...params }, true);
  };

  // A key has only its current value, so the choices about history do not apply.
  const byKey = search.mode === 'key';
  const changeMode = (mode: string): void => {
    if (mode !== 'key') return apply({ mode });
    apply({ mode, range: '', order: '', uncommitted: '', live: false });
  };
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    apply({});
    props.onAgain();
  };
  return (
    <search>
      <form className="row" onSubmit={submit}>
        <select aria-label="Match" value={search.mode} onChange={(event) => changeMode(event.target.value)}>
          <Options choices={[['', 'Text'], ['regex', 'Regex'], ['cel', 'CEL'], ['key', 'Latest by key']]} />
        </select>
        <input type="search" className="text" aria-label="Search records" placeholder={placeholders[search.mode]} spellCheck={false}
          value={text} onChange={(event) => setText(event.target.value)} />
        <input className="range" aria-label="Range" placeholder="Range: -1h, 100:200" list="ranges" spellCheck={false} disabled={byKey}
          title="FROM or FROM:TO. Each is an offset, or a time such as -1h or 2026-01-31 15:04, in this browser's zone."
          value={range} onChange={(event) => setRange(event.target.value)} />
        <datalist id="ranges"><Options choices={[['-15m', 'The last 15 minutes'], ['-1h', 'The last hour'], ['-1d', 'The last day']]} /></datalist>
        <select aria-label="Partition" value={search.partition} onChange={(event) => apply({ partition: event.target.value })}>
          <Options choices={[
            ['', 'All partitions'],
            ...props.topic.partitions.map(({ partition }): [string, string] => [`${partition}`, `Partition ${partition}`]),
          ]} />
        </select>
        <select aria-label="Order" disabled={byKey} value={live ? '' : order} onChange={(event) => apply({ order: event.target.value, live: false })}>
          <Options choices={[['', 'Newest first'], ['oldest', 'Oldest first'], ['offset', 'By offset']]} />
        </select>
        <select aria-label="Isolation" disabled={byKey} value={search.uncommitted} onChange={(event) => apply({ uncommitted: event.target.value })}>
          <Options choices={[['', 'Committed'], ['1', 'Also uncommitted']]} />
        </select>
        <button type="submit">Search</button>
        <button type="button" aria-pressed={live} disabled={byKey} onClick={() => apply({ live: !live, order: '' })}><Radio />Live</button>
      </form>
    </search>
  );
}
