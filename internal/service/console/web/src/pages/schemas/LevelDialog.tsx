import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { ActionDialog } from '../../ui/Action';
import { Select, type Choices } from '../../ui/Field';
import { useSchemaCommand, type Compatibility } from './api';

const meanings: Record<string, string> = {
  BACKWARD: 'A new schema must read the data of the latest version.',
  BACKWARD_TRANSITIVE: 'A new schema must read the data of every version.',
  FORWARD: 'The latest version must read the data of a new schema.',
  FORWARD_TRANSITIVE: 'Every version must read the data of a new schema.',
  FULL: "A new schema and the latest version must read each other's data.",
  FULL_TRANSITIVE: "A new schema and every version must read each other's data.",
  NONE: 'Every new schema is accepted, even if it breaks consumers.',
};

/** Sets the compatibility level of a subject, or the registry's default if subject is ''. */
export function LevelDialog({ subject, current, onClose }: { subject: string; current: Compatibility; onClose: () => void }): ReactNode {
  const [level, setLevel] = useState(subject !== '' && current.source === 'default' ? '' : current.level);
  const command = useSchemaCommand();
  const inherit: Choices = subject === '' ? [] : [['', "The registry's default"]];
  const run = async (seen: string): Promise<string> => {
    await post('/subject/level', { name: subject, level, seen });
    return level === '' ? `${subject} has the default compatibility.` : `Set the compatibility to ${level}.`;
  };
  return (
    <ActionDialog title={subject === '' ? 'Set the default compatibility' : `Set the compatibility of ${subject}`} submit="Save" run={run} onClose={onClose}
      version={current.version} command={command('compat', subject === '' ? [] : [subject], { set: level, reset: level === '' })}>
      <p>It is {current.level} now{subject !== '' && current.source === 'default' && ', by default'}.</p>
      <Select label="Level" value={level} onChange={setLevel} choices={[...inherit, ...Object.keys(meanings)]}
        hint={meanings[level] ?? "The subject's own settings are removed."} />
    </ActionDialog>
  );
}
