import { useId, useState, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { download } from '../../lib/csv';
import { plural } from '../../lib/format';
import { href, navigate } from '../../lib/router';
import { ActionDialog } from '../../ui/Action';
import { Field, Select, TextArea, type Choices } from '../../ui/Field';
import { Failure, Notes } from '../../ui/States';
import { Status } from '../../ui/Text';
import { Changes } from './Changes';
import { KeyField, type Definition } from './KeyField';
import { classKey, shortClass, useConnectCommand, type Config } from './api';
import { useDraft, useSecrets } from './useDraft';

interface Problem {
  key: string;
  message: string;
}

/** What the worker has said about a configuration. */
interface Review {
  config: Config;
  problems: Problem[];
  warnings: string[];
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

interface ConfigDialogProps {
  /** The current configuration of the connector to edit, and its version. */
  stored?: Config;
  version?: string;
  onClose: () => void;
}

/** Creates a connector, or edits the stored configuration of one. A secret that is left masked keeps its value. */
export function ConfigDialog({ stored, version, onClose }: ConfigDialogProps): ReactNode {
  const replace = stored !== undefined;
  const { config, set, load } = useDraft(stored ?? {});
  const [review, setReview] = useState<Review>();
  const [error, setError] = useState<unknown>();
  const [pasting, setPasting] = useState(false);
  const command = useConnectCommand();

  const { name = '', [classKey]: plugin = '' } = config;
  const plugins = useGet<Plugin[]>('/connector/plugins', {}, { enabled: !replace });
  const definitions = useGet<Definition[]>('/connector/keys', { class: plugin }, { enabled: plugin !== '' });
  const defined = definitions.data ?? [];

  // A problem stays until its key changes. The verdict on the whole holds only for the very configuration that was checked.
  const valueIn = (some: Config, key: string): string => (Object.hasOwn(some, key) ? (some[key] ?? '') : '');
  const isSame = (key: string): boolean => review?.config[key] === config[key];
  const isReviewed = JSON.stringify(review?.config) === JSON.stringify(config);
  const isWhole = (key: string): boolean => key === '' || key === classKey;
  const isOpen = ({ key }: Problem): boolean => (isWhole(key) ? isReviewed : isSame(classKey) && isSame(key));
  const problems = review?.problems.filter(isOpen) ?? [];
  const warnings = review && isReviewed ? review.warnings : [];

  const fixed = ['name', classKey];
  const required = defined.filter((key) => key.required).map((key) => key.name);
  const wanted = new Set([...required, ...Object.keys(config), ...problems.map(({ key }) => key)]);
  const keys = [...wanted].filter((key) => key !== '' && !fixed.includes(key));
  const isSecret = useSecrets(Object.fromEntries(keys.map((key) => [key, valueIn(config, key)])));
  const masked = replace && Object.values(config).some((value) => value.includes('[hidden]'));

  const validate = async (): Promise<Review> => {
    setError(undefined);
    const found = { config, ...(await post<Omit<Review, 'config'>>('/connector/validate', { config, replace })) };
    setReview(found);
    return found;
  };

  const run = async (seen: string): Promise<string> => {
    const found = await validate();
    if (found.problems.length > 0) {
      throw new Error(`nothing was saved, because the configuration has ${plural(found.problems.length, 'problem')}`);
    }

    // A key that is ignored can make a connector copy far more than it should, so it must not start before the user knows. The texts
    // are not compared, because that of an outage can differ each time.
    if (found.warnings.length > warnings.length) {
      throw new Error(`nothing was saved yet; check the ${plural(found.warnings.length, 'warning')} first`);
    }

    await post('/connector/save', { config, replace, seen });
    if (!replace) navigate(href(['connectors', name.trim()]));
    return `${replace ? 'Saved' : 'Created'} ${name}.`;
  };

  const verb = replace ? 'Save' : 'Create';
  const failure = error ?? plugins.error ?? definitions.error;
  return (
    <ActionDialog title={replace ? `Edit ${name}` : 'Create a connector'} submit={warnings.length > 0 ? `${verb} anyway` : verb}
      wide run={run} version={version} values={JSON.stringify(config)} onClose={onClose}
      command={command('create', [file], { replace })} disabled={plugin === ''}>
      {!replace && (
        <div className="row">
          <Field label="Name" required value={name} onChange={(value) => set('name', value)} />
          <Select label="Plugin" value={plugin} choices={pluginChoices(plugins.data ?? [], plugin)}
            onChange={(value) => set(classKey, value)} />
        </div>
      )}
      {keys.map((key) => (
        <KeyField key={key} name={key} value={valueIn(config, key)} definition={defined.find((d) => d.name === key)}
          isSecret={isSecret(key) || definitions.isLoading}
          problems={problems.filter((problem) => problem.key === key).map(({ message }) => message)}
          onChange={(value) => set(key, value)} onRemove={() => set(key, undefined)} />
      ))}
      <div className="row">
        <KeyAdder known={defined.filter((d) => !keys.includes(d.name) && !fixed.includes(d.name))}
          onAdd={(key) => set(key, valueIn(config, key))} />
        {!replace && <button type="button" aria-pressed={pasting} onClick={() => setPasting(!pasting)}>Paste a file</button>}
        <button type="button" onClick={() => download(file, `${JSON.stringify(config, null, 2)}\n`)}>Download {file}</button>
        <button type="button" disabled={plugin === ''} onClick={() => void validate().catch(setError)}>Validate</button>
      </div>
      {pasting && (
        <Paste onParsed={(parsed) => {
          load({ name, ...parsed });
          setPasting(false);
        }} />
      )}
      {problems.filter(({ key }) => !keys.includes(key)).map(({ message }) => <Failure key={message} error={message} />)}
      {failure !== null && <Failure error={failure} />}
      <Notes notes={warnings} />
      {isReviewed && problems.length + warnings.length === 0 && (
        <output><Status tone="good">The configuration is valid.</Status></output>
      )}
      {masked && <small>A value with [hidden] keeps its secret if you leave it as it is.</small>}
      {stored && <Changes stored={stored} />}
    </ActionDialog>
  );
}
