// Helpers that wait for a condition instead of a fixed duration. Only "make timed" enforces time limits.
'use strict';

const { setTimeout: pause } = require('timers/promises');

const PATIENCE = 120000; // ms; ends a hung wait, and is not a performance limit
const TIMED = Boolean(process.env.TIMED);

// within returns limit under "make timed", and PATIENCE otherwise.
const within = limit => (TIMED ? limit : PATIENCE);

// eventually retries a call until it succeeds. It rethrows the error after the limit, or if again returns false.
async function eventually(limit, call, again = () => true) {
  for (const end = performance.now() + limit; ; await pause(100)) {
    const began = performance.now();
    try {
      return await call();
    } catch (err) {
      if (performance.now() > end || !again(err, performance.now() - began)) throw err;
    }
  }
}

// Told collects a listener's notifications with their timestamps.
class Told {
  constructor() {
    this._events = [];
    this._wake = null;
    this.last = undefined;
  }

  add(value) {
    this._events.push({ at: performance.now(), value });
    if (this._wake) this._wake();
  }

  // await waits for the next matching notification, and returns its timestamp.
  async await(limitMs, fits) {
    const end = performance.now() + limitMs;
    for (;;) {
      while (this._events.length) {
        const e = this._events.shift();
        this.last = e.value;
        if (fits(e.value)) return e.at;
      }
      const left = end - performance.now();
      if (left <= 0) {
        const last = this.last === undefined ? 'nothing' : JSON.stringify(this.last);
        throw new Error(`not told within ${limitMs} ms; last told: ${last.slice(0, 300)}`);
      }
      const timer = new AbortController();
      await Promise.race([
        new Promise(resolve => { this._wake = resolve; }),
        pause(left, undefined, { signal: timer.signal }).catch(() => {}),
      ]);
      timer.abort();
    }
  }
}

module.exports = { PATIENCE, TIMED, Told, eventually, within };
