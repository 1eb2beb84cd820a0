import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { href, navigate } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox } from '../../ui/Field';
import { useTableCommand, type Details } from './api';

function DeleteDialog({ table, onClose }: { table: Details; onClose: () => void }): ReactNode {
  const [files, setFiles] = useState(false);
  const command = useTableCommand();
  const { name, connector } = table;

  const run = async (seen: string): Promise<string> => {
    await post('/table/delete', { name, connector, files, seen });
    navigate(href(['tables']));
    return files ? `Deleted table ${name} with its files.` : `Deleted the connector of table ${name}.`;
  };

  const where = table.stored ? ` at ${table.stored.location}` : '';
  const loss = files
    ? `The connector and the table’s files${where} are deleted, with the rows that the topic no longer has.`
    : `The connector and its configuration are deleted. The topic and the table’s files${where} stay.`;

  return (
    <ActionDialog title={`Delete table ${name}`} submit="Delete" run={run} version={table.version} onClose={onClose}
      command={command('delete', [name], { connector: table.shared && connector, files, confirm: name })}
      loss={loss} confirm={files ? name : undefined}>
      <Checkbox label="Also delete its files" checked={files} onChange={setFiles} />
    </ActionDialog>
  );
}

/** The button that deletes a table. */
export function Delete({ table }: { table: Details }): ReactNode {
  return (
    <ActionButton action="/table/delete" label="Delete" kind="danger">
      {(close) => <DeleteDialog table={table} onClose={close} />}
    </ActionButton>
  );
}
