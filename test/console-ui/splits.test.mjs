// Tests the rollout of a new service version.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibilityInThemes, settled, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { done, stage } from './stage.mjs';

const orders = { serviceName: 'orders' };
const on = stage({
  local: true,
  fill: async (server) => {
    const to = api(server.local);
    for (const ip of ['10.0.1.1', '10.0.1.2', '10.0.2.1']) {
      await to.post('v1/ns/instance', { ...orders, ip, port: 80, metadata: `version=${ip[5]},preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000` });
    }
    return to;
  },
});
const { skip, at } = on;

const press = (within, name) => within.getByRole('button', { name, exact: true }).click();
const weights = async () => JSON.parse(await on.to.get('v1/ns/instance/list', orders)).hosts.map((host) => `${host.ip} ${host.weight}`).join(', ');

async function act(page, name, fill) {
  const dialog = page.getByRole('dialog');
  await press(page, name);
  await fill?.(dialog);
  await press(dialog, name);
  await dialog.waitFor({ state: 'detached' });
}

async function inspect(page) {
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  assert.ok(await page.evaluate(() => [document.documentElement, document.querySelector('main')].every((one) => one.scrollWidth <= one.clientWidth)));
}

test('a timed ramp is paused, increased and ended from the list, in Chinese on a phone', { skip }, async () => {
  const page = await on.open({ settings: { language: 'zh', theme: 'dark' }, viewport: { width: 390, height: 800 } });
  await on.to.put('v3/admin/governance/split', { ...orders, instances: 'version=2', share: 5 });
  await visit(page, at('/ns/public/traffic'));
  await on.to.put('v3/admin/governance/split', { ...orders, share: 50, seconds: 86400 });
  await act(page, '暂停');
  await page.getByText('已暂停在 5%').waitFor();
  await inspect(page);
  await act(page, '调整', async (form) => {
    assert.equal(await form.getByRole('spinbutton').inputValue(), '5'); // no default increases the percentage
    await press(form, '10%');
  });
  await page.getByRole('main').getByText('version=2: 10%').waitFor();
  await act(page, '回滚');
  const dialog = page.getByRole('dialog');
  await press(page, '结束');
  await dialog.getByText('已回滚版本的 1 个实例将收到 33.3').waitFor();
  await dialog.getByText('version=2: 0% → 33.3%').waitFor();
  assert.ok(await dialog.getByRole('button', { name: '结束', exact: true }).isDisabled());
  await inspect(page);
  await dialog.getByRole('checkbox', { name: '仍然向已回滚的版本发送流量' }).check();
  await press(dialog, '结束');
  await page.getByText('没有进行中的灰度发布').waitFor();
  await inspect(page);
  assert.equal(await weights(), '10.0.1.1 1, 10.0.1.2 1, 10.0.2.1 1');
  await done(page);
});

test('a double click starts one rollout, and an adjustment does not undo a rollback that came meanwhile', { skip }, async () => {
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  const enabled = (name) => dialog.getByRole('button', { name, exact: true, disabled: false });
  let writes = 0;
  page.on('request', (request) => (writes += Number(request.method() === 'PUT' && request.url().endsWith('/split'))));
  await visit(page, at('/ns/public/services/DEFAULT_GROUP/orders?tab=traffic'));
  await press(page, 'Start a rollout');
  await enabled('Start').evaluate((button) => [button.click(), button.click()]); // both clicks precede the next render
  await dialog.waitFor({ state: 'detached' });
  await page.getByText('At 10%', { exact: true }).waitFor();
  assert.equal(writes, 1);

  await press(page, 'Adjust');
  await press(dialog, '50%');
  await enabled('Adjust').waitFor();
  await on.to.post('v3/admin/governance/split/back', orders);
  await enabled('Adjust').click();
  await dialog.getByText('The state of this rollout has changed.').waitFor();
  assert.equal(writes, 1);
  await done(page);
});

test('an instance that a rollout excludes says so, and Promote warns about a version that cannot serve', { skip }, async () => {
  const cart = { serviceName: 'cart' };
  const register = (ip, more = {}) => on.to.post('v1/ns/instance', { ...cart, ip, port: 80, metadata: `version=${ip[5]},preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000`, ...more });
  for (const ip of ['10.1.1.1', '10.1.1.2', '10.1.2.1']) await register(ip);
  await on.to.put('v3/admin/governance/split', { ...cart, instances: 'version=2', share: 10 });
  await on.to.put('v1/ns/instance', { ...cart, ip: '10.1.2.1', port: 80, weight: 0 });
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await visit(page, at('/ns/public/services/DEFAULT_GROUP/cart?tab=traffic'));
  await press(page, 'Promote');
  await dialog.getByText('version=2 has no serving instances. The other instances keep all traffic for now').waitFor();
  await press(dialog, 'Cancel');

  await on.to.put('v1/ns/instance', { ...cart, ip: '10.1.2.1', port: 80, weight: 1 });
  await on.to.put('v3/admin/governance/split', { ...cart, share: 100 });
  await visit(page, at('/ns/public/services/DEFAULT_GROUP/cart?tab=instances'));
  await page.getByText('1 of 3 instances serving').waitFor();
  await page.getByText('2 excluded by the rollout').waitFor();
  await page.getByRole('row', { name: /10\.1\.2\.1:80.*Healthy/ }).waitFor();
  await page.getByRole('row', { name: /10\.1\.1\.1:80.*No traffic: excluded by the rollout/ }).getByRole('button', { name: /^Why/ }).click();
  await dialog.getByText('10.1.1.1:80 is not receiving traffic.').waitFor();
  await dialog.getByRole('link', { name: 'View rollout' }).waitFor();
  await visit(page, at('/ns/public/clients/10.1.1.1'));
  await page.getByRole('row', { name: /cart.*No traffic/ }).waitFor();
  await done(page);
});
