// Tests intentions and rollout plans.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibilityInThemes, settled, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { done, stage } from './stage.mjs';

const orders = { namespaceId: 'live', serviceName: 'orders' };
const on = stage({
  local: true,
  fill: async (server) => {
    const to = api(server.local);
    await to.post('v1/console/namespaces', { customNamespaceId: 'live', namespaceName: 'live' });
    await fetch(`${server.local}v3/console/ext/namespace/policy?namespaceId=live&protected=true`, { method: 'PUT', headers: { 'X-Console': '1' } });
    for (const [ip, color] of [['10.0.0.7', 'blue'], ['10.0.0.8', 'green']]) {
      await to.post('v1/ns/instance', { ...orders, ip, port: 80, enabled: color === 'blue', metadata: `color=${color},preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000` });
    }
    return to;
  },
});
const { skip, at } = on;

const press = (within, name) => within.getByRole('button', { name, exact: true }).click();
const discover = async (app) => JSON.parse(await on.to.get('v1/ns/instance/list', { ...orders, app })).hosts.map((host) => host.ip);

async function confirm(dialog, name) {
  await dialog.locator('input[required]').fill('live');
  await press(dialog, name);
  await dialog.waitFor({ state: 'detached' });
}

async function inspect(page) {
  await page.getByRole('heading', { level: 1 }).hover();
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  assert.ok(await page.evaluate(() => [document.documentElement, document.querySelector('main')].every((one) => one.scrollWidth <= one.clientWidth)));
}

test('a new user searches for "limit who calls orders", sees who would be denied, and enforces', { skip }, async () => {
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await visit(page, at('/ns/public/services'));
  await page.keyboard.press('Control+k');
  await dialog.getByRole('combobox').fill('limit who calls orders');
  await dialog.getByRole('option', { name: 'Restrict callers of orders' }).click();
  await press(page, 'Restrict callers of orders');
  await dialog.getByRole('combobox', { name: 'Application', exact: true }).fill('web');
  await dialog.getByText('Also reject calls').click();
  await dialog.getByLabel('Dubbo providers').fill('orders');
  await confirm(dialog, 'Save');
  assert.deepEqual(await discover('<b>batch'), ['10.0.0.7']);
  await press(page, 'Enforce');
  await dialog.getByText('This will block 1 known caller.').waitFor();
  await confirm(dialog, 'Enforce');
  await page.getByRole('link', { name: 'orders.condition-router' }).waitFor();
  await page.getByRole('row', { name: /<b>batch.*Denied/ }).waitFor();
  await assert.rejects(discover('batch'), /403/);
  assert.deepEqual(await discover('web'), ['10.0.0.7']);
  await inspect(page);
  await assert.rejects(on.to.put('v3/admin/governance/intention', { ...orders, mode: 'observe' }), /protected/);
  await press(page, 'Delete intention');
  await confirm(dialog, 'Delete intention');
  assert.deepEqual(await discover('batch'), ['10.0.0.7']);
  await done(page);
});

test('a blue-green swap is applied and reverted, in Chinese on a phone', { skip }, async () => {
  const page = await on.open({ settings: { language: 'zh', theme: 'dark' }, viewport: { width: 360, height: 740 }, allow: [/^400 /] });
  const dialog = page.getByRole('dialog');
  await visit(page, at('/ns/live/services/DEFAULT_GROUP/orders?tab=traffic'));
  await press(page, '摘流下线');
  await dialog.getByRole('combobox').selectOption('10.0.0.7:80');
  await dialog.getByText('没有剩余实例').waitFor();
  await press(dialog, '取消');
  await press(page, '开始灰度');
  await dialog.getByLabel('发布策略').selectOption('swap');
  await dialog.getByLabel('接管流量的实例').selectOption('color=green');
  await dialog.getByText('权重 1 → 0，然后下线').waitFor();
  await dialog.getByLabel('宽限期').fill('0');
  await confirm(dialog, '开始');
  await page.getByText('已完成', { exact: true }).waitFor();
  assert.deepEqual(await discover('web'), ['10.0.0.8']);
  await inspect(page);
  await press(page, '撤销');
  await confirm(dialog, '撤销');
  await page.getByText('已撤销', { exact: true }).waitFor();
  assert.deepEqual(await discover('web'), ['10.0.0.7']);
  await done(page);
});

test('Enforce also counts the callers that have made no lookup since the intention was saved', { skip }, async () => {
  const stock = { serviceName: 'stock' };
  await on.to.register('stock', '10.0.5.1', 80, { metadata: 'preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000' });
  for (const app of ['web', 'batch', 'report', 'cron']) await on.to.get('v1/ns/instance/list', { ...stock, app });
  await on.to.put('v3/admin/governance/intention', { ...stock, allow: 'app:web' });
  await on.to.get('v1/ns/instance/list', { ...stock, app: 'cron' });
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await visit(page, at('/ns/public/services/DEFAULT_GROUP/stock?tab=callers'));
  await page.getByRole('row', { name: /report.*Would be denied/ }).waitFor();
  await press(page, 'Enforce');
  await dialog.getByText('This will block 3 known callers.').waitFor();
  assert.equal(await dialog.getByText('may block').count(), 0);
  await press(dialog, 'Cancel');

  await on.to.put('v3/admin/governance/intention', { ...stock, allow: 'app:web,user:ann' }); // earlier lookups do not record their user
  await page.reload();
  await press(page, 'Enforce');
  await dialog.getByText('This will block 1 known caller.').waitFor();
  await dialog.getByText('This may block 2 callers').waitFor();
  await done(page);
});
