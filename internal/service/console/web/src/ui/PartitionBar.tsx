import type { ReactNode } from 'react';
import type { Int64 } from '../lib/api';
import { oneLine } from '../lib/text';
import './partitionbar.css';

/** An offset on a PartitionBar. A faint one is shown, but does not count for the unread part. */
export interface Mark {
  label: string;
  offset: Int64;
  faint?: boolean;
}

/** A partition from its first to its last offset, with a mark for each group. What the slowest has not read is coloured. */
export function PartitionBar({ start, end, marks }: { start: Int64; end: Int64; marks: Mark[] }): ReactNode {
  const length = Number(end) - Number(start);
  const percent = (offset: Int64): number => (length > 0 ? Math.min(Math.max(((Number(offset) - Number(start)) / length) * 100, 0), 100) : 100);
  const known = marks.filter((mark) => Number(mark.offset) >= 0);
  const unreadFrom = Math.min(100, ...known.filter((mark) => !mark.faint).map((mark) => percent(mark.offset)));
  if (Number(start) < 0) return null;
  return (
    <span className="partition-bar" aria-hidden title={known.map((mark) => `${oneLine(mark.label)}: ${mark.offset}`).join('\n')}>
      <span className="unread" style={{ left: `${unreadFrom}%` }} />
      {known.map((mark) => <span key={mark.label} className={mark.faint ? 'mark faint' : 'mark'} style={{ left: `${percent(mark.offset)}%` }} />)}
    </span>
  );
}
