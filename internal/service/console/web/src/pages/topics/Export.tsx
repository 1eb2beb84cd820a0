import { useQuery } from '@tanstack/react-query';
import { useState, type ReactNode } from 'react';
import { apiURL, get } from '../../lib/api';
import { csvNote } from '../../lib/csv';
import { numbered } from '../../lib/format';
import { useSession } from '../../lib/session';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Select } from '../../ui/Field';
import { Notes } from '../../ui/States';
import { columnsOf, decodingFlags, searchCommand, type Search } from './search';
import type { Topic } from './topic';

interface ExportProps {
  topic: Topic;
  search: Search;
  /** Some records have a schema. */
  encoded: boolean;
  /** Gets the id of an export that has begun, for ExportReport. */
  onBegin: (id: string) => void;
}

function ExportDialog(props: ExportProps & { onClose: () => void }): ReactNode {
  const { topic, search, encoded, onBegin, onClose } = props;
  const session = useSession();
  const [format, setFormat] = useState('jsonl');
  const [bySchema, setBySchema] = useState(encoded);
  const csv = format === 'csv';
  const run = async (): Promise<string> => {
    const id = crypto.getRandomValues(new Uint32Array(2)).join('-');
    // The browser streams it to the disk, however large it is.
    const url = apiURL('/records/export', { ...search, raw: !bySchema, csv, id });
    Object.assign(document.createElement('a'), { href: url, download: '' }).click();
    onBegin(id);
    return 'The download has begun.';
  };

  const command = searchCommand(search, {
    f: csv ? 'spreadsheet' : 'json',
    columns: csv && columnsOf(search).map((path) => (path.includes('"') ? `"${path.replaceAll('"', '""')}"` : path)),
    ...decodingFlags(search, bySchema, session),
  });
  const offline = topic.partitions
    .filter(({ partition, leader }) => leader < 0 && ['', `${partition}`].includes(search.partition))
    .map(({ partition }) => partition);
  const exact = !bySchema && search.key_format === '' && search.value_format === '';
  return (
    <ActionDialog title="Export records" submit="Export" run={run} onClose={onClose} command={command}>
      <p>
        The file has all committed records that match, not only those on this page. It leaves out aborted transactions,
        and ends before the first one that is open.
      </p>
      {offline.length > 0 && <Notes notes={[`the file will lack the offline ${numbered('partition', offline)}`]} />}
      <Select label="Format" value={format} onChange={setFormat} choices={[['jsonl', 'JSON Lines'], ['csv', 'CSV']]}
        hint={csv ? csvNote : exact ? 'Exact. klamm topic import reads it.' : 'Decoded keys and values are JSON.'} />
      {encoded && <Checkbox label="Decode by schema" checked={bySchema} onChange={setBySchema} />}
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
