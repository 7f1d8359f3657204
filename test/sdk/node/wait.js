// How the checks wait: for an event. Only make timed judges how soon it comes.
'use strict';

const { setTimeout: pause } = require('timers/promises');

const PATIENCE = 120000; // ms; it ends the wait for what never comes, and judges no speed
const TIMED = Boolean(process.env.TIMED);

// within is how long to wait for what an idle machine does within the limit.
const within = limit => (TIMED ? limit : PATIENCE);

// eventually calls until nothing is thrown. After the limit, or if the error is
// not worth another try, it throws on.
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

// Told collects what a listener is told, with the time.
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

  // await waits for a value that fits, told from now on, and gives when that was.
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
