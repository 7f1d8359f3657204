import { expect, test } from 'vitest';
import { day, groupByTime, labelWidth, minute, ticksOf } from './axis';

const to = Date.UTC(2030, 0, 31, 14, 7, 23);

test.each([1000, 5 * minute, 77 * minute, day, 7 * day, 900 * day])('tick labels over %d ms stay apart and inside the axis', (span) => {
  for (const width of [300, 700, 1600]) {
    const places = ticksOf(to - span, to, width, 0).map(({ at }) => ((at - to + span) / span) * width);
    if (span > 1000) expect(places.length).toBeGreaterThan(0);
    for (const [i, x] of places.entries()) {
      expect(Math.round(x - (places[i - 1] ?? -labelWidth / 2))).toBeGreaterThanOrEqual(labelWidth);
      expect(Math.round(width - x)).toBeGreaterThanOrEqual(labelWidth / 2);
    }
  }
});

test('the tick at local midnight shows the date', () => {
  const dates = ticksOf(to - day, to, 700, 480 * minute).filter(({ unit }) => unit === 'day');
  expect(dates).toEqual([{ at: Date.UTC(2030, 0, 30, 16), unit: 'day' }]);
});

test('changes that are too close share a marker', () => {
  expect(groupByTime([30, 0, 9, 10, 19], (at) => at, 10)).toEqual([[0, 9], [10, 19], [30]]);
});
