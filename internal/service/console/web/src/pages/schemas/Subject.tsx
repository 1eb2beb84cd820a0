import type { ReactNode } from 'react';
import { useGet } from '../../lib/api';
import { plural } from '../../lib/format';
import { setParams, useParam } from '../../lib/router';
import { ActionButton } from '../../ui/Action';
import { Command } from '../../ui/Command';
import { Page, Tabs } from '../../ui/Page';
import { Loaded } from '../../ui/States';
import { Changes } from './Changes';
import { DeleteDialog } from './DeleteDialog';
import { LevelDialog } from './LevelDialog';
import { RegisterDialog } from './RegisterDialog';
import { SchemaText } from './SchemaText';
import { VersionSelect } from './VersionSelect';
import { formats, useSchemaCommand, type Compatibility, type History, type Version } from './api';

function Versions({ name, history, newest }: { name: string; history: History; newest: number }): ReactNode {
  const number = useParam('version') || String(newest);
  const version = useGet<Version>('/subject/version', { name, version: number, of: history.version }, { keep: true });
  const command = useSchemaCommand();

  // Only the answer has the number: the URL may say latest, or something that is no version at all.
  const current = version.isPlaceholderData ? undefined : version.data?.version;
  return (
    <>
      <div className="row">
        <VersionSelect label="Version" history={history} value={String(current ?? number)}
          onChange={(value) => setParams({ version: value }, true)} />
        <span className="grow" />
        {version.data && (
          <ActionButton action="/subject/delete" on={name} label="Delete version" kind="danger">
            {(close) => <DeleteDialog subject={name} version={version.data.version} history={history} onClose={close} />}
          </ActionButton>
        )}
      </div>
      <Loaded query={version}>
        {(shown) => (
          <>
            <SchemaText version={shown} />
            <Command line={command('get', [name], { version: shown.version, deleted: shown.deleted })} />
          </>
        )}
      </Loaded>
    </>
  );
}

/** A subject: its versions, and the changes between any two. */
export function Subject({ name, tab }: { name: string; tab?: string }): ReactNode {
  const subject = useGet<History>('/subject', { name }, { every: 10_000 });
  const history = subject.data;
  const newest = history?.live.at(-1) ?? history?.versions.at(-1) ?? 0;
  const params = { name, version: newest, of: history?.version }; // a new subject has other schemas under the same numbers
  const latest = useGet<Version>('/subject/version', params, { enabled: newest > 0, keep: true }).data;
  const level = useGet<Compatibility>('/subject/level', { name }).data;
  const facts = history && latest && [
    formats[latest.type] ?? latest.type,
    history.live.length === 0 ? 'deleted' : plural(history.live.length, 'version'),
    ...(level ? [`compatibility ${level.level}${level.source === 'default' ? ' (the default)' : ''}`] : []),
  ];
  return (
    <Page
      title={name}
      facts={facts?.join(' · ')}
      actions={history && latest && (
        <>
          <ActionButton action="/subject/delete" on={name} label="Delete subject" kind="danger">
            {(close) => <DeleteDialog subject={name} history={history} onClose={close} />}
          </ActionButton>
          {level && (
            <ActionButton action="/subject/level" on={name} label="Set compatibility">
              {(close) => <LevelDialog subject={name} current={level} onClose={close} />}
            </ActionButton>
          )}
          <ActionButton action="/subject/register" on={name} label="Register version" kind="primary">
            {(close) => <RegisterDialog subject={name} history={history} latest={latest} onClose={close} />}
          </ActionButton>
        </>
      )}
    >
      {subject.data && <Tabs base={['schemas', name]} current={tab} tabs={[['schema', 'Schema'], ['changes', 'Changes']]} />}
      <Loaded query={subject}>
        {(data) => (tab === 'changes' ? <Changes name={name} history={data} /> : <Versions name={name} history={data} newest={newest} />)}
      </Loaded>
    </Page>
  );
}
