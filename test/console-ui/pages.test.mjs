// Tests Overview, code samples and preferences, and the empty, loading and error states of pages.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { accessibility, accessibilityInThemes, settled } from './browser.mjs';
import { api } from './seed.mjs';
import { done, stage } from './stage.mjs';

const on = stage({ fill: async (server) => api(server.local) });
const { skip, at } = on;

test('an empty server shows how to connect an application, and confirms the first connection without a reload', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/overview'));
  await page.getByRole('status').filter({ hasText: 'Waiting for the first client' }).waitFor();
  await page.getByText(`server-addr: "${new URL(on.server.outside).host}"`).waitFor();
  await page.evaluate(() => { globalThis.stayed = true; });
  const command = await page.locator('pre', { hasText: 'curl' }).textContent();
  assert.deepEqual(JSON.parse(execFileSync('sh', ['-c', command], { encoding: 'utf8', stdio: 'pipe' })).hosts, []);
  await on.to.register('seen', '10.7.0.1', 80, { ephemeral: false });
  await page.getByRole('status').filter({ hasText: 'Your first client has connected' }).waitFor();
  await page.getByRole('button', { name: 'Close this guide' }).click();
  await on.to.publish('seen.yaml', 'a: 1', { type: 'yaml' });
  await page.getByRole('main').getByRole('link', { name: /^Configs 1/ }).waitFor();
  await page.getByRole('main').getByRole('link', { name: /^Services 1/ }).waitFor();
  await page.getByRole('main').getByText('seen.yaml').first().waitFor();
  assert.equal(await page.evaluate(() => globalThis.stayed), true);
  await page.getByRole('link', { name: /^Requests/ }).click();
  await page.getByRole('radio', { name: '1 h' }).click();
  await page.waitForURL(/range=1h/);
  await page.reload();
  await page.getByRole('radio', { name: '1 h', checked: true }).waitFor();
  await page.getByRole('button', { name: 'Show Requests as a table' }).click();
  await page.getByRole('button', { name: 'Show Requests as a chart' }).waitFor();
  await page.locator('main table th[scope=row]').nth(1).waitFor(); // the server takes a sample every five seconds
  await done(page);
});

test('the code samples begin with Spring, and remember the selected language', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/public/samples?name=billing.yaml'));
  await page.locator('.cm-content', { hasText: 'nacos:billing.yaml' }).waitFor();
  await page.getByRole('combobox', { name: 'Languages' }).selectOption('curl');
  await page.locator('.cm-content', { hasText: 'dataId=billing.yaml' }).waitFor();
  await page.goto(at('/ns/public/samples?kind=service&name=billing'));
  await page.locator('.cm-content', { hasText: 'serviceName=billing' }).waitFor();
  await done(page);
});

test('the language, theme, row and shortcut preferences apply immediately and survive a reload', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/settings'));
  await page.getByRole('main').getByLabel('Theme').selectOption('High contrast');
  assert.equal(await page.evaluate(() => document.documentElement.dataset.theme), 'contrast');
  await page.getByLabel('Table density').selectOption('Compact');
  assert.equal(await page.evaluate(() => document.documentElement.dataset.density), 'compact');
  await page.getByRole('switch', { name: 'Single-key shortcuts' }).click();
  await page.keyboard.press('g');
  await page.keyboard.press('c');
  await page.getByRole('main').getByLabel('Language').selectOption('中文');
  await page.getByRole('heading', { level: 1, name: '设置' }).waitFor();
  assert.equal(await page.evaluate(() => document.documentElement.lang), 'zh-CN');
  await page.reload();
  await page.getByRole('heading', { level: 1, name: '设置' }).waitFor();
  assert.deepEqual(await page.evaluate(() => ({ ...document.documentElement.dataset })), { theme: 'contrast', density: 'compact' });
  await done(page);
});

