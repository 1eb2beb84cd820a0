import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { numbered } from '../../lib/format';
import { href, navigate } from '../../lib/router';
import { ActionDialog } from '../../ui/Action';
import { Checkbox } from '../../ui/Field';
import { useSchemaCommand, type History } from './api';

/** Deletes a version of a subject, or all of it if there is no version. */
export function DeleteDialog(props: { subject: string; version?: number; history: History; onClose: () => void }): ReactNode {
  const { subject, history } = props;
  const [version] = useState(props.version); // the page moves on to a version that is registered meanwhile
  const [ticked, setTicked] = useState(false);
  const softDeleted = version === undefined ? history.live.length === 0 : !history.live.includes(version);
  const permanent = ticked || softDeleted;
  const command = useSchemaCommand();

  const what = version === undefined ? `subject ${subject}` : `version ${version} of ${subject}`;
  const run = async (seen: string): Promise<string> => {
    await post('/subject/delete', { name: subject, version, all: version === undefined, permanent, seen });
    navigate(href(version === undefined || history.versions.length === 1 ? ['schemas'] : ['schemas', subject]));
    return `Deleted ${what}.`;
  };
  return (
    <ActionDialog title={`Delete ${what}`} submit="Delete" run={run} onClose={props.onClose} version={history.version}
      command={command('delete', [subject], { version, permanent, confirm: subject })}
      confirm={permanent ? subject : undefined}
      loss={permanent
        ? 'The schemas are removed. Records that need them can never be decoded again.'
        : `Producers can no longer look up ${what}. Existing records can still be decoded.`}>
      <p>The subject has {numbered('version', permanent ? history.versions : history.live)}.</p>
      {!softDeleted && <Checkbox label="Delete permanently" checked={ticked} onChange={setTicked} />}
    </ActionDialog>
  );
}
