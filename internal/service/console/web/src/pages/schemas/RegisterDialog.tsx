import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { post } from '../../lib/api';
import { useDraft } from '../../lib/draft';
import { href, navigate } from '../../lib/router';
import { visible } from '../../lib/text';
import { ActionDialog } from '../../ui/Action';
import { Field, Select, TextArea } from '../../ui/Field';
import { Failure, Notes } from '../../ui/States';
import { Status } from '../../ui/Text';
import { formats, useSchemaCommand, type History, type Version } from './api';

interface Draft {
  name: string;
  type: string;
  schema: string;
  references: string[];
}

interface Verdict {
  compatible: boolean;
  exists: boolean;
  version: number | null;
  problems: string[];
}

const files: Record<string, string> = { AVRO: 'schema.avsc', PROTOBUF: 'schema.proto', JSON: 'schema.json' };
const typingPauseMs = 400;

/** Says whether the subject would accept the draft, whenever the user pauses. */
function Check({ draft }: { draft: Draft }): ReactNode {
  const complete = draft.name !== '' && draft.schema.trim() !== '';
  const { data, error } = useQuery({
    queryKey: ['/subject/check', draft],
    enabled: complete,
    gcTime: 0,
    queryFn: async ({ signal }) => {
      await new Promise((resume) => setTimeout(resume, typingPauseMs));
      return post<Verdict>('/subject/check', draft, signal);
    },
  });
  if (error) return <Failure error={error} />;
  if (!data) return <Status tone="muted">{complete ? 'Checking compatibility…' : 'Compatibility is checked as you type.'}</Status>;
  if (data.exists) return <Status tone="muted">The subject has this schema already, as version {data.version}.</Status>;
  if (data.compatible) return <Status tone="good">Compatible with the subject.</Status>;
  return (
    <div className="notice error" role="alert">
      <Status tone="error">Not compatible with the subject.</Status>
      <p className="reason">{visible(data.problems.join('\n'))}</p>
    </div>
  );
}

interface RegisterProps {
  /** Without it, the user names the subject. */
  subject?: string;
  /** These are set if the subject exists. The text begins as a copy of the latest version. */
  history?: History;
  latest?: Version;
  onClose: () => void;
}

/** Registers a schema. */
export function RegisterDialog({ subject, history, latest, onClose }: RegisterProps): ReactNode {
  const [typed, change, discard] = useDraft(`schema ${subject ?? ''}`, {
    name: '',
    type: latest?.type ?? 'AVRO',
    schema: latest?.schema ?? '',
    references: latest?.references.map((r) => `${r.name}=${r.subject}:${r.version}`).join('\n') ?? '',
    copied: latest?.id ?? 0,
  });
  const command = useSchemaCommand();

  const name = subject ?? typed.name.trim();
  const references = typed.references.split('\n').map((line) => line.trim()).filter(Boolean);
  const draft: Draft = { name, type: typed.type, schema: typed.schema, references };
  const file = files[draft.type] ?? 'schema';

  const close = (): void => {
    discard();
    onClose();
  };
  const run = async (seen: string): Promise<string> => {
    const { exists, version } = await post<Verdict>('/subject/register', { ...draft, seen });
    if (subject === undefined || latest) navigate(href(['schemas', name], { version: version ?? undefined }));
    return exists ? `${name} has this schema already.` : `Registered ${version === null ? 'a version' : `version ${version}`} of ${name}.`;
  };

  const isBehind = latest !== undefined && latest.id !== typed.copied;
  return (
    <ActionDialog title={subject === undefined ? 'Register a schema' : `Register a version of ${subject}`} submit="Register" wide
      run={run} onClose={close} version={history?.version}
      command={command('create', [name || 'SUBJECT', file], { type: draft.type.toLowerCase(), reference: references })}>
      <div className="row">
        {subject === undefined && (
          <Field label="Subject" placeholder="orders-value" required value={typed.name} onChange={(text) => change({ name: text })} />
        )}
        <Select label="Format" value={draft.type} onChange={(type) => change({ type })} choices={Object.entries(formats)} />
      </div>
      <TextArea label="Schema" rows={9} required value={draft.schema} onChange={(schema) => change({ schema })}
        hint={`The command reads this text from ${file}.`} />
      <TextArea label="References" rows={Math.max(references.length, 1)} value={typed.references}
        onChange={(text) => change({ references: text })}
        hint="NAME=SUBJECT:VERSION, one on each line. An import without one gets the latest version of the subject with its name." />
      {isBehind && <Notes notes={[`this text began as a copy of another version, and lacks the changes of version ${latest.version}`]} />}
      <div aria-live="polite"><Check draft={draft} /></div>
    </ActionDialog>
  );
}
