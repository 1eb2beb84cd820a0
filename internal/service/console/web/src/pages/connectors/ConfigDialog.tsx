import { useId, useState, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { download } from '../../lib/csv';
import { plural } from '../../lib/format';
import { href, navigate } from '../../lib/router';
import { ActionDialog } from '../../ui/Action';
import { Field, Select, TextArea, type Choices } from '../../ui/Field';
import { Failure } from '../../ui/States';
import { Status } from '../../ui/Text';
import { KeyField, type Definition } from './KeyField';
import { classKey, shortClass, useConnectCommand, type Config } from './api';

interface Problem {
  key: string;
  message: string;
}

interface Plugin {
  class: string;
  type: string;
  runtime?: string;
}

const file = 'connector.json';

/** Names the plugins without their packages, unless that is all that tells two apart. A pasted file may have chosen another. */
function pluginChoices(plugins: Plugin[], chosen: string): Choices {
  const names = plugins.map((plugin) => shortClass(plugin.class));
  const label = (name: string): string => (names.indexOf(shortClass(name)) === names.lastIndexOf(shortClass(name)) ? shortClass(name) : name);
  const kind = (plugin: Plugin): string => (plugin.runtime === 'java' ? `${plugin.type}, in Java` : plugin.type);
  const known: Choices = plugins.map((plugin) => [plugin.class, `${label(plugin.class)} (${kind(plugin)})`]);
  return [['', 'Choose a plugin'], ...known, ...(chosen === '' || plugins.some((plugin) => plugin.class === chosen) ? [] : [chosen])];
}

/** Adds a key, and suggests those that the plugin defines. */
function KeyAdder({ known, onAdd }: { known: Definition[]; onAdd: (key: string) => void }): ReactNode {
  const [key, setKey] = useState('');
  const id = useId();
  const add = (): void => {
    if (key.trim() !== '') onAdd(key.trim());
    setKey('');
  };
  return (
    <div className="row key-adder grow">
      <input aria-label="Another key" placeholder="Another key" list={id} autoComplete="off" value={key} onChange={(event) => setKey(event.target.value)}
        onKeyDown={(event) => {
          if (event.key !== 'Enter') return;
          event.preventDefault(); // it would submit the form
          add();
        }} />
      <datalist id={id}>{known.map(({ name }) => <option key={name}>{name}</option>)}</datalist>
      <button type="button" onClick={add}>Add key</button>
    </div>
  );
}

/** Reads a connector's file from the clipboard. */
function Paste({ onParsed }: { onParsed: (config: Config) => void }): ReactNode {
  const [text, setText] = useState('');
  const [error, setError] = useState<unknown>();
  const parse = (): void => void post<Config>('/connector/parse', { text }).then(onParsed, setError);
  return (
    <>
      <TextArea label="Properties or JSON" value={text} onChange={setText} />
      {error !== undefined && <Failure error={error} />}
      <div className="row"><button type="button" onClick={parse}>Fill in the form</button></div>
    </>
  );
}

/** Creates a connector, or edits the stored configuration of one. A secret that is left masked keeps its value. */
export function ConfigDialog({ stored, onClose }: { stored?: Config; onClose: () => void }): ReactNode {
  const replace = stored !== undefined;
  const [config, setConfig] = useState<Config>(stored ?? {});
  const [problems, setProblems] = useState<Problem[]>();
  const [error, setError] = useState<unknown>();
  const [pasting, setPasting] = useState(false);
  const command = useConnectCommand();
  const { name = '', [classKey]: plugin = '' } = config;
  const plugins = useGet<Plugin[]>('/connector/plugins', {}, { enabled: !replace }).data ?? [];
  const defined = useGet<Definition[]>('/connector/keys', { class: plugin }, { enabled: plugin !== '' }).data ?? [];

  const fixed = ['name', classKey];
  const wanted = [...defined.filter((key) => key.required).map((key) => key.name), ...Object.keys(config), ...(problems ?? []).map(({ key }) => key)];
  const keys = [...new Set(wanted)].filter((key) => key !== '' && !fixed.includes(key));

  const valueOf = (key: string): string => (Object.hasOwn(config, key) ? (config[key] ?? '') : '');
  const masked = replace && Object.values(config).some((value) => value.includes('[hidden]'));
  const change = (next: Config, key: string): void => {
    setConfig(next);
    const others = problems?.filter((problem) => problem.key !== key && key !== classKey);
    setProblems(others?.length ? others : undefined); // an empty list would claim that the change is valid
  };
  const set = (key: string, value: string): void => change({ ...config, [key]: value }, key);
  const validate = async (): Promise<Problem[]> => {
    setError(undefined);
    const found = await post<Problem[]>('/connector/validate', { config, replace });
    setProblems(found);
    return found;
  };
  const run = async (): Promise<string> => {
    const found = await validate();
    if (found.length > 0) throw new Error(`nothing was saved, because the configuration has ${plural(found.length, 'problem')}`);
    await post('/connector/save', { config, replace });
    if (!replace) navigate(href(['connectors', name.trim()]));
    return `${replace ? 'Saved' : 'Created'} ${name}.`;
  };
  return (
    <ActionDialog title={replace ? `Edit ${name}` : 'Create a connector'} submit={replace ? 'Save' : 'Create'} wide run={run} onClose={onClose}
      command={command('create', [file], { replace })} disabled={plugin === ''}>
      {!replace && (
        <div className="row">
          <Field label="Name" required value={name} onChange={(value) => set('name', value)} />
          <Select label="Plugin" value={plugin} choices={pluginChoices(plugins, plugin)} onChange={(value) => set(classKey, value)} />
        </div>
      )}
      {problems?.filter(({ key }) => !keys.includes(key)).map(({ message }) => <Failure key={message} error={message} />)}
      {keys.map((key) => (
        <KeyField key={key} name={key} value={valueOf(key)} definition={defined.find((d) => d.name === key)}
          problems={(problems ?? []).filter((problem) => problem.key === key).map(({ message }) => message)} onChange={(value) => set(key, value)}
          onRemove={() => change(Object.fromEntries(Object.entries(config).filter(([other]) => other !== key)), key)} />
      ))}
      <div className="row">
        <KeyAdder known={defined.filter((d) => !keys.includes(d.name) && !fixed.includes(d.name))} onAdd={(key) => set(key, valueOf(key))} />
        {!replace && <button type="button" aria-pressed={pasting} onClick={() => setPasting(!pasting)}>Paste a file</button>}
        <button type="button" onClick={() => download(file, `${JSON.stringify(config, null, 2)}\n`)}>Download {file}</button>
        <button type="button" disabled={plugin === ''} onClick={() => void validate().catch(setError)}>Validate</button>
      </div>
      {pasting && (
        <Paste onParsed={(parsed) => {
          change({ name, ...parsed }, classKey);
          setPasting(false);
        }} />
      )}
      {error !== undefined && <Failure error={error} />}
      {problems?.length === 0 && <output><Status tone="good">The configuration is valid.</Status></output>}
      {masked && <small>A value with [hidden] keeps its secret if you leave it as it is.</small>}
    </ActionDialog>
  );
}
