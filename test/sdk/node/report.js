'use strict';

const assert = require('assert');
const path = require('path');
const readline = require('readline');
const { PATIENCE } = require('./wait');

// Report prints one line per check.
class Report {
  constructor() {
    this.failed = false;
    this._lines = null;
  }

  // check runs work, which returns optional details for the report, and throws on failure.
  async check(name, work) {
    let result = 'ok';
    let detail = '';
    try {
      detail = await work();
    } catch (err) {
      this.failed = true;
      result = 'fail';
      detail = String(err && err.message || err);
      console.error(name, err);
    }
    console.log(`@check\t${name}\t${result}\t${String(detail || '').replace(/[\n\t]/g, ' ')}`);
    return result === 'ok';
  }

  // ask requests an action on the server from the test runner, and waits for it to complete.
  async ask(what) {
    if (!this._lines) {
      this._lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();
    }
    console.log(`@ask\t${what}`);
    const { value } = await this._lines.next();
    assert.strictEqual(value, 'done', `the runner answered ${value}`);
  }
}

const server = process.env.NACOS_SERVER;
const work = name => path.join(process.env.SDK_WORK, `${name}-${process.pid}`);

// request sends a plain HTTP request, for operations that the SDK does not support.
async function request(method, route, params = {}, headers = {}) {
  const form = new URLSearchParams(params);
  const body = method === 'POST' || method === 'PUT';
  const res = await fetch(`http://${server}/nacos${route}${body ? '' : '?' + form}`, {
    method,
    headers,
    body: body ? form : undefined,
    signal: AbortSignal.timeout(PATIENCE),
  });
  return { status: res.status, body: await res.text() };
}

// account reads "user:password" from the environment.
function account(name) {
  const [ username, password ] = process.env[name].split(':');
  return { username, password };
}

module.exports = { Report, request, account, server, work };
