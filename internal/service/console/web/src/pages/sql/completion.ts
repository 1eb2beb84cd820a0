import type { Completion, CompletionContext, CompletionResult } from '@codemirror/autocomplete';
import { get, queries, queryString, type List, type Params } from '../../lib/api';
import { oneLine } from '../../lib/text';
import type { Source, SourceColumn } from './api';

interface Words {
  keywords: string[];
  functions: { name: string; description: string }[];
}

const lastWord = /`[^`]*$|[\p{L}\d_]*$/u;
const beforeSource = /\b(FROM|JOIN|INTO|DESCRIBE|PRINT|STREAM|TABLE)\s+$/i;
const namedSource = /\b(?:FROM|JOIN|INTO)\s+(`(?:[^`]|``)+`|[\p{L}\d_]+)/giu;
/** Comments and strings, which have no names in them. The last may be open. */
const prose = /`[^`]*`|(--.*|\/\*[^]*?(?:\*\/|$)|'[^']*'?)/g;
const maxSources = 8;

/** Asks at most once a minute, or again after a change. A failure only means that there is nothing to offer. */
function cached<T>(path: string, params?: Params): Promise<T | undefined> {
  return queries.fetchQuery({ queryKey: [path, queryString(params)], queryFn: () => get<T>(path, params), staleTime: 60_000 }).catch(() => undefined);
}

function named({ name, spelled }: Source | SourceColumn, detail: string, boost = 0): Completion {
  return { label: name, displayLabel: name === oneLine(name) ? undefined : oneLine(name), apply: spelled, detail: oneLine(detail), boost };
}

async function optionsFor(before: string, word: string, after: string): Promise<Completion[]> {
  if (beforeSource.test(before)) {
    const sources = await cached<List<Source>>('/sql/sources', { filter: word });
    return sources?.items.map((source) => named(source, source.kind)) ?? [];
  }
  const names = [...`${before} ${after}`.matchAll(namedSource)].slice(0, maxSources).map((match) => match[1]);
  const found = await Promise.all(names.map((source) => cached<SourceColumn[]>('/sql/columns', { source })));
  const columns = found.flatMap((some) => some ?? []).map((column) => named(column, column.type, 50));
  const words = before.endsWith('.') ? undefined : await cached<Words>('/sql/words');
  return [
    ...columns,
    ...(words?.keywords.map((label) => ({ label })) ?? []),
    ...(words?.functions.map(({ name, description }) => ({ label: name, detail: 'function', info: description, boost: -10 })) ?? []),
  ];
}

/** Completes keywords, functions, sources, and the columns of the sources that the statement names. */
export async function complete(context: CompletionContext): Promise<CompletionResult | null> {
  const blank = (text: string): string => text.replace(prose, (match, hidden?: string) => (hidden === undefined ? match : ' '.repeat(match.length)));
  // A letter at the cursor is blanked too if the cursor is in a string or a comment.
  const marked = blank(`${context.state.sliceDoc(0, context.pos)}x`);
  if (!marked.endsWith('x')) return null;
  const head = marked.slice(marked.lastIndexOf(';') + 1, -1);
  const closed = head.split('`').length % 2 === 1;
  const written = lastWord.exec(closed ? head.slice(head.lastIndexOf('`') + 1) : head)?.[0] ?? '';
  const before = head.slice(0, head.length - written.length);
  if (written === '' && !context.explicit && !before.endsWith('.') && !beforeSource.test(before)) return null;
  const options = await optionsFor(before, written.replace('`', ''), blank(context.state.sliceDoc(context.pos)).split(';')[0] ?? '');
  // The matcher must see the backtick that the user has typed.
  return { from: context.pos - written.length, options: closed ? options : options.map((option) => ({ ...option, label: `\`${option.label}` })) };
}
