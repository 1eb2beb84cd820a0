import { oneLine } from './text';

/** Quotes a word for a shell. A word with invisible characters gets the $'…' form of bash and zsh. */
export function quote(word: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word)) return word;
  if (oneLine(word) === word) return `'${word.replaceAll("'", "'\\''")}'`;
  return `$'${oneLine(word.replace(/['\\]/g, '\\$&'))}'`;
}

/** Flags by their names. False, '' and undefined leave a flag out, true gives it no value, and an array repeats it. */
export type Flags = Record<string, string | number | boolean | string[] | undefined>;

/** Returns a command line, such as klamm('topic create', ['orders'], { partitions: 6 }). The Command component adds the brokers. */
export function klamm(verbs: string, args: string[] = [], flags: Flags = {}): string {
  const options = Object.entries(flags).flatMap(([name, value]) => {
    const flag = name.length === 1 ? `-${name}` : `--${name}`;
    if (value === undefined || value === false || value === '') return [];
    if (value === true) return [flag];
    return (Array.isArray(value) ? value : [String(value)]).map((one) => `${flag} ${quote(one)}`);
  });
  const words = args.map(quote);
  const rest = args.some((arg) => arg.startsWith('-')) ? [...options, '--', ...words] : [...words, ...options];
  return ['klamm', verbs, ...rest].join(' ');
}

/** Makes a command line that has klamm in it go to some brokers. */
export function withBrokers(command: string, brokers: string): string {
  // Quoted words may have "| klamm " in them.
  return command.replace(/\$'(?:[^'\\]|\\.)*'|'[^']*'|\\.|(^|\| )klamm (?!console |dev|demo|kafka-)/g, (match, before?: string) =>
    before === undefined ? match : `${before}klamm -b ${quote(brokers)} `,
  );
}

/** Reports whether advice from the server is one command and nothing else, in which a shell expands nothing. Only that is offered for copying. */
export function isPlainCommand(text: string): boolean {
  const unquoted = text.replace(/'[^']*'|\\'/g, '').replace(/ # .*/, '');
  const isProse = /, | (shows|lists|says|and|or|if|the|with|without)( |$)/.test(unquoted);
  return text.startsWith('klamm ') && !isProse && !/[^\w@%+=:,./ -]/.test(unquoted) && oneLine(text) === text;
}
