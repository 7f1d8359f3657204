// Provides helpers that wait for a condition instead of a fixed duration. Only `make timed` enforces time limits.
import { setTimeout as pause } from 'node:timers/promises';

/** The timeout in milliseconds that ends a hung wait. It is not a performance limit. */
export const patience = 120_000;

/** Whether to enforce time and memory limits. `make timed` enables this, and requires an idle machine. */
export const timed = Boolean(process.env.TIMED);

/** Returns the median of the measurements. */
export const median = (all) => all.toSorted((a, b) => a - b)[Math.floor(all.length / 2)];

/**
 * Polls find until it returns a truthy value, and returns that value. what describes the condition for the timeout
 * error, and can be a string or a function.
 */
export async function eventually(what, find) {
  const end = performance.now() + patience;
  for (let next = 2; ; next = Math.min(2 * next, 100)) {
    const found = await find();
    if (found) return found;
    if (performance.now() > end) throw new Error(`waited in vain: ${typeof what === 'function' ? what() : what}`);
    await pause(next);
  }
}

/**
 * Polls find until it succeeds three times in a row. Behind the proxy, three consecutive requests reach all nodes,
 * provided that no other client sends requests meanwhile.
 */
export const onEveryNode = (what, find) => eventually(what, async () => (await find()) && (await find()) && find());
