import { klamm, type Flags } from '../../lib/command';
import { useParam } from '../../lib/router';

/** The parameters of the URL that select records. The API has the same names. */
export type Search = {
  topic: string;
  text: string;
  /** '' for text in any case, regex or cel. */
  mode: string;
  partition: string;
  range: string;
};

/** Returns the search in the URL. */
export function useSearch(topic: string): Search {
  return { topic, text: useParam('text'), mode: useParam('mode'), partition: useParam('partition'), range: useParam('range') };
}

/** Returns the command that prints the records of a search as JSON Lines. */
export function searchCommand({ topic, text, mode, partition, range }: Search, decode: boolean): string {
  const where: Flags = { p: partition, f: 'json', decode };
  const span = range.trim();
  if (text === '') return klamm('consume', [topic], { o: span === '' ? 'start:end' : hasEnd(span) ? span : `${span}:end`, ...where });
  if (mode === 'cel') return klamm('topic grep', [topic], { cel: text, o: span, ...where });
  return klamm('topic grep', [topic, text], { e: mode === 'regex', i: mode === '', o: span, ...where });
}

/** Reports whether a range has a colon besides those in a time of day. */
function hasEnd(range: string): boolean {
  return range.replace(/[T ]\d\d:\d\d(:\d\d(\.\d+)?)?([+-]\d\d:\d\d)?/g, '').includes(':');
}

/** The event that says that the page has written a record. */
export const written = 'written';

/** Makes the list of records search again. */
export function noteWritten(): void {
  dispatchEvent(new Event(written));
}
