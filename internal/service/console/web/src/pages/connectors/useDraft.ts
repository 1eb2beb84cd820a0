import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { post } from '../../lib/api';
import { useSettled } from '../../lib/debounce';
import type { Config } from './api';

/** A configuration that is being edited. */
export interface Draft {
  config: Config;
  /** Gives a key a value, or removes it with undefined. */
  set: (key: string, value: string | undefined) => void;
  /** Discards all edits for those of a file. */
  load: (config: Config) => void;
}

/** Keeps the user's edits apart from the stored configuration, so that they also apply to one that a colleague has saved since. */
export function useDraft(stored: Config): Draft {
  const [edits, setEdits] = useState(new Map<string, string | undefined>());
  const merged = [...new Map([...Object.entries(stored), ...edits])];

  return {
    config: Object.fromEntries(merged.filter((entry): entry is [string, string] => entry[1] !== undefined)),
    set: (key, value) => setEdits(new Map(edits).set(key, value)),
    load: (config) => setEdits(new Map(Object.entries(config))),
  };
}

/** Returns a function that reports whether the server would hide a key's value. Until it has answered for a key, that is so. */
export function useSecrets(config: Config): (key: string) => boolean {
  const text = useSettled(JSON.stringify(config));
  const { data } = useQuery({
    queryKey: ['connector secrets', text],
    queryFn: ({ signal }) => post<Record<string, boolean>>('/connector/secrets', { config: JSON.parse(text) as Config }, signal),
    placeholderData: keepPreviousData,
    gcTime: 0,
  });

  return (key) => data?.[key] !== false;
}
