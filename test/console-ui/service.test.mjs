// Tests the service page, the service list, and intentions.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibility, settled, visit } from './browser.mjs';
import { api, measured } from './seed.mjs';
import { done, logIn, password, stage } from './stage.mjs';

const governance = 'v3/admin/governance';
const metadata = 'owner=ann,version=1,preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000';

async function fill(server) {
  await api(server.local).post('v1/auth/users/admin', { password });
  const to = api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
  for (const [name, ip] of [['orders', '127.0.0.1'], ['fraud', '127.0.0.12'], ['web', '127.0.0.13'], ['batch', '127.0.0.14']]) await to.register(name, ip, 80, { metadata });
  await to.publish('orders.yaml', 'a: 1');
  await to.get('v1/cs/configs', { dataId: 'orders.yaml', group: 'DEFAULT_GROUP' });
  await to.put(`${governance}/card`, { serviceName: 'invoices', lifecycle: 'planned', team: 'Finance' });
  await to.put(`${governance}/intention`, { serviceName: 'orders', allow: 'app:web', dubbo: 'orders' });
  for (const [app, clientIP] of [['web', '127.0.0.13'], ['batch', '127.0.0.14']]) await to.get('v1/ns/instance/list', { serviceName: 'orders', app, clientIP });
  await to.get('v1/ns/instance/list', { serviceName: 'fraud' });
  await measured(to, '"fine":4');
  await to.delete('v1/ns/instance', { serviceName: 'fraud', ip: '127.0.0.12', port: 80 });
  return to;
}

const on = stage({ fill, local: true });
const { skip, at } = on;
const orders = '/ns/public/services/DEFAULT_GROUP/orders';

async function enter(path) {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/, /^400 PUT .*intention\/propose$/] });
  await page.goto(at(path));
  await logIn(page);
  await page.getByRole('button', { name: 'Log in' }).waitFor({ state: 'detached' });
  return page;
}

async function inspect(page) {
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
}

test('the summary shows the owner, the configs and denied callers, and old tab URLs redirect', { skip }, async () => {
  const page = await enter(orders);
  await page.getByRole('row', { name: /127\.0\.0\.1/ }).waitFor();
  await page.getByRole('tab', { name: 'Summary' }).click();
  await page.getByRole('list', { name: 'Callers' }).getByRole('listitem').filter({ hasText: 'batch' }).getByText('Would be denied').waitFor();
  await page.getByRole('link', { name: 'orders.yaml' }).waitFor();
  await page.getByText('ann', { exact: true }).waitFor();
  assert.deepEqual(await page.getByRole('tab').allTextContents(), ['Instances', 'Summary', 'Callers', 'Traffic', 'Changes']);
  await inspect(page);
  await page.getByRole('link', { name: 'Full report' }).click();
  await page.getByText('Time to detect').waitFor();
  for (const [section, name] of [['clusters', 'Instances'], ['history', 'Changes'], ['dns', 'Summary'], ['dependencies', 'Callers']]) {
    await page.goto(at(`${orders}?tab=${section}`));
    await page.getByRole('tab', { name, selected: true }).waitFor();
  }
  await page.getByRole('row', { name: /web.*Never denied/ }).waitFor();
  await inspect(page);
  await page.getByRole('link', { name: 'View in topology' }).click();
  await page.locator('[data-denied^="service:DEFAULT_GROUP@@batch "]').waitFor();
  assert.equal(await page.locator('[data-denied]').count(), 1);
  await done(page);
});

test('the list includes a service that is down and one with only a catalog entry, and both open the service page', { skip }, async () => {
  const page = await enter('/ns/public/services');
  await page.getByRole('row', { name: /fraud.*Down.*0\/1/ }).waitFor();
  await page.getByRole('row', { name: /orders.*Up.*ann.*100/ }).waitFor();
  await inspect(page);
  await page.getByRole('link', { name: 'invoices' }).click();
  await page.getByText('Finance').waitFor();
  await visit(page, at('/ns/public/services?state=down'));
  await page.getByRole('link', { name: 'fraud' }).click();
  await page.getByRole('list', { name: 'Alarms' }).getByText('Service down').waitFor();
  await inspect(page);
  await done(page);
});

test('intentions that change rules are submitted for approval, and other intentions are saved directly', { skip }, async () => {
  await on.to.put(`${governance}/intention`, { serviceName: 'orders', mode: 'enforce' });
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'public', approvers: '' });
  const page = await enter('/ns/public/callers');
  const dialog = page.getByRole('dialog');
  await page.getByRole('link', { name: 'orders.condition-router' }).waitFor();
  await page.getByRole('row', { name: /orders.*Enforced.*Only web 1/ }).waitFor();
  await inspect(page);
  await page.getByRole('link', { name: 'orders', exact: true }).click();
  await page.getByRole('button', { name: 'Edit intention' }).click();
  await dialog.getByRole('button', { name: 'Add a caller' }).click();
  await dialog.getByLabel('Match by').last().selectOption('address');
  await dialog.getByRole('textbox', { name: 'Address' }).fill('127.0.9.0/24');
  await dialog.getByRole('button', { name: /^Submit/ }).click();
  await dialog.getByText('needs no approval').waitFor();
  await dialog.getByRole('button', { name: 'Save' }).click();
  await dialog.waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Observe only' }).click();
  await dialog.getByRole('button', { name: /^Submit/ }).click();
  await page.waitForURL(/\/drafts\/./);
  assert.equal(JSON.parse(await on.to.get(`${governance}/intention`, { serviceName: 'orders' })).data.mode, 'enforce');
  await done(page);
});

test('an empty service does not claim to be persistent before its first instance decides', { skip }, async () => {
  await on.to.post('v2/ns/service', { serviceName: 'legacy', ephemeral: false });
  const page = await enter('/ns/public/services/DEFAULT_GROUP/legacy?tab=summary');
  await page.getByText('The first instance makes this service ephemeral or persistent.').waitFor();
  await on.to.register('legacy', '127.0.0.15', 80, { metadata });
  await page.getByRole('definition').filter({ hasText: /^ephemeral$/ }).waitFor();
  await done(page);
});
