'use strict';

const assert = require('assert');
const { setTimeout: pause } = require('timers/promises');
const urllib = require('urllib'); // the SDK's HTTP library
const config = require('./config');
const naming = require('./naming');
const { request, account } = require('./report');
const { PATIENCE } = require('./wait');

const LIFE = Number(process.env.AUTH_TOKEN_SECONDS);

async function run(report) {
  const writer = account('AUTH_WRITER');
  await report.check('right password', () => expect(writer, true, true));
  const longer = later(keepWriting(writer));
  const token = later(tokenEnds(writer));
  await report.check('wrong password', () => expect(account('AUTH_WRONG'), false, false));
  await report.check('no password', () => expect({}, false, false));
  await report.check('read permission only', () => expect(account('AUTH_READER'), true, false));
  await report.check('no permission', () => expect(account('AUTH_NOBODY'), false, false));
  await report.check('token expires', async () => (await token)());
  await report.check('login again while running', async () => (await longer)());
}

// later returns a promise of a function that returns the result or throws the error, which avoids an unhandled
// rejection.
const later = promise => promise.then(v => () => v, err => () => { throw err; });

const httpclient = { request: (url, options) => urllib.request(url, { ...options, timeout: PATIENCE }) };

// expect runs typical application calls with one account, and checks that reads and writes are allowed or denied as
// given. The SDK retries a denied config request until its timeout, which would trigger login throttling. It therefore
// gets a timeout that allows only one request, and an HTTP client that lets that request finish.
// The naming client reports the reason for a denial only to its logger.
async function expect(who, read, write) {
  const c = await config.client('', { requestTimeout: 1, httpclient, ...who });
  const warnings = [];
  const n = await naming.client('public', { httpclient, ...who }, err => warnings.push(err.status));
  const name = 'sdk-by-' + (who.username || '');
  await allowed('config read', read, () => config.reads(c, 'sdk-secret', 'open sesame'));
  await allowed('config publish', write, () => c.publishSingle(name, config.GROUP, 'x'));
  const why = call => call().catch(err => { throw new Error(`${err.message}: Status: ${warnings.pop()}`); });
  await allowed('service list', read, () => why(() => n._serverProxy.getServiceList(1, 10, 'DEFAULT_GROUP')));
  await allowed('instance register', write, () => why(() => n.registerInstance(name, naming.instance(9400))));
  c.close();
  await n.close();
}

async function allowed(what, want, action) {
  const failed = await action().then(() => null, err => err);
  assert.strictEqual(!failed, want, `${what}: allowed ${!failed}, want ${want} (${failed})`);
  if (failed) assert.match(failed.message, /Status: 403/, `${what} is refused otherwise than with 403`);
}

// tokenEnds uses one token until it expires and is rejected. The SDK itself does not use tokens, but sends the username
// and password with each request.
async function tokenEnds(who) {
  const asked = performance.now();
  const login = await request('POST', '/v1/auth/users/login', who);
  const answered = performance.now(); // the token was issued between these two times
  assert.strictEqual(login.status, 200, login.body);
  const { accessToken, tokenTtl } = JSON.parse(login.body);
  assert(tokenTtl === LIFE || tokenTtl === LIFE - 1, `tokenTtl is ${tokenTtl}, set are ${LIFE}`);
  for (;;) {
    const least = (performance.now() - answered) / 1000;
    const a = await request('GET', '/v1/cs/configs', { dataId: 'sdk-secret', group: config.GROUP, accessToken });
    const most = (performance.now() - asked) / 1000;
    if (a.status !== 200) {
      assert(a.status === 403 && most >= LIFE, `after ${most} s: ${a.status} ${a.body}`);
      return `refused with 403 after ${least.toFixed(1)} s of ${LIFE}`;
    }
    assert(least <= LIFE + 2, `still taken after ${least} s`);
    await pause(200);
  }
}

// keepWriting publishes for longer than the token lifetime.
async function keepWriting(who) {
  const c = await config.client('', who);
  const began = performance.now();
  let n = 0;
  for (let last = false; !last; n++) {
    last = performance.now() - began > LIFE * 2500;
    await config.publish(c, 'sdk-long', String(n));
    await pause(500);
  }
  return `${n} writes in ${LIFE * 2.5} s, name and password with each`;
}

module.exports = { run };
