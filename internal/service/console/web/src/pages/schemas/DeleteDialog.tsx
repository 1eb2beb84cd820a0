import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { href, navigate } from '../../lib/router';
import { ActionDialog } from '../../ui/Action';
import { Checkbox } from '../../ui/Field';
import { useSchemaCommand, type History } from './api';

/** Deletes a version of a subject, or all of it if there is no version. */
export function DeleteDialog(props: { subject: string; version?: number; history: History; onClose: () => void }): ReactNode {
  const { subject, version, history } = props;
  const softDeleted = version === undefined ? history.live.length === 0 : !history.live.includes(version);
  const [permanent, setPermanent] = useState(softDeleted);
  const command = useSchemaCommand();
  const what = version === undefined ? `subject ${subject}` : `version ${version} of ${subject}`;
  const run = async (): Promise<string> => {
    await post('/subject/delete', { name: subject, version, permanent });
    navigate(href(version === undefined || history.versions.length === 1 ? ['schemas'] : ['schemas', subject]));
    return `Deleted ${what}.`;
  };
  return (
    <ActionDialog title={`Delete ${what}`} submit="Delete" run={run} onClose={props.onClose}
      command={command('delete', [subject], { version, permanent, confirm: subject })}
      confirm={permanent ? subject : undefined}
      loss={permanent
        ? 'The schemas are removed. Records that need them can never be decoded again.'
        : `Producers can no longer look up ${what}. Existing records can still be decoded.`}>
      {!softDeleted && <Checkbox label="Delete permanently" checked={permanent} onChange={setPermanent} />}
    </ActionDialog>
  );
}
