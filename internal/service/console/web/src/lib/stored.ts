import { useMemo, useSyncExternalStore } from 'react';
import { base } from './base';
import { useSession } from './session';

function subscribe(listener: () => void): () => void {
  addEventListener('storage', listener);
  return () => removeEventListener('storage', listener);
}

/**
 * Like useState, but the value survives a reload and a visit to another page. It belongs to the cluster and the user.
 * sessionStorage keeps it until the tab closes; localStorage keeps it for all tabs, so it must get no records and no secrets.
 * Setting undefined removes the value.
 */
export function useStored<T>(name: string, storage: Storage): [T | undefined, (value: T | undefined) => void] {
  const { cluster, user } = useSession();
  const key = JSON.stringify(['klamm', base, cluster, user, name]);
  const text = useSyncExternalStore(subscribe, () => storage.getItem(key));
  const value = useMemo(() => (text === null ? undefined : (JSON.parse(text) as T)), [text]);

  const store = (next: T | undefined): void => {
    if (next === undefined) storage.removeItem(key);
    else storage.setItem(key, JSON.stringify(next));

    dispatchEvent(new Event('storage')); // the browser tells only the other tabs
  };
  return [value, store];
}
