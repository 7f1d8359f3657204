// Tests the SLA pages, alarms, receivers and silences.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { test } from 'node:test';
import { accessibility, settled, visit } from './browser.mjs';
import { api, measured } from './seed.mjs';
import { done, stage } from './stage.mjs';
import { eventually } from './wait.mjs';

const markup = '<img src=x onerror=alert(1)>';

// billing is up; orders has lost its instance after its weight was lowered.
async function fill(server) {
  const to = api(server.local);
  const register = (name, more) => to.register(name, '127.0.0.11', 80, { metadata: 'owner=ann,preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000', ...more });
  for (const name of ['billing', 'orders']) await register(name);
  await measured(to, '"fine":2');
  await to.put('v1/ns/instance', { serviceName: 'orders', ip: '127.0.0.11', port: 80, weight: 0.5 });
  await register('orders', { healthy: false });
  await measured(to, '"down":1');
  return to;
}

const on = stage({ fill, local: true });
const { skip, at } = on;

test('a service that is down is listed first and is given an objective, in Chinese and the dark theme on a phone', { skip }, async () => {
  const page = await on.open({ settings: { language: 'zh', theme: 'dark' }, viewport: { width: 390, height: 800 } });
  await page.goto(at('/ns/public/services?view=sla'));
  await page.getByRole('row', { name: /orders.*不可用/ }).waitFor();
  assert.deepEqual(await page.getByRole('table').getByRole('link').allTextContents(), ['orders', 'billing']);
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  await page.getByRole('link', { name: 'orders' }).click();
  await page.getByRole('tab', { name: '概要' }).click();
  await page.getByRole('link', { name: '完整报告' }).click();
  await page.getByRole('img', { name: /90 天中有 [12] 天发生中断/ }).waitFor();
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390);
  await page.getByRole('button', { name: '设置目标' }).click();
  const dialog = page.getByRole('dialog');
  const target = dialog.getByLabel('可用性（%）');
  for (const invalid of ['', '100']) {
    await target.fill(invalid);
    await dialog.getByRole('alert').getByText('请输入 50 到 99.999 之间的数字。').waitFor();
    assert.doesNotMatch(await dialog.textContent(), /允许/);
    assert.ok(await dialog.getByRole('button', { name: '保存' }).isDisabled());
  }
  await target.fill('99.5%');
  await dialog.getByText(/允许/).waitFor();
  await dialog.getByRole('button', { name: '保存' }).click();
  await page.getByText('目标：30 天内 99.5%').first().waitFor();
  await done(page);
});

test('a receiver is added, edited and tested, an alarm is silenced, and the change history suggests its cause', { skip }, async (t) => {
  const paths = new Set();
  const bot = http.createServer((request, response) => {
    paths.add(request.url.replace(/(sign|timestamp)=[^&]+/g, '$1'));
    response.end('{"errcode":0}');
  });
  await once(bot.listen(0, '127.0.0.1'), 'listening');
  t.after(() => bot.close());
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  const click = (name) => page.getByRole('button', { name, exact: true }).click();
  await page.goto(`${on.server.local}#/alarms`); // until an administrator exists, receivers are accessible only over loopback
  await click('Add receiver');
  await dialog.getByLabel('Name', { exact: true }).fill('on-call');
  await dialog.getByLabel('Type').selectOption('DingTalk');
  await dialog.getByLabel('URL').fill(`http://127.0.0.1:${bot.address().port}/send?access_token=abc`);
  await dialog.getByLabel('Signing secret').fill('SEC1');
  const pick = async (field, text) => {
    await dialog.getByLabel(field, { exact: true }).click();
    await page.getByRole('dialog', { name: 'Options' }).locator('input').first().fill(text);
    await page.keyboard.press('Enter');
    await page.keyboard.press('Escape');
  };
  await dialog.getByLabel('Time zone').selectOption('Asia/Shanghai');
  await pick('Namespaces', 'public');
  await pick('Alarms', 'approval'); // so that only the test message is sent
  await click('Save');
  await click('Edit');
  await pick('Teams', 'Checkout');
  await pick('Change notifications', 'Traffic and intentions');
  await click('Save');
  for (const text of ['Checkout', 'Traffic and intentions', 'public', 'Asia/Shanghai']) await page.getByRole('definition').getByText(text).waitFor();
  await click('Send test');
  await page.getByText('Delivered').waitFor();
  assert.deepEqual([...paths], ['/send?access_token=abc&sign&timestamp']);

  await page.locator('nav:has(+ main)').getByRole('link', { name: /^Alarms/ }).click();
  const row = page.getByRole('list', { name: 'Alarms' }).getByRole('listitem').filter({ hasText: /^Error\s*orders\s*Service down.*Possible cause:.*ann/ });
  assert.doesNotMatch(await row.innerText(), /pharos |no serving instance/);
  await row.getByRole('button', { name: 'How to fix' }).click();
  await row.getByText('Start or enable').waitFor();
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  await click('Silence this alarm');
  await dialog.getByLabel('Reason').fill(markup);
  await click('Save');
  await row.getByText('Silenced').waitFor();
  await page.getByRole('link', { name: 'Silences' }).click();
  await page.getByText(markup).waitFor();
  await click('End now');
  await page.getByText('No active silences').waitFor();

  await page.goto(at('/changes'));
  const alarm = page.getByRole('listitem').filter({ hasText: 'orders has no serving instance' });
  await alarm.getByRole('button', { name: /^This service changed .* earlier: .*weight of 127\.0\.0\.11:80 in orders/ }).click();
  await page.getByRole('list', { name: 'Changes' }).locator(':focus').filter({ hasText: /weight of 127\.0\.0\.11:80 in orders/ }).waitFor();
  await done(page);
});

