import type { ComponentProps, ReactNode } from 'react';
import { oneLine } from '../lib/text';
import { readPosition } from '../lib/time';
import { Field } from './Field';

/**
 * A field for a time, a duration or an offset. Instead of its hint, it says how it has understood a time without an offset, or
 * why it has not. Requests and commands must use readPosition(value).text, which is '' while the input is of no use.
 */
export function TimeField({ hint, ...field }: ComponentProps<typeof Field>): ReactNode {
  const { text, isLocal, problem } = readPosition(field.value);
  const understood = isLocal ? `Read as ${text}, in this browser's time zone` : hint;

  return <Field {...field} hint={problem === undefined ? understood : oneLine(problem)} aria-invalid={problem !== undefined} />;
}
