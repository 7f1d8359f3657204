// Tests the page that creates the first administrator, on servers that serve or manage only their own machine until then.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { accessibility, launch, missing, openPage } from './browser.mjs';
import { api } from './seed.mjs';
import { startNode } from './server.mjs';
import './watch.mjs';

const skip = missing();
const password = 'A-long-pass-42';
const allow = [/^401 GET .*ext\/me$/];
let browser;

before(async () => {
  if (!skip) browser = await launch();
});
after(() => browser?.close());

async function start(t, mode) {
  const server = await startNode({ 'pharos.auth.mode': mode }, { optOut: 'tells local callers from remote ones' });
  t.after(() => server.stop());
  return server;
}

async function submit(page) {
  await page.getByLabel('New password').fill(password);
  await page.getByLabel('Confirm password').fill(password);
  await page.getByRole('button', { name: 'Create administrator' }).click();
}

/** Opens the console as a proxy would forward it, so that the caller is not local. */
async function openRemotely(server) {
  const page = await openPage(browser, { allow, extraHTTPHeaders: { 'X-Forwarded-For': '192.0.2.1' } });
  await page.goto(server.local);
  return page;
}

test('the setup form says that applications will need credentials, and names the connected ones', { skip }, async (t) => {
  const server = await start(t, '');
  await api(server.local).register('orders', '127.0.0.1', 8080);
  const page = await openPage(browser);
  await page.goto(`${server.local}#/settings?setup=1`);
  await page.getByRole('note').getByText('Applications will need credentials').waitFor();
  await page.getByRole('list', { name: 'Connected applications' }).getByText('orders (127.0.0.1)').waitFor();
  assert.deepEqual(await accessibility(page), []);
  await page.getByLabel('Username').fill('root');
  await submit(page);
  await page.getByRole('button', { name: 'Account root' }).waitFor();
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});

for (const [mode, closes] of [['', true], ['observe', false]]) {
  test(`another machine gets the setup form with the code field in ${mode || 'the default'} mode`, { skip }, async (t) => {
    const server = await start(t, mode);
    const page = await openRemotely(server);
    await page.getByLabel('Setup code').fill(server.code());
    assert.equal(await page.getByText('Applications will need credentials').count(), closes ? 1 : 0);
    await submit(page);
    await page.getByRole('button', { name: 'Account nacos' }).waitFor();
    assert.deepEqual(page.wrong, []);
    await page.context().close();
  });
}
