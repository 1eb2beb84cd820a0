import type { ReactNode } from 'react';
import { base } from '../lib/base';
import { useSession } from '../lib/session';
import { oneLine } from '../lib/text';
import { Options } from '../ui/Field';

/** Changes to another cluster. It loads the page anew, so that nothing of one is shown under another. */
export function Clusters(): ReactNode {
  const { clusters } = useSession();
  if (!clusters) return null;

  return (
    <select className="cluster" aria-label="Cluster" value={base}
      onChange={(event) => location.assign(`${event.target.value}/`)}>
      <Options choices={clusters.map(({ name, path }): [string, string] => [path, oneLine(name)])} />
    </select>
  );
}
