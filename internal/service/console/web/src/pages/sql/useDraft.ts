import { useEffect, useEffectEvent, useState } from 'react';
import { setParams, useParam } from '../../lib/router';
import { useStored } from '../../lib/stored';
import type { Dialect } from './api';

/** Statements with their dialect. */
export interface Script {
  text: string;
  dialect: Dialect;
}

/** What the editor holds. It survives a visit to another page and a reload, until the tab closes. */
export interface Draft extends Script {
  /** What a link or a button has replaced, if anything. */
  replaced?: Script;
  /** Is another object whenever the editor has to replace its text. */
  loaded: { text: string };
  edit: (change: Partial<Script>) => void;
  load: (script: Script) => void;
}

type Kept = Script & { replaced?: Script; isTyped?: boolean };

/** A longer script stays out of the URL, which a server would refuse on a reload. */
const maxURLBytes = 6000;
/** Browsers limit how often a page may change its URL. */
const urlDelayMs = 300;

function forURL(text: string): string {
  const fits = new URLSearchParams({ q: text }).toString().length <= maxURLBytes;
  const mayHaveSecrets = /\b(SOURCE|SINK)\s+CONNECTOR\b/i.test(text); // they must not reach the browser's history
  return fits && !mayHaveSecrets ? text : '';
}

/** Only what the user has typed is worth keeping, so a second link does not push it out. */
function replace(old: Kept | undefined, next: Script): Kept {
  if (old?.text === next.text) return { ...old, ...next };

  const isWork = old?.isTyped && old.text.trim() !== '';
  return { ...next, replaced: isWork ? { text: old.text, dialect: old.dialect } : old?.replaced };
}

/** Returns the script of the URL, or else the one that this tab had last. It keeps both current. */
export function useDraft(): Draft {
  const inURL: Script = { text: useParam('q'), dialect: useParam('dialect') === 'ksql' ? 'ksql' : 'standard' };
  const [stored, store] = useStored<Kept>('sql draft', sessionStorage);
  const [kept, setKept] = useState(() => (inURL.text === '' && stored ? stored : replace(stored, inURL)));
  const [loaded, setLoaded] = useState({ text: kept.text });

  const save = useEffectEvent(store);
  useEffect(() => save(kept), [kept]);

  const q = forURL(kept.text);
  const isInURL = q === inURL.text && kept.dialect === inURL.dialect;
  useEffect(() => {
    const dialect = kept.dialect === 'ksql' && kept.dialect;
    const timer = isInURL ? undefined : setTimeout(() => setParams({ q, dialect }), urlDelayMs);
    return () => clearTimeout(timer);
  }, [q, kept.dialect, isInURL]);

  return {
    ...kept,
    loaded,
    edit: (change) => setKept((old) => {
      const next = { ...old, ...change };
      return { ...next, isTyped: old.isTyped || next.text !== old.text };
    }),
    load: (script) => {
      const isRestored = script === kept.replaced;
      setKept(isRestored ? { ...replace({ ...kept, replaced: undefined }, script), isTyped: true } : replace(kept, script));
      setLoaded({ text: script.text });
    },
  };
}