test('without a login, a saved config view is stored in the browser', { skip }, async () => {
  await on.to.publish('viewed.yaml', 'a: 1', { type: 'yaml' });
  const page = await on.open();
  await page.goto(at('/ns/public/configs'));
  await page.getByRole('link', { name: 'viewed.yaml' }).waitFor();
  await page.getByRole('button', { name: 'Views', exact: true }).click();
  await page.getByText('No saved views yet').waitFor();
  assert.equal(await page.getByRole('menuitem', { name: 'Save this filter' }).getAttribute('aria-disabled'), 'true'); // no filter is set
  await page.keyboard.press('Escape');
  await page.goto(at('/ns/public/configs?q=viewed'));
  await page.getByRole('link', { name: 'viewed.yaml' }).waitFor();
  await page.getByRole('button', { name: 'Views', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Save this filter' }).click();
  const dialog = page.getByRole('dialog', { name: 'Save this filter' });
  await dialog.getByText('saved only in this browser').waitFor();
  await dialog.getByLabel('View name').fill('Viewed');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText('View Viewed saved.').waitFor();
  await page.goto('about:blank');
  await page.goto(at('/ns/public/configs'));
  await page.getByRole('button', { name: 'Views', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Viewed', exact: true }).click();
  await page.waitForURL(/q=viewed/);
  await page.getByRole('button', { name: 'Viewed', exact: true }).waitFor();
  await done(page);
});

const asked = /v3\/admin\/dns\/|v3\/console\/(ext\/(configs|config|services|instances|fleet|topology|timeline|recycle|listeners|cluster|switches|audit|settings|overview|metrics|samples)|core\/namespace\/list)(\?|$)/;
const listed = ['/overview', '/ns/public/configs', '/ns/public/configs/DEFAULT_GROUP/seen.yaml', '/ns/public/clients?view=listeners', '/cluster/charts', '/changes?ns=public&show=deleted', '/ns/public/services', '/ns/public/instances', '/ns/public/clients', '/ns/public/topology', '/ns/public/samples', '/dns', '/cluster/nodes', '/cluster/switches', '/namespaces', '/changes?show=audit', '/server'];

test('a page shows a loading state, and a failed load shows the error and a retry button', { skip }, async () => {
  await on.to.publish('seen.yaml', 'a: 1', { type: 'yaml' });
  const page = await on.open({ allow: [/^503 /] });
  await page.goto(at('/settings'));
  await page.getByRole('heading', { level: 1 }).waitFor();
  const found = [];
  // Avoid page.route, which disables the cache, so that each load would fetch and compile the console again.
  const devtools = await page.context().newCDPSession(page);
  const refusal = { responseCode: 503, responseHeaders: [{ name: 'Content-Type', value: 'application/json' }], body: btoa('{"code":30000,"message":"server error","data":"away","error":{"key":"unavailable","params":{}}}') };
  let held;
  devtools.on('Fetch.requestPaused', ({ requestId, request }) => {
    const sent = held && asked.test(request.url) ? held.then(() => devtools.send('Fetch.fulfillRequest', { requestId, ...refusal })) : devtools.send('Fetch.continueRequest', { requestId });
    sent.catch(() => undefined); // the page has canceled the request
  });
  await devtools.send('Fetch.enable', { patterns: [{ urlPattern: '*/v3/*' }] });
  for (const path of listed) {
    await page.goto('about:blank');
    let fail;
    held = new Promise((go) => { fail = go; });
    await page.goto(at(path));
    await page.getByRole('status', { name: 'Loading' }).first().waitFor();
    fail();
    const retry = page.getByRole('button', { name: 'Try again' }).first();
    await retry.waitFor().catch(() => { throw new Error(`${path}: nothing says that it could not be loaded`); });
    await settled(page);
    if (path === '/overview' || path === '/ns/public/configs') found.push(...(await accessibilityInThemes(page)).map((one) => `${path}: ${one}`)); // all pages share this layout
    held = undefined;
    // An automatic retry may have just failed and displayed the error again. In that case, click the button again.
    await page.waitForFunction(() => {
      const again = [...document.querySelectorAll('main button')].find((one) => one.textContent === 'Try again');
      again?.click();
      return !again && !document.querySelector('main .skeleton');
    }, undefined, { polling: 250 });
  }
  assert.deepEqual(found, []);
  await done(page);
});

test('every empty list shows an empty state without errors', { skip }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'bare', namespaceName: 'Bare' });
  const page = await on.open();
  for (const [path, words] of [['configs', 'No configs in this namespace yet'], ['deleted', 'No deleted configs'], ['services', 'No services in this namespace yet'], ['instances', 'No instances'], ['clients', 'No clients'], ['topology', 'No services in this namespace yet']]) {
    await page.goto(at(path === 'deleted' ? '/changes?ns=bare&show=deleted' : `/ns/bare/${path}`));
    await page.getByText(words, { exact: true }).waitFor();
    await settled(page);
    assert.deepEqual(path === 'configs' ? await accessibilityInThemes(page) : await accessibility(page, ['wcag2a', 'wcag2aa', 'best-practice']), [], path);
  }
  await page.goto(at('/dns'));
  for (const words of ['No zones yet', 'pharos.dns.port=5353']) await page.getByText(words, { exact: true }).waitFor();
  await done(page);
});
