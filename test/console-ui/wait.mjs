// How the tests wait: for an event, never for a duration. Only `make timed` judges how soon it comes.
import { setTimeout as pause } from 'node:timers/promises';

/** Milliseconds after which the wait for what never comes ends. It judges no speed. */
export const patience = 120_000;

/** Whether durations and memory are judged: `make timed` asks for it, on an idle machine. */
export const timed = Boolean(process.env.TIMED);

/** The middle one of some measurements. */
export const median = (all) => all.toSorted((a, b) => a - b)[Math.floor(all.length / 2)];

/** Calls find until it gives something true, and gives that. what says what was missing; it may be a function. */
export async function eventually(what, find) {
  const end = performance.now() + patience;
  for (let next = 2; ; next = Math.min(2 * next, 100)) {
    const found = await find();
    if (found) return found;
    if (performance.now() > end) throw new Error(`waited in vain: ${typeof what === 'function' ? what() : what}`);
    await pause(next);
  }
}
