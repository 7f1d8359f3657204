// Tests applications and the rotation of their passwords, and the dialogs that can cut off a client or a token.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibility, settled, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { done, logIn, password, stage } from './stage.mjs';

const ext = 'v3/console/ext';
const as = async (username, secret = password, server = on.server) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/login', { username, password: secret })).accessToken);
const listConfigs = (client) => client.get('v3/admin/cs/config/list', { namespaceId: 'public' });

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    return as('nacos', password, server);
  },
});
const { skip, at } = on;

async function enter(path, ...rejections) {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/, ...rejections] });
  await page.goto(at(path));
  await logIn(page);
  const dialog = page.getByRole('dialog');
  const press = (name) => dialog.getByRole('button', { name, exact: true }).last().click();
  return { page, dialog, press };
}

const refusalOn = (page) => page.getByRole('dialog', { name: 'This access is still needed' });

async function createToken(username, name, fields) {
  const { secret } = JSON.parse(await (await as(username)).post(`${ext}/token`, { name, ...fields })).data;
  const client = api(on.server.local, secret);
  await listConfigs(client);
  return client;
}

test('an application is created, rotated and deleted, and its running clients are named first', { skip }, async () => {
  const { page, dialog, press } = await enter('/access/applications', /^409 (POST .*rotation\/finish|DELETE .*ext\/user)$/, /^404 GET .*ext\/application$/); // a refresh can follow the deletion
  const takePassword = async () => {
    const secret = await dialog.getByText(/^pharos_app_/).textContent();
    await press('Close');
    return secret;
  };
  const force = async (submit) => {
    await dialog.getByRole('listitem').filter({ hasText: /127\.0\.0\.1 node/ }).waitFor();
    await press(submit);
    await dialog.getByRole('alert').getByText('Nothing was changed, because the password is in use.').waitFor();
    await dialog.getByRole('checkbox', { name: /^Continue anyway/ }).check();
    await press(submit);
  };
  await page.getByRole('button', { name: 'New application' }).click();
  await dialog.getByLabel('Name', { exact: true }).fill('orders');
  await press('Create');
  const first = await takePassword();
  await page.getByRole('row', { name: /orders.*public:\*:config\/\*.*public:\*:discovery\/\*/ }).waitFor();
  assert.ok(!(await page.content()).includes(first));
  const oldClient = await as('orders', first);

  await page.getByRole('button', { name: 'orders', exact: true }).click();
  await press('Rotate password');
  await dialog.getByText('accepts only the new password').waitFor();
  await press('Rotate');
  const canceled = await takePassword();
  await press('Cancel rotation');
  await press('End new password');
  await press('Rotate password');
  await assert.rejects(as('orders', canceled), /403/);
  await press('Rotate');
  const second = await takePassword();
  await dialog.getByRole('region', { name: 'Previous password' }).getByText('running', { exact: true }).waitFor();
  await dialog.getByRole('region', { name: 'New password' }).getByText('No recorded use').waitFor();
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  await listConfigs(oldClient);

  await press('Finish rotation');
  await force('End previous password');
  await page.getByText('The previous password of orders has ended. 1 running client lost access.').waitFor();
  await assert.rejects(listConfigs(oldClient), /403/);
  await listConfigs(await as('orders', second));

  await visit(page, at('/access/users'));
  await page.getByRole('button', { name: 'Reset password for orders' }).click();
  await dialog.getByText('orders is an application. Rotate its password instead').waitFor();
  await dialog.getByRole('link', { name: 'Open the application' }).click();
  await dialog.getByRole('region', { name: 'Password' }).waitFor();
  await press('Close');
  await page.getByRole('button', { name: 'Actions for orders' }).click();
  await page.getByRole('menuitem', { name: 'Delete' }).click();
  await press('Delete');
  await refusalOn(page).getByRole('listitem').filter({ hasText: /orders application.*127\.0\.0\.1 node/ }).waitFor();
  await press('Continue anyway');
  await page.getByText('No applications yet').waitFor();
  await done(page);
});

