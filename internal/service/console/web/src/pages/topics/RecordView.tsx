import { Columns3 } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { setParams } from '../../lib/router';
import { useSession } from '../../lib/session';
import { oneLine } from '../../lib/text';
import { Dialog } from '../../ui/Dialog';
import { Checkbox, Select, type Choices } from '../../ui/Field';
import { columnsOf, type Search } from './search';

const maxColumns = 20;

function Fields({ search, paths }: { search: Search; paths: string[] }): ReactNode {
  const chosen = columnsOf(search);
  // The list stays while the page searches again.
  const [offered, setOffered] = useState(chosen);
  const added = paths.filter((path) => !offered.includes(path) && path === path.trim() && /^[^,]+$/.test(path));
  if (added.length > 0) setOffered([...offered, ...added]);

  const choose = (path: string, on: boolean): void => {
    const columns = on ? [...chosen, path].slice(0, maxColumns) : chosen.filter((other) => other !== path);
    setParams({ columns: columns.join(',') });
  };
  return (
    <fieldset className="fields">
      <legend>Fields to show as columns</legend>
      {offered.length === 0 && <p className="muted">No value on this page is a JSON object.</p>}
      {offered.map((path) => (
        <Checkbox key={path} label={oneLine(path)} checked={chosen.includes(path)}
          onChange={(on) => choose(path, on)} />
      ))}
    </fieldset>
  );
}

/** The button that chooses how records are decoded, and which of the fields at some paths get columns. */
export function RecordView({ search, paths }: { search: Search; paths: string[] }): ReactNode {
  const [open, setOpen] = useState(false);
  const formats: Choices = [['', 'Text, or by schema id'], ...useSession().formats];
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}><Columns3 />Columns and formats</button>
      {open && (
        <Dialog title="Columns and formats" onClose={() => setOpen(false)}>
          <div className="stack">
            <div className="row">
              <Select label="Keys" value={search.key_format} choices={formats}
                onChange={(format) => setParams({ key_format: format })} />
              <Select label="Values" value={search.value_format} choices={formats}
                onChange={(format) => setParams({ value_format: format })} />
            </div>
            <Fields search={search} paths={paths} />
            <div className="row end">
              <button type="button" className="primary" onClick={() => setOpen(false)}>Done</button>
            </div>
          </div>
        </Dialog>
      )}
    </>
  );
}
