import { useState, type ReactNode } from 'react';
import { post, useGet } from '../../lib/api';
import { klamm } from '../../lib/command';
import { listed } from '../../lib/format';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Checkbox, Field, Select } from '../../ui/Field';
import { UnknownUser } from './Name';
import { cleanEntity, entityFlags, entityText, limits, type Entity, type Limit, type Quota } from './quota';
import './security.css';

const labels = { user: 'User', 'client-id': 'Client id', ip: 'IP address' };

function present(quota: Quota): Limit[] {
  return limits.filter(({ key }) => quota[key] !== null);
}

function describeLimits(quota: Quota, some: Limit[]): string {
  return listed(some.map(({ key, title, format }) => `${title.toLowerCase()} ${format(quota[key] ?? 0)}`));
}

function EntityFields({ entity, onChange }: { entity: Entity; onChange: (entity: Entity) => void }): ReactNode {
  const types = Object.keys(entity) as (keyof Entity)[];
  const choose = (joined: string): void => onChange(Object.fromEntries(joined.split('+').map((type) => [type, entity[type as keyof Entity] ?? ''])));
  return (
    <>
      <Select label="Applies to" value={types.join('+')} onChange={choose}
        choices={[['user', 'A user'], ['client-id', 'A client id'], ['user+client-id', 'A user with a client id'], ['ip', 'An IP address']]} />
      {types.map((type) => (
        <div key={type} className="field">
          <Field label={labels[type]} required disabled={entity[type] === null} value={entity[type] ?? ''}
            placeholder={entity[type] === null ? 'The default' : undefined} onChange={(name) => onChange({ ...entity, [type]: name })} />
          <Checkbox label="The default for each that has no quota of its own" checked={entity[type] === null}
            onChange={(on) => onChange({ ...entity, [type]: on ? null : '' })} />
        </div>
      ))}
    </>
  );
}

function SetDialog({ existing, onClose }: { existing?: Quota; onClose: () => void }): ReactNode {
  const [typedEntity, setTypedEntity] = useState<Entity>({ user: '' });
  const [typed, setTyped] = useState<Record<string, string>>({});
  const entity = existing?.entity ?? cleanEntity(typedEntity);
  const offered = limits.filter(({ flag }) => (flag === 'connections') === (entity.ip !== undefined));
  const values = Object.fromEntries(offered.map(({ flag }) => [flag, typed[flag]?.trim() ?? '']));

  // An entity that is typed may have a quota too.
  const input = JSON.stringify(entity);
  const current = useGet<Quota>('/quota', { entity: input }, { every: 5000, enabled: !Object.values(entity).includes('') });
  const quota = current.isFetchedAfterMount ? current.data : undefined;

  const run = async (seen: string): Promise<string> => {
    await post('/quotas/set', { entity, limits: values, seen });
    return `Set the quota of ${entityText(entity)}.`;
  };

  return (
    <ActionDialog title={existing ? `Change the quota of ${entityText(entity)}` : 'Set quota'} submit="Set" run={run} onClose={onClose}
      needs={[current]} disabled={!quota} version={quota?.version} input={input}
      command={klamm('quota set', [], { ...entityFlags(entity), ...values })}>
      {!existing && <EntityFields entity={typedEntity} onChange={setTypedEntity} />}
      {!existing && <UnknownUser name={entity.user ?? ''} />}
      {quota && quota.version !== '' && <p>The limits now: {describeLimits(quota, present(quota))}.</p>}
      <div className="limits">
        {offered.map(({ flag, title, hint }) => (
          <Field key={flag} label={title} hint={hint} value={typed[flag] ?? ''}
            onChange={(value) => setTyped({ ...typed, [flag]: value })} />
        ))}
      </div>
      <p className="muted">Limits that you leave empty stay as they are.</p>
    </ActionDialog>
  );
}

function ClearDialog({ quota, onClose }: { quota: Quota; onClose: () => void }): ReactNode {
  const [kept, setKept] = useState<string[]>([]);
  const chosen = present(quota).filter(({ key }) => !kept.includes(key));
  const staying = present(quota).filter(({ key }) => kept.includes(key));
  const who = entityText(quota.entity);

  const run = async (seen: string): Promise<string> => {
    await post('/quotas/clear', { entity: quota.entity, keys: chosen.map(({ key }) => key), seen });
    if (staying.length === 0) return `Removed the quota of ${who}.`;
    return `Removed ${describeLimits(quota, chosen)} from the quota of ${who}, which keeps ${describeLimits(quota, staying)}.`;
  };

  return (
    <ActionDialog title={`Remove the quota of ${who}`} submit="Remove" run={run} onClose={onClose}
      disabled={chosen.length === 0} version={quota.version}
      command={klamm('quota clear', [], { ...entityFlags(quota.entity), ...Object.fromEntries(chosen.map(({ flag }) => [flag, true])) })}
      loss="These clients fall back to a less specific quota, or to no limit.">
      <p>The limits now: {describeLimits(quota, present(quota))}.</p>
      <fieldset className="ticks">
        <legend>Limits to remove</legend>
        {present(quota).map(({ key, title }) => (
          <Checkbox key={key} label={title} checked={!kept.includes(key)}
            onChange={(on) => setKept(on ? kept.filter((other) => other !== key) : [...kept, key])} />
        ))}
      </fieldset>
    </ActionDialog>
  );
}

/** Opens the dialog that sets a quota. */
export function SetQuotaButton(): ReactNode {
  return (
    <ActionButton action="/quotas/set" label="Set quota" kind="primary">
      {(close) => <SetDialog onClose={close} />}
    </ActionButton>
  );
}

/** The buttons that change and remove a quota. */
export function QuotaButtons({ quota }: { quota: Quota }): ReactNode {
  const who = entityText(quota.entity);
  return (
    <>
      <ActionButton action="/quotas/set" label="Change" name={`Change the quota of ${who}`} kind="small">
        {(close) => <SetDialog existing={quota} onClose={close} />}
      </ActionButton>
      <ActionButton action="/quotas/clear" label="Remove" name={`Remove the quota of ${who}`} kind="small">
        {(close) => <ClearDialog quota={quota} onClose={close} />}
      </ActionButton>
    </>
  );
}
