/** Control characters except tab and line feed, and the characters that hide or reorder text. */
const invisible = /[^\P{Cc}\t\n]|[\u061c\u200b\u200e\u200f\u2028-\u202e\u2060\u2066-\u2069\ufeff]/gu;

function escape(character: string): string {
  const code = character.charCodeAt(0);
  return code < 0x80 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`;
}

/** Returns text with its control and direction characters as escapes. Line feeds and tabs stay. */
export function visible(text: string): string {
  return text.replace(invisible, escape);
}

/** Like visible, for a name or a cell, which must stay in one line. */
export function oneLine(text: string): string {
  return visible(text).replaceAll('\n', '\\n').replaceAll('\t', '\\t');
}

/** Returns a message of the server as a sentence. */
export function sentence(text: string): string {
  return visible(text.charAt(0).toUpperCase() + text.slice(1) + (/[.?!]$/.test(text) ? '' : '.'));
}

const maxIndentLevels = 32;

/** Indents JSON token by token, so that numbers, escapes and repeated keys stay as they are. Other text stays unchanged. */
export function indentJSON(text: string): string {
  if (!/^\s*[[{]/.test(text)) return text;
  try {
    JSON.parse(text); // only to validate it
  } catch {
    return text;
  }
  let depth = 0;
  const newLine = (): string => `\n${'  '.repeat(Math.min(depth, maxIndentLevels))}`;
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\[\s*\]|\{\s*\}|[[\]{},:]|\s+/g, (token) => {
    if (token.startsWith('"')) return token;
    if (token === '{' || token === '[') {
      depth++;
      return token + newLine();
    }
    if (token === '}' || token === ']') {
      depth--;
      return newLine() + token;
    }
    if (token === ',') return token + newLine();
    return token === ':' ? ': ' : token.replace(/\s/g, '');
  });
}
