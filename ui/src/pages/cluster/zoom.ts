/** A time window of the charts, in Unix milliseconds. */
export interface Window {
  from: number;
  to: number;
}

const least = 20_000; // minimum window in milliseconds: four samples at the finest resolution
const reach = 86_400_000; // the server's retention period in milliseconds

/** Returns the time window in the URL, if there is a valid one. */
export function windowOf({ from, to }: Record<string, string | undefined>): Window | undefined {
  const [a, b] = [Number(from), Number(to)];
  return Number.isSafeInteger(a) && Number.isSafeInteger(b) && a > 0 && b - a >= least ? { from: a, to: b } : undefined;
}

export const addressOf = (window: Window | undefined) => ({ from: window && String(Math.round(window.from)), to: window && String(Math.round(window.to)) });

// Returns a window of the requested length, clamped to the retention period and the present.
function fit(from: number, length: number, now: number): Window {
  const size = Math.min(Math.max(length, least), reach);
  const end = Math.min(Math.max(from + size, now - reach + size), now);
  return { from: Math.round(end - size), to: Math.round(end) };
}

/** Returns the window between two times, given in either order. */
export const between = (a: number, b: number, now: number) => fit(Math.min(a, b) - Math.max(0, least - Math.abs(a - b)) / 2, Math.abs(a - b), now);

/** Scales a window around its center. A factor of 0.5 halves its length. */
export const scaled = ({ from, to }: Window, factor: number, now: number) => fit((from + to) / 2 - ((to - from) * factor) / 2, (to - from) * factor, now);

/** Shifts a window by a fraction of its length. */
export const moved = ({ from, to }: Window, share: number, now: number) => fit(from + (to - from) * share, to - from, now);

/** Returns the shortest span, in seconds, that includes the start of the window, or the longest span if none does. */
export const covering = (window: Window, spans: readonly number[], now: number) => spans.find((span) => now - span * 1000 <= window.from) ?? Math.max(...spans);