test('Enter in a new silence mutes all alarms only after an explicit choice', { skip }, async () => {
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  const everything = dialog.getByRole('checkbox', { name: 'Silence all alarms' });
  await visit(page, at('/alarms?tab=silences'));
  await page.getByRole('button', { name: 'Add silence' }).click();
  for (const name of ['', '*']) {
    await dialog.getByLabel('Name', { exact: true }).fill(name);
    await page.keyboard.press('Enter');
  }
  await dialog.getByLabel('Namespace').selectOption('public');
  await everything.click();
  await dialog.getByLabel('Namespace').selectOption('');
  assert.equal(await everything.isChecked(), false);
  await everything.click();
  await dialog.getByLabel('Reason').fill(' chosen ');
  await page.keyboard.press('Enter');
  await page.getByRole('row', { name: /\* \/ \* \/ \*/ }).waitFor();
  assert.deepEqual(JSON.parse(await on.to.get('v3/admin/governance/alarm/silence/list')).data.map((one) => one.comment), ['chosen']);
  await page.getByRole('button', { name: 'End now' }).click();
  await page.getByText('No active silences').waitFor();
  await done(page);
});

test('five alarms leave room for the changes on a laptop screen', { skip }, async () => {
  const page = await on.open({ viewport: { width: 1366, height: 768 } });
  await page.route(/alarm.*ended=false/, async (route) => {
    let json;
    const down = await eventually('the alarm', async () => {
      json = await (await route.fetch()).json();
      return json.data.pageItems.find((alarm) => alarm.subject.name === 'orders');
    });
    json.data.pageItems = [1, 2, 3, 4, 5].map((n) => ({ ...down, id: down.id + n }));
    await route.fulfill({ json });
  });
  await page.goto(at('/changes'));
  await page.getByRole('button', { name: /^Show more alarms/ }).waitFor();
  await settled(page);
  const { y } = await page.getByRole('list', { name: 'Changes' }).boundingBox();
  assert.ok(y < 768 - 180, `the changes start at ${y}`);
  await page.unrouteAll({ behavior: 'wait' });
  await done(page);
});

test('an alarm has the same row on Overview, Alarms, its service page and the doctor', { skip }, async () => {
  const page = await on.open();
  for (const path of ['/alarms', '/overview', '/ns/public/services/DEFAULT_GROUP/orders', '/cluster/doctor']) {
    await visit(page, at(path));
    const row = page.getByRole('list', { name: 'Alarms' }).getByRole('listitem').filter({ hasText: /^Error\s*orders\s*Service down.*Possible cause:/ });
    await row.getByRole('link', { name: 'Open orders' }).waitFor();
  }
  await done(page);
});
