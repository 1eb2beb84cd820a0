import { oneLine } from '../../lib/text';
import type { Excerpt } from './topic';

// Every field for a key reads what showKey writes. Most keys are shown as they are. Bytes that are not UTF-8 are shown as in
// hex ff0001, and text that would not survive copying in a shell's quotes, as in $'a\nb'.

const hexForm = /^\s*hex\s+((?:[\da-f]{2}\s*)+)$/i;
const quotedForm = /^\s*\$'((?:[^'\\]|\\.)*)'\s*$/s;
const escapes = /\\(?:x[\da-f]{2}|u[\da-f]{4}|[nt'\\])/gi;

/** White space that a browser collapses, or copies as something else. */
const fragileSpace = /^ | $| (?= )|[^\S ]/g;

function unescape(escape: string): string {
  if (escape.length > 2) return String.fromCharCode(parseInt(escape.slice(2), 16));
  return { n: '\n', t: '\t' }[escape.slice(1)] ?? escape.slice(1);
}

function escapeSpace(space: string): string {
  return space === ' ' ? '\\x20' : `\\u${space.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/** Returns a key in one line, in the form that readKey reads. */
export function showKey({ text, hex }: Pick<Excerpt, 'text' | 'hex'>): string {
  if (hex) return `hex ${text}`;

  const isPlain = oneLine(text) === text && text.search(fragileSpace) < 0 && !hexForm.test(text) && !quotedForm.test(text);
  return isPlain ? text : `$'${oneLine(text.replace(/['\\]/g, '\\$&')).replace(fragileSpace, escapeSpace)}'`;
}

/** Returns the key that the user has typed or pasted. With hex, its text has the digits of its bytes. */
export function readKey(typed: string): { text: string; hex: boolean } {
  const digits = hexForm.exec(typed)?.[1];
  if (digits !== undefined) return { text: digits.replace(/\s/g, ''), hex: true };

  // No command line can have a NUL in an argument.
  const text = quotedForm.exec(typed)?.[1]?.replace(escapes, unescape) ?? typed;
  return text.includes('\0') ? { text: hexOf(new TextEncoder().encode(text)), hex: true } : { text, hex: false };
}

function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Returns the hex digits of a key that is shown in a format such as int32 or uuid, or undefined if it does not fit. */
export function encodeKey(text: string, format: string): string | undefined {
  if (format === 'uuid') return /^"?([\da-f]{32})"?$/i.exec(text.trim().replaceAll('-', ''))?.[1];

  const [, kind, width] = /^(int|uint|float)(\d+)$/.exec(format) ?? [];
  const bits = Number(width);
  if (kind === 'float' && text.trim() !== '' && Number.isFinite(Number(text))) {
    const view = new DataView(new ArrayBuffer(bits / 8));
    view[bits === 32 ? 'setFloat32' : 'setFloat64'](0, Number(text));
    return hexOf(new Uint8Array(view.buffer));
  }
  if (kind === undefined || !/^\s*-?\d+\s*$/.test(text)) return undefined;

  const n = BigInt(text);
  const fits = n === (kind === 'int' ? BigInt.asIntN(bits, n) : BigInt.asUintN(bits, n));
  return fits ? BigInt.asUintN(bits, n).toString(16).padStart(bits / 4, '0') : undefined;
}

/**
 * Returns a regular expression for a text that was copied from the list with escapes in it, or undefined if it has none. An
 * escape also matches itself, because a value may really have that backslash.
 */
export function patternOf(typed: string): string | undefined {
  const quoted = quotedForm.exec(typed)?.[1];
  if (quoted === undefined && !/\\([nt]|x[\da-f]{2}|u[\da-f]{4})/.test(typed)) return undefined;

  const literal = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  const character = (escape: string): string => `\\x{${unescape(escape).charCodeAt(0).toString(16)}}`;
  return (quoted ?? typed).replace(new RegExp(`(${escapes.source})|[^]`, 'g'), (text, escape?: string) =>
    (escape === undefined ? literal(text) : `(?:${literal(escape)}|${character(escape)})`));
}
