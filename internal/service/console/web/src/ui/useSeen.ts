import { useState } from 'react';

/** The version on which a user decides. */
export interface Seen {
  /** The first version that was shown, or the last that the user has accepted. It is '' before there is one. */
  version: string;
  /** Whether another version has arrived since. */
  isOutdated: boolean;
  /** Makes the current version the one that the user has seen. */
  accept: () => void;
}

/**
 * Remembers the first version that is shown for an input. The page polls, so it may replace a preview a moment before the user
 * clicks. Sending the current version would then approve of something that nobody has read.
 */
export function useSeen(current: string | undefined, input: string | undefined): Seen {
  const [seen, setSeen] = useState({ version: current, input });
  const accept = (): void => setSeen({ version: current, input });

  const isFirst = seen.version === undefined && current !== undefined;
  if (isFirst || seen.input !== input) accept();

  return { version: seen.version ?? '', isOutdated: current !== undefined && current !== seen.version, accept };
}
