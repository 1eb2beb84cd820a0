import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { setParams, useParam } from '../../lib/router';
import { visible } from '../../lib/text';
import { Command } from '../../ui/Command';
import { Empty, Loaded } from '../../ui/States';
import { Table, type Column } from '../../ui/Table';
import { Status, Text } from '../../ui/Text';
import { VersionSelect } from './VersionSelect';
import { useSchemaCommand, type History } from './api';
import './schemas.css';

interface Change {
  field: string;
  rule: string;
  breaking: boolean;
  message: string;
}

interface Diff {
  changes: Change[];
  same: boolean;
  unified: string;
}

const columns: Column<Change>[] = [
  { title: 'Field', kind: 'code', cell: (change) => <Text value={change.field} /> },
  {
    title: 'Effect',
    hint: 'A change is breaking if the new schema cannot read data that was written with the old one',
    cell: (change) => <Status tone={change.breaking ? 'error' : 'good'}>{change.breaking ? 'Breaking' : 'Compatible'}</Status>,
  },
  { title: 'Change', kind: 'text', cell: (change) => <Text value={change.message} /> },
];

function Lines({ unified }: { unified: string }): ReactNode {
  return (
    <pre className="code diff">
      {visible(unified).trimEnd().split('\n').map((line, i) => {
        const Line = line.startsWith('+') ? 'ins' : line.startsWith('-') ? 'del' : 'span';
        return <Line key={i} className={line.startsWith('@') ? 'muted' : undefined}>{line}</Line>;
      })}
    </pre>
  );
}

/** The changes between two versions of a subject: by the rules of compatibility, and line by line. */
export function Changes({ name, history }: { name: string; history: History }): ReactNode {
  const usual = history.live.length > 1 ? history.live : history.versions;
  const from = useParam('from') || String(usual.at(-2));
  const to = useParam('to') || String(usual.at(-1));
  const diff = useGet<Diff>('/subject/diff', { name, from, to }, { enabled: usual.length > 1, keep: true });
  const command = useSchemaCommand();
  if (usual.length < 2) return <Empty title="Nothing to compare yet" text="This subject has only one version." />;
  return (
    <>
      <div className="row">
        <VersionSelect label="From version" history={history} value={from} onChange={(value) => setParams({ from: value, to }, true)} />
        <VersionSelect label="to version" history={history} value={to} onChange={(value) => setParams({ from, to: value }, true)} />
      </div>
      <Loaded query={diff}>
        {({ changes, same, unified }) => (
          <>
            {changes.length > 0 && <Table label="Changes" columns={columns} rows={changes} rowKey={(change) => JSON.stringify(change)} />}
            {changes.length === 0 && <p>{same ? 'The schemas are the same.' : 'The schemas differ, but no compatibility rule covers the difference.'}</p>}
            {unified !== '' && <Lines unified={unified} />}
            <Command line={command('diff', [name, from, to])} />
          </>
        )}
      </Loaded>
    </>
  );
}
