import type { Int64 } from '../../lib/api';
import type { GroupSummary } from '../groups/group';

/** What the charts show of one moment. A negative number is unknown. */
export interface Point {
  time: number;
  /** The time between the points of the server's history, in ms. It is 0 for the page's own. */
  interval: number;
  /** The sum of the end offsets of as many partitions as counted says. */
  written: Int64;
  counted: number;
  bytes: Int64;
  lag: Int64;
}

/** The part of the cluster that the user may describe, at one moment. */
export interface Sample extends Point {
  nodes: number;
  down: number;
  topics: number;
  partitions: number;
  internal_partitions: number;
  groups: number;
  /** Groups or their lags are missing. */
  groups_unknown: boolean;
  behind: GroupSummary[];
  notes: string[];
}

/** The lines of the charts. */
export interface Series {
  times: number[];
  rate: (number | null)[];
  lag: (number | null)[];
  bytes: (number | null)[];
}

/** How often the page takes a sample. */
export const sampleEveryMs = 2000;

const keptMs = 15 * 60_000;
const minGapMs = 10 * sampleEveryMs;

/** Returns the page's own points of the last 15 minutes with another one. */
export function append(points: Point[], next: Point): Point[] {
  return [...points.filter(({ time }) => time > next.time - keptMs && time < next.time), next];
}

/** Returns the page's own points and, where it has none, the server's. Points that are very close give a noisy rate. */
export function merge(own: Point[], kept: Point[], since: number): Point[] {
  const apart = kept.filter(({ time }) => own.every((near) => Math.abs(near.time - time) > sampleEveryMs));
  return [...apart, ...own].filter(({ time }) => time >= since).toSorted((x, y) => x.time - y.time);
}

function known(n: Int64): number | null {
  return Number(n) < 0 ? null : Number(n);
}

/** Returns the lines for some points. A pause is a gap, and so is a rate across a partition that has come or gone. */
export function seriesOf(points: Point[]): Series {
  const series: Series = { times: [], rate: [], lag: [], bytes: [] };
  const add = (ms: number, rate: number, lag: Int64, bytes: Int64): void => {
    series.times.push(ms / 1000);
    series.rate.push(known(rate));
    series.lag.push(known(lag));
    series.bytes.push(known(bytes));
  };

  points.forEach((point, i) => {
    const last = points[i - 1];
    if (!last) return add(point.time, -1, point.lag, point.bytes);

    const elapsed = point.time - last.time;
    const paused = elapsed > Math.max(minGapMs, 2.5 * last.interval, 2.5 * point.interval);
    if (paused) add(last.time + sampleEveryMs, -1, -1, -1);

    const comparable = !paused && last.counted === point.counted;
    const written = Number(point.written) - Number(last.written);
    add(point.time, comparable ? (written * 1000) / elapsed : -1, point.lag, point.bytes);
  });
  return series;
}
