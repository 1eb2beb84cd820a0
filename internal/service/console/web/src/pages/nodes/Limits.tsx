import type { ReactNode } from 'react';
import { post, useGet, type Int64 } from '../../lib/api';
import { klamm } from '../../lib/command';
import { listed, numbered } from '../../lib/format';
import { useMayOpen } from '../../lib/pages';
import { ActionButton, ActionDialog } from '../../ui/Action';
import { Status } from '../../ui/Text';
import { exactRate } from '../security/quota';

interface Limit {
  node_id: number;
  bytes_per_second: Int64;
}

function describe(limits: Limit[]): string {
  const rates = [...new Set(limits.map((limit) => limit.bytes_per_second))];
  const nodesWith = (rate: Int64): number[] => limits.filter((limit) => limit.bytes_per_second === rate).map((limit) => limit.node_id);
  return listed(rates.map((rate) => `${exactRate(rate)} on ${numbered('node', nodesWith(rate))}`));
}

async function remove(seen: string): Promise<string> {
  await post('/moves/unthrottle', { seen });
  return 'Removed the replication limit.';
}

/** The limit that a throttled move has set, if there is one. It outlasts the move, and then slows replicas that catch up. */
export function ReplicationLimit(): ReactNode {
  const enabled = useMayOpen()('nodes/config');
  const limits = useGet<{ items: Limit[]; version: string }>('/moves/limits', {}, { every: 5000, enabled });
  if (!limits.data?.items.length) return null;

  const { items, version } = limits.data;
  return (
    <section className="notice warning" aria-label="Replication limit">
      <div className="row">
        <span className="grow"><Status tone="warning">A throttled move has limited replication to {describe(items)}.</Status></span>
        <ActionButton action="/moves/unthrottle" label="Remove the limit" kind="small">
          {(close) => (
            <ActionDialog title="Remove the replication limit" submit="Remove" run={remove} onClose={close}
              version={version} needs={[limits]} command={klamm('partition verify')}>
              <p>Replicas that catch up are no longer limited to {describe(items)}. The moves must have ended.</p>
            </ActionDialog>
          )}
        </ActionButton>
      </div>
    </section>
  );
}
