import { CircleAlert, CircleCheck, CircleDashed, TriangleAlert } from 'lucide-react';
import type { ReactNode } from 'react';
import { oneLine, visible } from '../lib/text';

/** A name or a value in one line. Null and empty look different from any text. */
export function Text({ value }: { value: string | null | undefined }): ReactNode {
  if (value === null || value === undefined) return <span className="tag">null</span>;
  return value === '' ? <span className="tag">empty</span> : <bdi>{oneLine(value)}</bdi>;
}

/** Text of several lines, such as a record, a schema or a stack trace. */
export function Code({ text }: { text: string }): ReactNode {
  return <pre className="code">{visible(text)}</pre>;
}

/** A formatted number from lib/format, with its unit muted. */
export function Amount({ text }: { text: string }): ReactNode {
  const [number, ...unit] = text.split(' ');
  return (
    <>
      {number}
      {unit.length > 0 && <span className="muted"> {unit.join(' ')}</span>}
    </>
  );
}

/** How good a state is. */
export type Tone = 'good' | 'warning' | 'error' | 'muted';

const shapes = { good: CircleCheck, warning: TriangleAlert, error: CircleAlert, muted: CircleDashed };

/** A state as a colour, a shape and a word. */
export function Status({ tone, children }: { tone: Tone; children: ReactNode }): ReactNode {
  const Shape = shapes[tone];
  return (
    <span className={`status ${tone}`}>
      <Shape />
      <span>{children}</span>
    </span>
  );
}

/** Labels with their values. */
export function Facts({ items }: { items: [string, ReactNode][] }): ReactNode {
  return (
    <dl className="facts">
      {items.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
