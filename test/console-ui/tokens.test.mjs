// Tests named tokens, and the actions available to a namespace owner.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibility, settled } from './browser.mjs';
import { api } from './seed.mjs';
import { logIn, password, stage } from './stage.mjs';

const as = async (server, username, secret = password) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username, password: secret })).accessToken);

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true', 'pharos.auth.token.max-lifetime': '1440h' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const to = await as(server, 'nacos');
    await to.post('v1/console/namespaces', { customNamespaceId: 'shop', namespaceName: 'shop' });
    for (const username of ['olga', 'carl']) await to.post('v1/auth/users', { username, password });
    await to.post('v1/auth/roles', { role: 'leads', username: 'olga' });
    await to.post('v1/auth/permissions', { role: 'leads', resource: 'shop:*:owner/*', action: 'rw' });
    return to;
  },
});
const { skip, at } = on;

async function enter(path) {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/] });
  await page.goto(at(path));
  await logIn(page, 'olga');
  return { page, dialog: page.getByRole('dialog') };
}

async function submit(page, name) {
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  await page.getByRole('dialog').getByRole('button', { name, exact: true }).click();
}

test('a token is shown once, works as a password, and is revoked', { skip }, async () => {
  const { page, dialog } = await enter('/access/tokens');
  await page.getByRole('button', { name: 'New token' }).click();
  await dialog.getByLabel('Name', { exact: true }).fill('ci');
  await dialog.getByLabel('Namespace').selectOption('shop');
  await dialog.getByLabel('Configs').selectOption('Read and write');
  await submit(page, 'Create');
  const secret = await dialog.getByText(/^pharos_/).textContent();
  const example = await dialog.getByText(/^export PHAROS_SERVER/).textContent();
  assert.ok(example.includes(`PHAROS_PASSWORD='${secret}'`));
  const url = /PHAROS_SERVER='(.*)'/.exec(example)[1] + /"\$PHAROS_SERVER(.*)"/.exec(example)[1];
  assert.equal((await fetch(url, { headers: { Authorization: `Bearer ${secret}` } })).status, 200);
  await dialog.getByRole('button', { name: 'Close' }).last().click();
  await page.getByRole('row', { name: /ci.*olga.*shop:\*:config\/\*.*never/ }).waitFor();
  assert.ok(!(await page.content()).includes(secret));
  const ci = await as(on.server, 'anybody', secret);
  await ci.publish('a.yaml', 'a: 1', { tenant: 'shop' });
  await page.getByRole('button', { name: 'Revoke token ci' }).click();
  await submit(page, 'Revoke');
  await page.getByText('No tokens yet').waitFor();
  await assert.rejects(ci.publish('a.yaml', 'a: 2', { tenant: 'shop' }), /403/);
});

test('a namespace owner creates a team, sets the policy, silences alarms and opens point-in-time restore', { skip }, async () => {
  const { page, dialog } = await enter('/teams');
  const save = async () => {
    await submit(page, 'Save');
    await dialog.waitFor({ state: 'detached' });
  };
  await page.getByText('olga can perform any action as an owner in shop.').waitFor();
  await page.getByRole('button', { name: 'New team' }).click();
  await dialog.getByLabel('Name', { exact: true }).fill('shop/readers');
  for (const [label, text] of [['Add a member', 'carl'], ['Add a namespace', 'shop']]) {
    await dialog.getByLabel(label).fill(text);
    await page.keyboard.press('Enter');
  }
  await save();
  await page.getByText('carl can read configs and services in shop.').waitFor();

  await page.goto(at('/namespaces'));
  await page.getByRole('button', { name: 'Actions for shop' }).click();
  assert.deepEqual(await page.getByRole('menuitem').allTextContents(), ['Policy']);
  await page.getByRole('menuitem').click();
  await dialog.getByText('Require approval for changes').click();
  await save();
  await page.getByRole('row', { name: /shop.*approval required/ }).waitFor();

  await page.goto(at('/alarms'));
  await page.getByRole('button', { name: /silence/i }).click();
  await dialog.getByLabel('Silence all alarms in shop').click();
  await save();
  await page.getByRole('row', { name: /shop \/ \* \/ \*/ }).waitFor();

  await page.goto(at('/timemachine'));
  await settled(page);
  assert.equal(await page.getByRole('main').getByLabel('Namespace').inputValue(), 'shop');
});

test('the token form explains the lifetime limit, and warns of a scope that can never match', { skip }, async () => {
  const { page, dialog } = await enter('/access/tokens');
  await page.getByRole('button', { name: 'New token' }).click();
  await dialog.getByText('This server limits token lifetime to 60 days').waitFor();
  assert.deepEqual(await dialog.getByLabel('Valid for').locator('option').allTextContents(), ['7 days', '30 days', '60 days']);
  await dialog.getByLabel('Name', { exact: true }).fill('typo');
  await dialog.getByLabel('Namespace').selectOption('shop');
  await dialog.getByLabel('Additional permissions').fill('shop:*:cofnig/*=r');
  await submit(page, 'Create');
  await dialog.getByText('unknown kind "cofnig"').waitFor();
  await dialog.getByRole('button', { name: 'Close' }).last().click();
  await page.getByRole('row', { name: /typo.*No effect/ }).waitFor();
  assert.deepEqual(await accessibility(page), []);
});

test('the permission form warns of a permission that can never match', { skip }, async () => {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/] });
  await page.goto(at('/access/permissions'));
  await logIn(page, 'nacos');
  await page.locator('button[data-key="n"]').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Role').fill('leads');
  await dialog.getByLabel('Group').fill('A|B');
  await submit(page, 'Add');
  await dialog.getByText('regular expressions are not supported').waitFor();
  await dialog.getByRole('button', { name: 'Close' }).last().click();
  await page.getByRole('row', { name: /A\|B.*No effect/ }).waitFor();
});

test('a duplicate token name is rejected at its field', { skip }, async () => {
  await (await as(on.server, 'olga')).post('v3/console/ext/token', { name: 'deploy', scope: '[{"resource":"shop:*:config/*","action":"r"}]' });
  const { page, dialog } = await enter('/access/tokens');
  await page.getByRole('button', { name: 'New token' }).click();
  await dialog.getByLabel('Name', { exact: true }).fill('deploy ');
  await dialog.getByRole('alert').getByText('You already have a token named deploy.').waitFor();
  assert.ok(await dialog.getByRole('button', { name: 'Create' }).isDisabled());
});
