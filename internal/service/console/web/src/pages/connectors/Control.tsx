import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { href, navigate } from '../../lib/router';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox } from '../../ui/Field';
import { Changes } from './Changes';
import { useConnectCommand, type Details } from './api';

const verbs = {
  pause: { label: 'Pause', done: 'Paused', effect: 'Its tasks copy nothing until you resume it, and then go on where they were.' },
  resume: { label: 'Resume', done: 'Resumed', effect: 'Its tasks go on where they were.' },
  restart: { label: 'Restart', done: 'Restarting', effect: 'Tasks go on from their committed offsets.' },
  delete: { label: 'Delete', done: 'Deleted', effect: '' },
};

const deletionLoss = 'The connector and its configuration are deleted. Its offsets and topics stay. '
  + 'Its secrets can stay in the config topic until that is compacted, and in backups.';

interface ControlProps {
  name: string;
  details: Details;
  verb: keyof typeof verbs;
  /** Restarts only this task. */
  task?: number;
}

function ControlDialog({ name, details, verb, task, onClose }: ControlProps & { onClose: () => void }): ReactNode {
  const [failed, setFailed] = useState(false);
  const command = useConnectCommand();
  const { label, done, effect } = verbs[verb];
  const what = task === undefined ? name : `task ${task} of ${name}`;
  const run = async (seen: string): Promise<string> => {
    await post('/connector/control', { name, verb, failed, task, seen });
    if (verb === 'delete') navigate(href(['connectors']));
    return `${done} ${what}.`;
  };
  return (
    <ActionDialog title={`${label} ${what}`} submit={label} run={run} version={details.version} onClose={onClose}
      command={command(verb, [name], { failed, task, confirm: verb === 'delete' && name })}
      loss={verb === 'delete' ? deletionLoss : undefined}>
      <Changes stored={details.config} />
      {effect !== '' && <p>{effect}</p>}
      {verb === 'restart' && task === undefined && <Checkbox label="Only what has failed" checked={failed} onChange={setFailed} />}
    </ActionDialog>
  );
}

/** A button that pauses, resumes, restarts or deletes a connector, or restarts a task. */
export function Control(props: ControlProps): ReactNode {
  const ofTask = props.task !== undefined;
  return (
    <ActionButton action="/connector/control"
      label={verbs[props.verb].label} name={ofTask ? `Restart task ${props.task}` : undefined}
      kind={ofTask ? 'small' : props.verb === 'delete' ? 'danger' : undefined}>
      {(close) => <ControlDialog {...props} onClose={close} />}
    </ActionButton>
  );
}
