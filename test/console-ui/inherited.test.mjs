// Tests the main config flows on a database that was edited by hand for years.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { visit } from './browser.mjs';
import { missing, password, startInherited } from './inherited.mjs';
import { api } from './seed.mjs';
import { done, logIn, stage, write } from './stage.mjs';

const absent = missing();
const database = absent ? undefined : await startInherited();
const on = stage({ settings: database?.settings, skip: absent, local: true, fill: (server) => api(server.local) });
after(() => database?.stop());
const { skip, at } = on;
const production = '7c1f4a52-90be-4d3a-8e65-2b0d9f6c1a47';
const read = (dataId, tenant = '') => on.to.get('v1/cs/configs', { dataId, group: 'DEFAULT_GROUP', tenant });

async function open(...allow) {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/, ...allow] });
  await page.goto(at('/ns/public/configs'));
  await logIn(page, 'nacos', password);
  await page.getByRole('link', { name: 'app.yaml', exact: true }).waitFor();
  return page;
}

async function publish(page, path, text) {
  await page.goto(at(`${path}/edit`));
  await write(page, text);
  await page.getByRole('button', { name: 'Review and publish' }).click();
  await page.getByRole('dialog').getByRole('button', { name: /^Publish/ }).click();
  await page.getByText('Config published.').last().waitFor();
}

test('every config is listed once, opens and can be exported', { skip }, async () => {
  const page = await open();
  const names = ['app.yaml', 'bare.properties', 'future.conf', 'twin.yaml', 'zero-date.json'];
  assert.equal(await page.getByRole('main').locator('tbody tr').count(), names.length);
  await page.getByRole('checkbox', { name: 'Select bare.properties' }).click();
  const saved = page.waitForEvent('download');
  await page.getByRole('toolbar').getByRole('button', { name: 'Export' }).click();
  await saved;
  for (const name of names) {
    await visit(page, at(`/ns/public/configs/DEFAULT_GROUP/${name}`));
    await page.locator('.cm-content', { hasText: (await read(name)).trim() }).waitFor();
  }
  await visit(page, at('/namespaces'));
  await page.getByRole('main').getByText('生产环境').waitFor();
  await done(page);
});

test('the first edit of a config with a stale MD5 and no history is rolled back', { skip }, async () => {
  const page = await open();
  const app = '/ns/public/configs/DEFAULT_GROUP/app.yaml';
  await publish(page, app, 'db: typo\n');
  assert.equal(await read('app.yaml'), 'db: typo\n');
  await visit(page, at(`${app}?tab=history`));
  await page.getByRole('button', { name: /Earlier content/ }).click();
  await page.getByRole('button', { name: 'Restore this version' }).click();
  await page.getByRole('dialog').getByRole('button', { name: /^Restore/ }).click();
  await page.getByText(/^Restored /).waitFor();
  assert.equal(await read('app.yaml'), 'db: mysql-2.internal\n');
  await done(page);
});

test('a config with an uppercase type is edited, deleted and restored', { skip }, async () => {
  const page = await open(/^404 GET .*ext\/config$/);
  const orders = `/ns/${production}/configs/DEFAULT_GROUP/orders.yaml`;
  await publish(page, orders, 'pool: 30');
  await page.getByRole('tab', { name: /^Listeners/, selected: true }).waitFor();
  await page.getByRole('tab', { name: 'Content' }).click();
  await page.locator('.cm-content[contenteditable=false], .cm-content[aria-readonly=true]', { hasText: 'pool: 30' }).waitFor();
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Delete' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await page.getByText('1 config deleted.').waitFor();
  await page.goto(at(`/changes?ns=${production}&show=deleted`));
  await page.getByRole('button', { name: 'Restore…' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Restore' }).click();
  await page.getByRole('heading', { level: 1, name: 'orders.yaml' }).waitFor();
  assert.equal(await read('orders.yaml', production), 'pool: 30');
  const restored = await fetch(`${on.server.local}v1/cs/configs?dataId=orders.yaml&group=DEFAULT_GROUP&tenant=${production}`);
  assert.equal(restored.headers.get('Config-Type'), 'yaml');

  await visit(page, at('/ns/public/configs/DEFAULT_GROUP/app.yaml'));
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Delete' }).click();
  await page.getByRole('dialog').getByText('will not bring back the tags (core)').waitFor();
  await done(page);
});

test('a new config with an existing name is rejected without a merge', { skip }, async () => {
  const page = await open(/^409 /);
  await page.getByRole('link', { name: 'New config' }).click();
  await page.getByRole('textbox', { name: 'Data ID' }).fill('app.yaml');
  await write(page, 'a: 1');
  await page.getByRole('button', { name: 'Review and publish' }).click();
  await page.getByRole('dialog', { name: 'This config already exists' }).getByRole('button', { name: 'Back to editor' }).click();
  await page.locator('.cm-content', { hasText: 'a: 1' }).waitFor();
  await done(page);
});

test('configs that vanish from the database are written back or accepted from the alarm', { skip }, async () => {
  const config = (n) => ({ dataId: `held-${n}`, group: 'HELD' });
  for (let n = 0; n < 10; n++) await on.to.post('v1/cs/configs', { ...config(n), content: 'a' });
  const page = await open();
  const press = (name) => page.getByRole('dialog').getByRole('button', { name, exact: true }).click();
  const rows = "FROM config_info WHERE group_id = 'HELD'";
  database.sql(`DELETE ${rows}`);
  await page.goto(at('/alarms?missing=held'));
  await page.getByText('Configs: 10, listeners: 0').waitFor();
  await press('Write back');
  await page.getByText('Data written back.').last().waitFor();
  assert.equal(database.sql(`SELECT COUNT(*) ${rows}`), '10');

  database.sql(`DELETE ${rows}`);
  await page.goto(at('/alarms?missing=held'));
  await press('Accept deletion…');
  await press('Cancel');
  await press('Cancel');
  await page.getByRole('link', { name: 'Review and resolve' }).click();
  await press('Accept deletion…');
  await press('Accept deletion');
  await page.getByText('Deletion accepted.').last().waitFor();
  await page.goto(at('/changes?ns=public&show=deleted'));
  await page.getByRole('row', { name: /held-0.*\(SQL\)/ }).waitFor();
  await done(page);
});
