// Tests that the doctor shows a finding and its fix until the problem is resolved, in both languages.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { accessibility, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { done, password, stage } from './stage.mjs';

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true', 'pharos.auth.admin.password': password, 'pharos.doctor.skip': 'disk_low,network_disk,open_files,settings_ignored,admin_password_held' },
  fill: async (server) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken),
});
const { skip, at } = on;
const push = (value) => on.to.put('v1/ns/operator/switches', { entry: 'pushEnabled', value });

async function enter(options) {
  await push('false');
  const page = await on.open(options);
  await page.request.post(`${on.server.outside}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username: 'nacos', password }, failOnStatusCode: true });
  await visit(page, at('/cluster/doctor'));
  return page;
}

test('a finding disappears after the fix, and the support bundle can be downloaded', { skip }, async (t) => {
  await on.useOneNode(t, 'counts the notes of a standalone server');
  const page = await enter();
  await page.getByText('The switch pushEnabled is turned off.').waitFor();
  await page.getByText('Turn it on under Cluster').waitFor();
  assert.deepEqual(await accessibility(page), []);
  await push('true');
  await page.getByRole('button', { name: 'Run again' }).click();
  await page.getByText('Nothing needs action').waitFor();
  assert.equal(await page.getByText('No backups are scheduled').count(), 0);
  await page.getByRole('button', { name: '3 optional notes' }).click();
  await page.getByText('No backups are scheduled').waitFor();
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Support bundle' }).click()]);
  assert.match(readFileSync(await download.path(), 'latin1'), /^PK.*doctor\.json/s);
  await done(page);
});

test('findings are translated into Chinese and fit a phone', { skip }, async () => {
  const page = await enter({ settings: { language: 'zh', theme: 'dark' }, viewport: { width: 390, height: 800 } });
  await page.getByText('开关 pushEnabled 已关闭。').waitFor();
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  await done(page);
});
