import { expect, test } from 'vitest';
import { merge, seriesOf, type Point } from './history';

function point(seconds: number, written: number, rest: Partial<Point> = {}): Point {
  return { time: seconds * 1000, interval: 30_000, written, counted: 3, bytes: 1, lag: 0, ...rest };
}

test('the history fills the time before and between the visits of the page', () => {
  const own = [point(61, 610, { interval: 0 }), point(150, 1500, { interval: 0 })];
  const kept = [0, 30, 60, 90, 120].map((seconds) => point(seconds, 10 * seconds));
  const series = seriesOf(merge(own, kept, 30_000));
  expect(series).toMatchObject({ times: [30, 61, 90, 120, 150], rate: [null, 10, 10, 10, 10] });
});

test('an outage is a gap, and a partition that goes offline is no change of the rate', () => {
  const points = [
    point(0, 0), point(300, 900), point(330, 600, { counted: 2 }), point(360, 660, { counted: 2, lag: -1 }),
  ];
  expect(seriesOf(points)).toMatchObject({ rate: [null, null, null, null, 2], lag: [0, null, 0, 0, null] });
});
