import { klamm, type Flags } from '../../lib/command';
import { useParam } from '../../lib/router';
import type { Session } from '../../lib/session';
import { readRange } from '../../lib/time';
import { patternOf, readKey } from './key';
import type { RecordPreview, Topic } from './topic';

/** What keys and values are decoded as. '' means by their schema id, if they have one. */
export type Formats = { key_format: string; value_format: string };

/** The parameters of the URL that select and decode records. The API has the same names. */
export type Search = Formats & {
  topic: string;
  text: string;
  /** '' for text in any case, regex, cel, or key for the last record of the key that text is. */
  mode: string;
  partition: string;
  range: string;
  /** Not empty to include the records of open and aborted transactions. */
  uncommitted: string;
  /** The paths of fields, with commas between them. */
  columns: string;
};

/** Returns the search in the URL. */
export function useSearch(topic: Topic): Search {
  const range = useParam('range');
  return {
    topic: topic.name,
    text: useParam('text'),
    mode: useParam('mode'),
    partition: useParam('partition'),
    range: readRange(range).text || range, // useRecords refuses what cannot be read
    uncommitted: useParam('uncommitted'),
    columns: useParam('columns'),
    key_format: useParam('key_format') || topic.format,
    value_format: useParam('value_format') || topic.format,
  };
}

/** Returns a search as the server takes it, without the forms in which the list shows keys and invisible characters. */
export function resolved(search: Search): Search & { key_as?: string } {
  if (search.mode === 'key') {
    const { text, hex } = readKey(search.text);
    return { ...search, text, key_as: hex ? 'hex' : undefined };
  }

  const pattern = search.mode === '' ? patternOf(search.text) : undefined;
  return pattern === undefined ? search : { ...search, mode: 'regex', text: `(?i)${pattern}` };
}

/** Returns the fields that a search shows as columns. */
export function columnsOf(search: Search): string[] {
  return search.columns.split(',').map((path) => path.trim()).filter(Boolean);
}

/** Reports whether a record was decoded by its schema id. */
export function hasSchema({ key, value }: RecordPreview, formats: Formats): boolean {
  return Boolean((key?.decoded && formats.key_format === '') || (value?.decoded && formats.value_format === ''));
}

/** Returns the flags that decode records as the page does. */
export function decodingFlags({ key_format: key, value_format: value }: Formats, bySchema: boolean, session: Session): Flags {
  const usesDescriptors = [key, value].some((format) => format.startsWith('protobuf:'));
  return {
    key,
    value,
    descriptor: usesDescriptors && session.descriptors,
    decode: bySchema,
    registry: bySchema && session.registry,
  };
}

/** Returns the command that prints the committed records of a search. flags say in which form. */
export function searchCommand(search: Search, flags: Flags): string {
  const { topic, text, mode, partition, range, key_as: keyAs } = resolved(search);
  const where: Flags = { p: partition, isolation: 'read_committed', ...flags };
  const span = range.trim();
  if (text === '') return klamm('consume', [topic], { o: span === '' ? 'start:end' : hasEnd(span) ? span : `${span}:end`, ...where });
  if (mode === 'key') return klamm('topic get', [topic, text], { p: partition, ...flags, key: keyAs ?? flags.key });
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
