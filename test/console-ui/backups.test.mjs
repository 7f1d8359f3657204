// Tests creating a backup, restoring a namespace from it, and point-in-time restore.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { accessibility, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { done, password, stage } from './stage.mjs';

const on = stage({
  settings: { 'pharos.auth.admin.password': password, 'pharos.console.mask': 'true' },
  fill: async (server) => api(server.local),
});
const { skip, at } = on;
const publish = (dataId, content) => on.to.post('v1/cs/configs', { dataId, group: 'G', type: 'yaml', content });

async function enter(path, options) {
  const page = await on.open(options);
  await page.request.post(`${on.server.outside}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username: 'nacos', password }, failOnStatusCode: true });
  await visit(page, at(path));
  return page;
}

test('a backup is created, downloaded and restored', { skip }, async () => {
  await publish('app.yaml', 'port: 80\npassword: hunter2');
  const page = await enter('/backups');
  const dialog = page.getByRole('dialog');
  const press = (name, within = page) => within.getByRole('button', { name, exact: true }).click();
  await press('Back up now');
  const [download] = await Promise.all([page.waitForEvent('download'), press('Download')]);
  assert.match(readFileSync(await download.path(), 'latin1'), /^PK.*"config_info":1/s);
  const [verified] = await Promise.all([page.waitForResponse(/backups\/verify/), press('Verify')]);
  assert.equal(verified.status(), 200);

  await publish('app.yaml', 'port: 0\npassword: hunter2');
  await publish('debug.yaml', 'on: true');
  await press('Restore…');
  await page.getByRole('row', { name: /app\.yaml.*Changed/ }).getByRole('button').click();
  await dialog.getByText('port: 80').waitFor();
  assert.doesNotMatch(await dialog.innerText(), /hunter2/);
  await press('Close', dialog);
  await press('Restore namespace');
  await dialog.getByRole('checkbox', { name: 'Also delete items added since then (1)' }).click();
  await press('Restore', dialog);
  await page.getByText('No changes since the selected time').waitFor();
  assert.equal(await (await fetch(`${on.server.local}v1/cs/configs?dataId=app.yaml&group=G`)).text(), 'port: 80\npassword: hunter2');

  await publish('late.yaml', 'a: 1');
  await page.getByLabel('Source').selectOption('');
  await page.getByRole('row', { name: /late\.yaml.*Added/ }).waitFor();
  await done(page);
});

test('the backup and restore pages are translated into Chinese, accessible, and fit a phone', { skip }, async () => {
  const page = await enter('/timemachine', { settings: { language: 'zh', theme: 'dark' }, viewport: { width: 390, height: 800 } });
  const check = async () => {
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    assert.deepEqual(await accessibility(page), []);
  };
  await page.getByRole('row', { name: /app\.yaml.*新增/ }).waitFor();
  await check();
  await page.goto(at('/backups'));
  await page.getByRole('button', { name: '校验' }).waitFor();
  await check();
  await page.getByRole('button', { name: '删除' }).click();
  await page.getByRole('dialog').getByRole('button', { name: '删除' }).click();
  await page.getByText('还没有备份').waitFor();
  await done(page);
});

test('a restore asks about a rotated password, and preselects keeping it unless its user changes too', { skip }, async () => {
  const stored = async (dataId) => (await fetch(`${on.server.local}v1/cs/configs?dataId=${dataId}&group=G`)).text();
  for (const [dataId, user] of [['kept.yaml', 'app'], ['moved.yaml', 'other']]) {
    await publish(dataId, 'user: app\npassword: leaked-17\npool: 5');
    await publish(dataId, `user: ${user}\npassword: rotated-18\npool: 0`);
  }
  const page = await enter('/ns/public/configs/G/kept.yaml?tab=history');
  const dialog = page.getByRole('dialog');
  const question = dialog.getByRole('group', { name: 'These secrets have changed since' });
  const open = async () => {
    await page.getByRole('button', { name: /Created/ }).click();
    await page.getByRole('button', { name: 'Restore this version' }).click();
    await question.getByText('password', { exact: true }).waitFor();
    assert.doesNotMatch(await dialog.innerText(), /leaked|rotated/);
  };
  const confirm = async () => {
    await dialog.getByRole('button', { name: /^Restore/ }).click();
    await dialog.waitFor({ state: 'hidden' }); // the message of an earlier restore can still be visible
    await page.getByText(/Restored the version from/).last().waitFor();
  };
  await open();
  assert.ok(await question.getByRole('radio', { name: 'Keep the current secrets' }).isChecked());
  await confirm();
  assert.equal(await stored('kept.yaml'), 'user: app\npassword: rotated-18\npool: 5');

  await visit(page, at('/ns/public/configs/G/moved.yaml?tab=history'));
  await open();
  await question.getByText('The address or user changes too').waitFor();
  assert.equal(await question.getByRole('radio', { checked: true }).count(), 0);
  assert.ok(await dialog.getByRole('button', { name: /^Restore/ }).isDisabled());
  assert.deepEqual(await accessibility(page), []);
  await question.getByRole('radio', { name: 'Restore the earlier secrets' }).check();
  await confirm();
  assert.equal(await stored('moved.yaml'), 'user: app\npassword: leaked-17\npool: 5');
  await done(page);
});

test('the history shows a rotation, and an import of an earlier export asks about it', { skip }, async () => {
  await publish('imported.yaml', 'password: leaked-17\npool: 5');
  const page = await enter('/ns/public/configs');
  const exported = await page.request.get(`${on.server.outside}v3/console/ext/config/export?namespaceId=public&dataId=imported.yaml&groupName=G`);
  assert.equal(exported.status(), 200);
  const buffer = await exported.body();
  await publish('imported.yaml', 'password: leaked-17\npool: 0');
  await publish('imported.yaml', 'password: rotated-18\npool: 0');
  await visit(page, at('/ns/public/configs/G/imported.yaml?tab=history'));
  await page.getByText('+1', { exact: true }).waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), /identical|leaked|rotated/);

  await visit(page, at('/ns/public/import'));
  await page.locator('input[type=file]').setInputFiles({ name: 'export.zip', mimeType: 'application/zip', buffer });
  await page.getByLabel('If a config exists').selectOption('OVERWRITE');
  assert.ok(await page.getByRole('radio', { name: 'Keep the current secrets' }).isChecked());
  await page.getByRole('button', { name: /^Import 1/ }).click();
  await page.getByText(/1 config written/).waitFor();
  assert.equal(await (await fetch(`${on.server.local}v1/cs/configs?dataId=imported.yaml&group=G`)).text(), 'password: rotated-18\npool: 5');
  await done(page);
});

test('a link to a missing backup says that the backup is missing', { skip }, async () => {
  const page = await enter('/timemachine?backup=gone.zip', { allow: [/^404 GET .*timemachine/] });
  await page.getByText('The backup gone.zip does not exist or has been deleted.').waitFor();
  await done(page);
});
