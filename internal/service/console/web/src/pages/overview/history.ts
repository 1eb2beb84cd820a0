import type { Int64 } from '../../lib/api';
import type { GroupSummary } from '../groups/group';

/** The part of the cluster that the user may describe, at one moment. */
export interface Sample {
  time: number;
  nodes: number;
  topics: number;
  partitions: number;
  groups: number;
  written: Int64 | null;
  bytes: Int64 | null;
  lag: Int64 | null;
  behind: GroupSummary[];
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
const gapMs = 10 * sampleEveryMs;

/** Returns the samples of the last 15 minutes with another one. */
export function append(samples: Sample[], next: Sample): Sample[] {
  return [...samples.filter(({ time }) => time > next.time - keptMs && time < next.time), next];
}

/** Returns the lines for some samples. A pause between them is a gap, and so is a rate across a topic that has come or gone. */
export function seriesOf(samples: Sample[]): Series {
  const series: Series = { times: [], rate: [], lag: [], bytes: [] };
  const add = (ms: number, rate: number | null, lag: Int64 | null, bytes: Int64 | null): void => {
    series.times.push(ms / 1000);
    series.rate.push(rate);
    series.lag.push(lag === null ? null : Number(lag));
    series.bytes.push(bytes === null ? null : Number(bytes));
  };
  samples.forEach((sample, i) => {
    const last = samples[i - 1];
    const paused = last !== undefined && sample.time - last.time > gapMs;
    if (paused) add(last.time + sampleEveryMs, null, null, null);
    const comparable = last && !paused && last.partitions === sample.partitions && last.written !== null && sample.written !== null;
    const rate = comparable ? ((Number(sample.written) - Number(last.written)) * 1000) / (sample.time - last.time) : -1;
    add(sample.time, rate < 0 ? null : rate, sample.lag, sample.bytes);
  });
  return series;
}
