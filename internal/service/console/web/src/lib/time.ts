import { time } from './format';

/** What the user has typed into a field for a time or an offset. */
export interface Position {
  /** The same for the server and the command line, whatever their zones are. It is '' if there is a problem. */
  text: string;
  /** Whether a time without an offset was read in the browser's zone. */
  isLocal?: boolean;
  /** Why the input cannot be used, as a sentence. */
  problem?: string;
}

const localTime = /^@?(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?:[T ]+(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?)?$/i;
const compactDate = /^@(\d{4})(\d\d)(\d\d)$/;
const zonedTime = /^[^:]*\d:\d\d(:\d\d([.,]\d+)?)?( [AP]M)? ?(Z|UTC|GMT|[+-]\d\d(:?\d\d)?)[^:]*$/i;

/** An offset, a duration or a word such as end. The page prints them with separators, and with a space before the unit. */
const timeless = /^(@?[+-]?(\d{1,3}(,\d{3})+|\d+)((\.\d+)? ?[a-z]{1,3}([\d.]+[a-z]{1,3})*)?|[a-z]+)$/;

/** The longest input that is worth matching. */
const maxLength = 100;

/** Returns the instant that the fields of a date and a time name in the browser's zone, or undefined if there is none. */
function localInstant(fields: (string | undefined)[]): number | undefined {
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = fields.map((field) => Number(field ?? 0));
  const ms = Number((fields[6] ?? '').padEnd(3, '0').slice(0, 3));

  // Date would turn February 30 into a day of March, and the year 26 into 1926.
  const date = new Date(year, month - 1, day, 12);
  const exists = date.getFullYear() === year && date.getMonth() === month - 1 && hour < 24 && minute < 60 && second < 60;

  return exists ? date.setHours(hour, minute, second, ms) : undefined;
}

function parse(typed: string): Position | undefined {
  const text = typed.trim();
  if (text === '') return { text };
  if (text.length > maxLength) return undefined;

  const local = localTime.exec(text) ?? compactDate.exec(text);
  if (local) {
    const instant = localInstant(local.slice(1));
    return instant === undefined ? undefined : { text: time(instant), isLocal: true };
  }

  if (zonedTime.test(text)) return { text };
  return timeless.test(text) ? { text: text.replace(/[, ]/g, '') } : undefined;
}

// The server knows more spellings of a time, but it would read them in its own zone.
function refuse(typed: string): Position {
  return { text: '', problem: `"${typed.trim()}" is not an offset, a duration such as -1h, or a time such as 2026-01-31 15:04.` };
}

/** Reads an offset, a duration or a time. A time without an offset gets the one that the browser's zone has at that time. */
export function readPosition(typed: string): Position {
  return parse(typed) ?? refuse(typed);
}

/** Like readPosition, for FROM or FROM:TO. */
export function readRange(typed: string): Position {
  const whole = parse(typed);
  if (whole) return whole;

  // A time has colons too, so try each from the left, as the server does.
  for (const { index } of typed.matchAll(/:/g)) {
    const from = parse(typed.slice(0, index));
    const to = parse(typed.slice(index + 1));
    if (from && to) return { text: `${from.text}:${to.text}`, isLocal: from.isLocal || to.isLocal };
  }

  return refuse(typed);
}
