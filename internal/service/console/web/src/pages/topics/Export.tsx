import { useState, type ReactNode } from 'react';
import { apiURL, lostConnection, send } from '../../lib/api';
import { csv, csvNote, download, type Cell } from '../../lib/csv';
import { count, plural } from '../../lib/format';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Select } from '../../ui/Field';
import { searchCommand, type Search } from './search';

/** The page builds a CSV file in memory. */
const maxCSVRecords = 50_000;

/** A line of an export with the parameter flat. Bytes that are not UTF-8 are in the fields for base64. */
interface Line {
  partition: number;
  timestamp: string;
  key?: string | null;
  key_base64?: string;
  value?: string | null;
  value_base64?: string;
  headers?: unknown[];
}

function cells(text: string): Cell[] {
  const line = JSON.parse(text) as Line;
  const part = (plain?: string | null, base64?: string): Cell => (base64 === undefined ? (plain ?? null) : `base64:${base64}`);
  const offset = /"offset":(\d+)/.exec(text)?.[1] ?? ''; // JSON.parse may have rounded it
  const headers = line.headers ? JSON.stringify(line.headers) : null;
  return [line.timestamp, { number: `${line.partition}` }, { number: offset }, part(line.key, line.key_base64), part(line.value, line.value_base64), headers];
}

async function exportCSV(search: Search, decode: boolean): Promise<string> {
  const response = await send(apiURL('/records/export', { ...search, decode, flat: true, limit: maxCSVRecords + 1 }), undefined);
  const text = await response.text().catch(() => Promise.reject(lostConnection()));
  const lines = text.split('\n').slice(0, -1);
  if (lines.length > maxCSVRecords) throw new Error(`more than ${count(maxCSVRecords)} records match; narrow the search, or export JSON Lines`);
  download(`${search.topic}.csv`, csv([['timestamp', 'partition', 'offset', 'key', 'value', 'headers'], ...lines.map(cells)]));
  return `Exported ${plural(lines.length, 'record')}.`;
}

function ExportDialog({ search, encoded, onClose }: { search: Search; encoded: boolean; onClose: () => void }): ReactNode {
  const [format, setFormat] = useState('jsonl');
  const [decode, setDecode] = useState(encoded);
  const run = async (): Promise<string> => {
    if (format === 'csv') return exportCSV(search, decode);
    // The browser streams it to the disk, however large it is.
    Object.assign(document.createElement('a'), { href: apiURL('/records/export', { ...search, decode }), download: '' }).click();
    return 'The download has begun.';
  };
  return (
    <ActionDialog title="Export records" submit="Export" run={run} onClose={onClose} command={searchCommand(search, decode)}>
      <p>The file has all records that match, not only those on this page.</p>
      <Select label="Format" value={format} onChange={setFormat} choices={[['jsonl', 'JSON Lines'], ['csv', 'CSV']]}
        hint={format === 'csv' ? csvNote : 'Exact. klamm topic import reads it.'} />
      {encoded && <Checkbox label="Decode by schema" checked={decode} onChange={setDecode} />}
    </ActionDialog>
  );
}

/** The button that saves the records of a search. encoded says that some have a schema. */
export function Export(props: { search: Search; encoded: boolean }): ReactNode {
  return <ActionButton label="Export" harmless>{(close) => <ExportDialog {...props} onClose={close} />}</ActionButton>;
}
