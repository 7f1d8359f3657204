// Tests the service catalog, its entries, and the dependency history.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { accessibility, accessibilityInThemes, settled } from './browser.mjs';
import { api } from './seed.mjs';
import { done, stage } from './stage.mjs';

const card = 'v3/admin/governance/card';
const markup = '<img src=x onerror=alert(1)>';

// web calls orders; orders and billing call each other.
async function fill(server) {
  const to = api(server.local);
  const ips = { web: '127.0.0.11', orders: '127.0.0.12', billing: '127.0.0.13' };
  for (const [name, ip] of Object.entries(ips)) await to.register(name, ip, 80, { metadata: `owner=${name}-owner,preserved.ip.delete.timeout=3600000` });
  for (const [from, serviceName] of [['web', 'orders'], ['orders', 'billing'], ['billing', 'orders']]) await to.get('v1/ns/instance/list', { serviceName, clientIP: ips[from] });
  await to.publish('forgotten.yaml', 'a: 1');
  await to.put(card, { serviceName: 'billing', lifecycle: 'retired', successor: 'invoices' });
  return to;
}

const on = stage({ fill, local: true });
const { skip, at } = on;

test('a catalog entry is edited concurrently with another user, and deprecating it flags the callers', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/orders?tab=card'));
  await page.getByText('orders-owner').waitFor();
  await page.getByRole('button', { name: 'Edit entry' }).click();
  const dialog = page.getByRole('dialog');
  const save = () => dialog.getByRole('button', { name: 'Save' }).click();
  await dialog.getByLabel('Description').fill(markup);
  await dialog.getByLabel('Lifecycle').selectOption('Deprecated');
  await dialog.getByLabel('Sunset date').fill('2030-06-30');
  await dialog.getByLabel('Links').fill('Runbook wiki');
  await dialog.getByText('Link 1 must end with a URL').waitFor();
  await dialog.getByLabel('Links').fill('Runbook https://wiki.example/orders');
  await on.to.put(card, { serviceName: 'orders', team: 'Checkout', description: 'Takes orders' });
  await save();
  await dialog.getByText('Another user changed this to “Takes orders”.').waitFor();
  assert.equal(await dialog.getByLabel('Team').inputValue(), 'Checkout');
  await save();
  await dialog.waitFor({ state: 'detached' });
  await page.getByText('orders is deprecated. Sunset date: 2030-06-30. Used in the last 7 days by billing, web.').waitFor();
  await page.getByText(markup, { exact: true }).waitFor(); // the change history may contain the same text
  assert.equal(await page.getByRole('link', { name: 'Runbook' }).getAttribute('href'), 'https://wiki.example/orders');
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  await page.getByRole('tab', { name: 'Callers' }).click();
  await page.getByRole('table', { name: 'Callers' }).getByRole('link', { name: 'web' }).click();
  await page.getByText('This service uses orders, which is deprecated.').waitFor();

  await page.goto(at('/ns/public/services?view=owners'));
  await page.getByRole('row', { name: /web.*Uses deprecated/ }).waitFor();
  await page.getByRole('button', { name: 'Add planned service' }).click();
  await dialog.getByRole('textbox').first().fill('invoices');
  await dialog.getByLabel('Team').fill('财务');
  await save();
  await page.getByRole('row', { name: /invoices.*Planned/ }).waitFor();
  await page.getByLabel('Name, owner, team, tag').fill('财务');
  await page.getByRole('row', { name: /web/ }).waitFor({ state: 'detached' });
  const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Export CSV' }).click()]);
  assert.match(await readFile(await file.path(), 'utf8'), /^\ufeffnamespaceId,.*\npublic,DEFAULT_GROUP,invoices,0,,,财务,,,,,planned,,\n$/);
  await page.getByRole('link', { name: 'invoices' }).click();
  await page.getByRole('button', { name: 'Delete entry' }).click();
  await dialog.getByRole('button', { name: 'Delete', exact: true }).click();
  await page.getByRole('tab', { name: 'Changes' }).click();
  await page.getByRole('button', { name: 'Catalog entry history' }).click();
  await page.getByRole('list', { name: 'History' }).getByText('Catalog entry deleted.').waitFor();
  await done(page);
});

test('past lookups are graphed and findings are listed, in Chinese and the dark theme on a phone', { skip }, async () => {
  const page = await on.open({ settings: { language: 'zh', theme: 'dark' }, viewport: { width: 390, height: 800 } });
  await page.goto(at('/ns/public/topology?q=bill'));
  await page.locator('[data-edge]').nth(2).waitFor({ state: 'attached' });
  await page.getByRole('button', { name: 'billing' }).click();
  await page.locator('[data-node$="@@web"]').waitFor({ state: 'detached' });
  await page.getByLabel('时间范围').selectOption('now');
  await page.locator('[data-edge]').first().waitFor({ state: 'detached' });
  await page.getByRole('combobox', { name: '视图' }).selectOption('findings');
  await page.getByRole('row', { name: /orders.*billing.*已退役/ }).waitFor();
  const links = (name) => page.getByRole('list', { name }).getByRole('link').allTextContents();
  assert.deepEqual(await links('循环依赖'), ['billing', 'orders']);
  assert.deepEqual(await links('未被使用'), ['web', 'forgotten.yaml']);
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  await page.getByRole('link', { name: 'billing' }).first().click();
  await page.getByText('仍有 1 个实例注册。').waitFor();
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390);
  await done(page);
});
