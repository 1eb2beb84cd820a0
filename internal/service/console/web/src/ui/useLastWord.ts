import { useEffect, useRef } from 'react';
import { announceFailure } from './Toast';

/** Controls what is announced if a dialog disappears. */
export interface LastWord {
  /** Announces nothing, because the user has closed the dialog, or its action will report its own result. */
  silence: () => void;
  /** Announces a failure when the dialog disappears, or at once if it has. */
  report: (error: unknown) => void;
}

/**
 * A dialog belongs to a row or a page, and disappears with it when somebody else deletes or ends the thing. That looks just like
 * a success, so this announces that it was none.
 */
export function useLastWord(title: string): LastWord {
  const state = useRef<{ isOpen: boolean; error: unknown }>({
    isOpen: true,
    error: new Error(`${title}: nothing was done, because it has changed or gone in the meantime`),
  });

  useEffect(() => {
    const { current } = state;
    const page = location.href;
    current.isOpen = true;

    return () => {
      current.isOpen = false;

      // In development, React ends each effect once and starts it again at once.
      queueMicrotask(() => {
        if (!current.isOpen && current.error !== undefined && location.href === page) announceFailure(current.error);
      });
    };
  }, []);

  return {
    silence: () => {
      state.current.error = undefined;
    },
    report: (error) => {
      state.current.error = error;
      if (!state.current.isOpen) announceFailure(error);
    },
  };
}
