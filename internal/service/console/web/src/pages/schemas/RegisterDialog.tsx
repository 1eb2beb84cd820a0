import { useQuery } from '@tanstack/react-query';
import { useState, type ReactNode } from 'react';
import { post } from '../../lib/api';
import { href, navigate } from '../../lib/router';
import { visible } from '../../lib/text';
import { ActionDialog } from '../../ui/Action';
import { Field, Select, TextArea } from '../../ui/Field';
import { Failure } from '../../ui/States';
import { Status } from '../../ui/Text';
import { formats, useSchemaCommand, type Version } from './api';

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

/** Registers a schema. With a subject, that is fixed; with its latest version, the text begins as a copy of it. */
export function RegisterDialog({ subject, latest, onClose }: { subject?: string; latest?: Version; onClose: () => void }): ReactNode {
  const [name, setName] = useState(subject ?? '');
  const [type, setType] = useState(latest?.type ?? 'AVRO');
  const [schema, setSchema] = useState(latest?.schema ?? '');
  const [written, setWritten] = useState(latest?.references.map((r) => `${r.name}=${r.subject}:${r.version}`).join('\n') ?? '');
  const command = useSchemaCommand();
  const draft: Draft = { name, type, schema, references: written.split('\n').map((line) => line.trim()).filter(Boolean) };
  const file = files[type] ?? 'schema';
  const run = async (): Promise<string> => {
    const { exists, version } = await post<Verdict>('/subject/register', draft);
    if (subject === undefined || latest) navigate(href(['schemas', name], { version: version ?? undefined }));
    return exists ? `${name} has this schema already.` : `Registered ${version === null ? 'a version' : `version ${version}`} of ${name}.`;
  };
  return (
    <ActionDialog title={subject === undefined ? 'Register a schema' : `Register a version of ${subject}`} submit="Register" wide run={run} onClose={onClose}
      command={command('create', [name || 'SUBJECT', file], { type: type.toLowerCase(), reference: draft.references })}>
      <div className="row">
        {subject === undefined && <Field label="Subject" placeholder="orders-value" required value={name} onChange={setName} />}
        <Select label="Format" value={type} onChange={setType} choices={Object.entries(formats)} />
      </div>
      <TextArea label="Schema" rows={11} required value={schema} onChange={setSchema} hint={`The command reads this text from ${file}.`} />
      <TextArea label="References" rows={Math.max(draft.references.length, 1)} value={written} onChange={setWritten}
        hint="NAME=SUBJECT:VERSION, one on each line. An import without one gets the latest version of the subject with its name." />
      <div aria-live="polite"><Check draft={draft} /></div>
    </ActionDialog>
  );
}
