/** Returns the keys and values of lines such as "key=value". A line without an equals sign has the value null. */
export function pairsOf(text: string): [key: string, value: string | null][] {
  return text
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line) => {
      const equals = line.indexOf('=');
      return equals < 0 ? [line.trim(), null] : [line.slice(0, equals).trim(), line.slice(equals + 1).trim()];
    });
}
