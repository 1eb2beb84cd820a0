import { useState, type FormEvent, type ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { setParams, useParam } from '../../lib/router';
import { oneLine, sentence } from '../../lib/text';
import { Command } from '../../ui/Command';
import { Field, Select } from '../../ui/Field';
import { Section } from '../../ui/Page';
import { Empty, Loaded } from '../../ui/States';
import { Status } from '../../ui/Text';
import { AclList } from './Acls';
import { GrantButton, kinds, useOperations } from './Grant';
import { hostOf, joinResource, splitResource, trimName } from './names';

interface Question {
  principal: string;
  operation: string;
  resource: string;
  from: string;
  /** The groups in the user's token, with semicolons between them. */
  groups: string;
}

interface Answer {
  principal: string;
  operation: string;
  resource: string;
  allowed: boolean;
  reason: string;
}

function splitGroups(text: string): string[] {
  return text.split(';').map((name) => name.trim()).filter(Boolean);
}

function QuestionForm({ asked }: { asked: Question }): ReactNode {
  const [firstKind, firstName] = splitResource(asked.resource || 'topic:');
  const [principal, setPrincipal] = useState(asked.principal);
  const [chosen, setChosen] = useState(asked.operation);
  const [kind, setKind] = useState(firstKind);
  const [name, setName] = useState(firstName);
  const [from, setFrom] = useState(asked.from);
  const [groups, setGroups] = useState(asked.groups);
  const [operations] = useOperations(kind);
  const operation = operations.includes(chosen) ? chosen : (operations[0] ?? '');
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    const resource = joinResource(kind, name);
    const who = { principal: trimName(principal), from: hostOf(from), groups: splitGroups(groups).join(';') };
    setParams({ ...who, operation, resource, page: '' });
  };
  return (
    <form className="row question" aria-label="Question" onSubmit={submit}>
      <Field label="Principal" required placeholder="alice" value={principal} onChange={setPrincipal} />
      <Field label="Member of" placeholder="Optional: dev; ops" value={groups} onChange={setGroups} />
      <Select label="Operation" value={operation} onChange={setChosen} choices={operations} />
      <Select label="Resource" value={kind} onChange={setKind} choices={kinds} />
      {kind !== 'cluster' && <Field label="Name" required placeholder="orders" value={name} onChange={setName} />}
      <Field label="Client's address" placeholder="Optional" value={from} onChange={setFrom} />
      <button type="submit" className="primary">Explain</button>
    </form>
  );
}

function Verdict({ asked }: { asked: Question }): ReactNode {
  const answer = useGet<Answer>('/acls/explain', { ...asked }, { every: 10_000 });
  const flags = { from: asked.from, group: splitGroups(asked.groups) };
  return (
    <Loaded query={answer} rows={3}>
      {({ principal, operation, resource, allowed, reason }) => (
        <>
          <output className={allowed ? 'notice' : 'notice error'} aria-label="Answer">
            <Status tone={allowed ? 'good' : 'error'}>{oneLine(`${principal} ${allowed ? 'may' : 'may not'} ${operation} ${resource}`)}</Status>
            <p>{sentence(reason)}</p>
            {asked.from === '' && <p className="muted">Without the client's address, only the ACLs for all hosts count.</p>}
          </output>
          <Command line={klamm('acl explain', [asked.principal, operation, resource], flags)} />
          <Section title="ACLs that apply to this resource" actions={<GrantButton principal={principal} operation={operation} resource={resource} />}>
            <AclList resource={resource} />
          </Section>
        </>
      )}
    </Loaded>
  );
}

/** Says whether somebody may do something, and why. The question is in the URL. */
export function Explain(): ReactNode {
  const asked = {
    principal: useParam('principal'),
    operation: useParam('operation'),
    resource: useParam('resource'),
    from: useParam('from'),
    groups: useParam('groups'),
  };
  return (
    <>
      <QuestionForm asked={asked} />
      {asked.principal && asked.operation && asked.resource ? (
        <Verdict asked={asked} />
      ) : (
        <Empty title="Ask whether somebody may do something" command={klamm('acl explain', ['alice', 'read', 'topic:orders'])}
          text="A consumer needs read on its topic and on its group. A producer needs write on its topic." />
      )}
    </>
  );
}
