import { useState } from 'react';
import { useStored } from './stored';

/**
 * Keeps the input of a dialog until the tab closes, so that a reload or the Back button does not lose it. It returns the input, a
 * function that changes some of its fields, and one that discards it, which the dialog calls when it is done or cancelled.
 */
export function useDraft<T extends object>(name: string, initial: T): [T, (changed: Partial<T>) => void, () => void] {
  const [stored, store] = useStored<T>(`draft ${name}`, sessionStorage);
  const [draft, setDraft] = useState({ ...initial, ...stored });

  const change = (changed: Partial<T>): void => {
    const next = { ...draft, ...changed };
    setDraft(next);

    try {
      store(next);
    } catch {
      store(undefined); // it exceeds the browser's quota, and an older draft would mislead
    }
  };
  return [draft, change, () => store(undefined)];
}
