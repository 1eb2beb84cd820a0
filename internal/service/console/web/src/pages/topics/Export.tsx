import { useQuery } from '@tanstack/react-query';
import { useState, type ReactNode } from 'react';
import { apiURL, get } from '../../lib/api';
import { csvNote } from '../../lib/csv';
import { numbered } from '../../lib/format';
import { useSession } from '../../lib/session';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Select } from '../../ui/Field';
import { Notes } from '../../ui/States';
import { columnsOf, decodingFlags, resolved, searchCommand, type Search } from './search';
import { useSchemas, type Topic } from './topic';

interface ExportProps {
  topic: Topic;
  search: Search;
  /** Some records on the page have a schema. */
  encoded: boolean;
  /** Gets the id of an export that has begun, for ExportReport. */
  onBegin: (id: string) => void;
}

function ExportDialog(props: ExportProps & { onClose: () => void }): ReactNode {
  const { topic, search, encoded, onBegin, onClose } = props;
  const session = useSession();
  const [format, setFormat] = useState('jsonl');
  const [decode, setDecode] = useState(true);
  const schemas = useSchemas(topic.name).data;
  const csv = format === 'csv';
  const run = async (): Promise<string> => {
    const id = crypto.getRandomValues(new Uint32Array(2)).join('-');
    // The browser streams it to the disk, however large it is.
    const url = apiURL('/records/export', { ...resolved(search), raw: !decode, csv, id });
    Object.assign(document.createElement('a'), { href: url, download: '' }).click();
    onBegin(id);
    return 'The download has begun.';
  };

  // The server decodes each record that has a schema id. The command fails on those without one, so it decodes only if needed.
  const bySchema = encoded || Boolean(schemas?.key || schemas?.value);
  const hasFormat = search.key_format !== '' || search.value_format !== '';
  const isFiltered = search.text !== '' && search.mode !== 'key';
  const command = searchCommand(search, {
    f: csv ? 'spreadsheet' : 'json',
    columns: csv && columnsOf(search).map((path) => (path.includes('"') ? `"${path.replaceAll('"', '""')}"` : path)),
    ...((decode || isFiltered) && decodingFlags(search, bySchema, session)),
    raw: !decode && isFiltered && (bySchema || hasFormat),
  });
  const offline = topic.partitions
    .filter(({ partition, leader }) => leader < 0 && ['', `${partition}`].includes(search.partition))
    .map(({ partition }) => partition);
  const mayDecode = session.registry !== '' || hasFormat;
  const jsonNote = decode && mayDecode
    ? 'Keys and values with a schema or a format become JSON, and the others stay exact.'
    : 'Exact. klamm topic import reads it.';
  return (
    <ActionDialog title="Export records" submit="Export" run={run} onClose={onClose} command={command}>
      <p>
        The file has all committed records that match, not only those on this page. It leaves out aborted transactions,
        and ends before the first one that is open.
      </p>
      {offline.length > 0 && <Notes notes={[`the file will lack the offline ${numbered('partition', offline)}`]} />}
      <Select label="Format" value={format} onChange={setFormat} choices={[['jsonl', 'JSON Lines'], ['csv', 'CSV']]}
        hint={csv ? csvNote : jsonNote} />
      {mayDecode && <Checkbox label="Decode keys and values" checked={decode} onChange={setDecode} />}
    </ActionDialog>
  );
}

const reportEveryMs = 1000;

/** What an export has left out, once it has ended. */
export function ExportReport({ id }: { id: string }): ReactNode {
  const { data } = useQuery({
    queryKey: ['export', id],
    queryFn: ({ signal }) => get<{ ended: boolean; notes: string[] | null }>('/records/export/report', { id }, signal),
    refetchInterval: ({ state }) => !state.data?.ended && reportEveryMs,
  });

  return <Notes notes={data?.notes?.map((note) => (note.startsWith('the export') ? note : `in the export, ${note}`))} />;
}

/** The button that saves the records of a search. */
export function Export(props: ExportProps): ReactNode {
  return <ActionButton label="Export" harmless>{(close) => <ExportDialog {...props} onClose={close} />}</ActionButton>;
}
