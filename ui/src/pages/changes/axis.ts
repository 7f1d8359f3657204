export const minute = 60_000;
export const day = 1440 * minute;

const steps = [1, 5, 15, 30].map((seconds) => seconds * 1000).concat([1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * minute));

/** The width in pixels that is reserved for a tick label. */
export const labelWidth = 72;

export interface Tick {
  at: number;
  unit: 'second' | 'minute' | 'day' | 'month';
}

/** Returns ticks at round times whose labels neither overlap nor leave an axis of `width` pixels. `offset` is the time zone's distance from UTC. */
export function ticksOf(from: number, to: number, width: number, offset: number): Tick[] {
  if (width < labelWidth || to <= from) return [];
  const least = ((to - from) * labelWidth) / width;
  const step = steps.find((one) => one >= least) ?? Math.ceil(least / day) * day;
  const unitOf = (at: number) => (step > 31 * day ? 'month' : (at + offset) % day === 0 ? 'day' : step < minute ? 'second' : 'minute');
  const ticks: Tick[] = [];
  for (let at = Math.ceil((from + least / 2 + offset) / step) * step - offset; at <= to - least / 2; at += step) ticks.push({ at, unit: unitOf(at) });
  return ticks;
}

/** Groups items, oldest first, so that the first items of any two groups are at least `gap` apart. */
export function groupByTime<T>(items: T[], timeOf: (item: T) => number, gap: number): [T, ...T[]][] {
  const groups: [T, ...T[]][] = [];
  for (const item of items.toSorted((a, b) => timeOf(a) - timeOf(b))) {
    const last = groups.at(-1);
    if (last && timeOf(item) - timeOf(last[0]) < gap) last.push(item);
    else groups.push([item]);
  }
  return groups;
}