test('a password reset names what it affects, and a user and a token become applications', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'billing', password });
  await on.to.post('v1/auth/roles', { username: 'billing', role: 'readers' });
  await on.to.post('v1/auth/permissions', { role: 'readers', resource: 'public:*:*', action: 'r' });
  const token = await createToken('billing', 'report', { scope: '[{"resource":"public:*:config/*","action":"r"}]', duration: '48h' });
  const { page, dialog, press } = await enter('/access/users');
  await page.getByRole('button', { name: 'Reset password for billing' }).click();
  await dialog.getByRole('listitem').filter({ hasText: /127\.0\.0\.1 node/ }).waitFor();
  await dialog.getByText('These tokens stay valid: report.').waitFor();
  await press('Cancel');

  await visit(page, at('/access/tokens'));
  await page.getByRole('button', { name: 'Extend token report' }).click();
  await press('Extend');
  await page.getByRole('row', { name: /report.*After 90 days without use/ }).waitFor();
  await page.getByRole('button', { name: 'Make token report an application' }).click();
  await press('Convert');
  await dialog.getByText('This is the secret of a former token').waitFor();
  await listConfigs(token);

  await visit(page, at('/access/users'));
  await page.getByRole('button', { name: 'Make billing an application' }).click();
  await press('Convert');
  await dialog.getByRole('link', { name: 'Role readers' }).waitFor();
  await listConfigs(await as('billing'));
  await done(page);
});

test('an administrator with a token in use keeps the role, and is deleted with a transfer', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'founder', password });
  await on.to.post(`${ext}/user/admin`, { username: 'founder' });
  const token = await createToken('founder', 'deploy', { admin: true });
  const { page, dialog, press } = await enter('/access/roles', /^409 PUT .*ext\/user\/roles$/, /^400 DELETE .*ext\/user$/);
  await page.getByRole('button', { name: 'Remove role ROLE_ADMIN from founder?' }).click();
  await press('Remove');
  await refusalOn(page).getByText('founder (token deploy)').waitFor();
  await refusalOn(page).getByRole('button', { name: 'Cancel' }).click();
  await refusalOn(page).waitFor({ state: 'detached' });
  await press('Cancel');

  await visit(page, at('/access/users'));
  await page.getByRole('button', { name: 'Delete user founder?' }).click();
  await press('Delete');
  await dialog.getByText('founder is an administrator.').waitFor();
  await dialog.getByRole('checkbox', { name: /^Transfer them to me/ }).check();
  await press('Delete');
  await page.getByText('founder deleted. These tokens are now yours').waitFor();
  await token.get('v3/auth/user/list', { pageNo: 1, pageSize: 1 }); // requires an administrator
  await done(page);
});

test('an application is granted what it lacks in one step, and a change that it would notice needs a confirmation', { skip }, async () => {
  const permissions = JSON.stringify([{ resource: 'public:*:config/pay.yml', action: 'r' }, { resource: 'old:*:*', action: 'r' }]);
  const pay = await as('pay', JSON.parse(await on.to.post(`${ext}/application`, { name: 'pay', permissions })).data.password);
  const read = (dataId) => pay.get('v1/cs/configs', { dataId, group: 'DEFAULT_GROUP' });
  for (const dataId of ['pay.yml', 'db.yml']) await on.to.publish(dataId, 'a: 1');
  await read('pay.yml');
  await assert.rejects(read('db.yml'), /403/);

  const { page, dialog, press } = await enter('/access/applications', /^409 (PUT .*ext\/application|POST .*timeline\/undo)$/);
  await page.getByRole('button', { name: 'pay', exact: true }).click();
  const [lacking, used] = ['Lacking permissions', 'Used in the last 35 days'].map((name) => dialog.getByRole('region', { name }));
  await dialog.getByRole('listitem').filter({ hasText: /old:\*:\*.*not used/ }).waitFor();
  await used.getByText('config/pay.yml').waitFor();
  await lacking.getByRole('listitem').filter({ hasText: /config\/db\.yml.*denied/ }).waitFor();
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  await press('Grant :DEFAULT_GROUP:config/db.yml=r');
  await used.getByText('config/db.yml').waitFor();
  await read('db.yml');

  await press('Edit permissions');
  await dialog.getByRole('checkbox', { name: /config\/pay\.yml/ }).uncheck();
  await press('Save');
  await refusalOn(page).getByText(':DEFAULT_GROUP:config/pay.yml=r').waitFor();
  await refusalOn(page).evaluate((node) => Promise.all(node.getAnimations().map((one) => one.finished))); // the form behind it stays busy
  assert.deepEqual(await accessibility(page), []);
  await read('pay.yml');
  await press('Continue anyway');
  await lacking.getByText('config/pay.yml').waitFor();
  await assert.rejects(read('pay.yml'), /403/);
  await done(page);
});
