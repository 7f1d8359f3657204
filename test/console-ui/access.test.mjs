// Tests users, roles, permissions, passwords, namespaces and the audit log.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibilityInThemes, settled } from './browser.mjs';
import { api, seed } from './seed.mjs';
import { done, logIn, password, stage } from './stage.mjs';

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const { accessToken } = JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password }));
    return seed(server.local, accessToken);
  },
});
const { skip, at } = on;
const allow = [/^401 GET .*ext\/me$/];

async function enter(path, more = {}) {
  const page = await on.open({ allow, ...more });
  await page.goto(at(path));
  await logIn(page);
  await page.getByRole('navigation').first().waitFor(); // the navigation appears after login
  return page;
}

test('a user, a role and a permission are created, explained and deleted', { skip }, async () => {
  const page = await enter('/access/users', { allow: [...allow, /^409 DELETE .*ext\/permission/] });
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'New user' }).click();
  await dialog.getByLabel('Username').fill('ada');
  await dialog.getByLabel('New password').fill(password);
  await dialog.getByLabel('Confirm password').fill(password);
  await dialog.getByRole('button', { name: 'Create' }).click();
  await page.getByText('ada created.').waitFor();

  await page.goto(at('/access/roles'));
  await page.getByRole('button', { name: 'Assign role' }).click();
  await dialog.getByLabel('Role').fill('writers');
  await dialog.getByLabel('Username').fill('ada');
  await dialog.getByRole('button', { name: 'Add' }).click();
  await page.getByText('Role writers assigned to ada.').waitFor();

  await page.goto(at('/access/permissions'));
  await page.getByRole('button', { name: 'Grant permission' }).click();
  await dialog.getByLabel('Role').fill('writers');
  await dialog.getByLabel('Namespace').selectOption('prod');
  await dialog.getByLabel('Action').selectOption('rw');
  await dialog.getByRole('button', { name: 'Add' }).click();
  await page.getByText('Granted writers access to prod:*:*.').waitFor();

  const explained = async (ns, answer, because) => {
    await page.goto(at('/access/explain?user=ada'));
    await dialog.getByText('ada can read and write configs and services in Production.').waitFor();
    await dialog.getByText('Check a specific config or service').click();
    await page.getByLabel('Action').selectOption('w');
    await page.getByLabel('Namespace', { exact: true }).selectOption(ns);
    await page.getByLabel('Name', { exact: true }).fill('order.yaml');
    await page.getByRole('button', { name: 'Explain' }).click();
    const said = page.getByRole('status').filter({ hasText: because });
    await said.getByText(answer, { exact: true }).waitFor();
    return said;
  };
  const said = await explained('prod', 'Allowed', 'The user has a role with a matching permission');
  await said.getByText('prod:*:*').waitFor();
  await page.getByLabel('Resource type').selectOption('ai');
  await page.getByRole('button', { name: 'Explain' }).click();
  await said.getByText('prod:DEFAULT_GROUP:ai/order.yaml').waitFor();
  await page.reload();
  await explained('staging', 'Denied', 'None of the user’s roles has a matching permission');
  const hers = JSON.parse(await api(on.server.local).post('v1/auth/users/login', { username: 'ada', password })).accessToken;
  await api(on.server.local, hers).publish('hers.txt', 'hello', { tenant: 'prod' });
  await assert.rejects(api(on.server.local, hers).publish('hers.txt', 'hello', { tenant: 'staging' }), /403/);

  await page.goto(at('/access/permissions'));
  await page.getByRole('row', { name: /writers/ }).getByRole('button').click();
  await page.getByRole('dialog', { name: 'Revoke prod:*:* from writers?' }).getByRole('button', { name: 'Remove' }).click();
  await page.getByRole('button', { name: 'Continue anyway' }).click(); // her script has published a config
  await page.getByRole('dialog', { name: /^Revoke/, includeHidden: true }).waitFor({ state: 'detached' }); // an open dialog hides the rows from role queries
  await page.getByRole('row', { name: /writers/ }).waitFor({ state: 'detached' });
  await assert.rejects(api(on.server.local, hers).publish('hers.txt', 'again', { tenant: 'prod' }), /403/);
  await page.goto(at('/access/users'));
  await page.getByRole('button', { name: 'Delete user ada?' }).click();
  await page.getByRole('dialog').getByText('This also deletes the user’s role assignments, sessions and tokens.').waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await page.getByText('ada deleted.').waitFor();
  await page.getByRole('row', { name: /^ada/ }).waitFor({ state: 'detached' });
  await done(page);
});

test('deleting a user names the tokens that are in use, and offers to transfer them', { skip }, async () => {
  const loginAs = async (username) => JSON.parse(await api(on.server.local).post('v1/auth/users/login', { username, password })).accessToken;
  const admin = api(on.server.local, await loginAs('nacos'));
  await admin.post('v1/auth/users', { username: 'leaver', password });
  await admin.post('v1/auth/roles', { username: 'leaver', role: 'leavers' });
  await admin.post('v1/auth/permissions', { role: 'leavers', resource: 'prod:*:*', action: 'rw' });
  const scope = JSON.stringify([{ resource: 'prod:*:config/*', action: 'rw' }]);
  const { secret } = JSON.parse(await api(on.server.local, await loginAs('leaver')).post('v3/console/ext/token', { name: 'cart-app', scope })).data;
  const publish = () => api(on.server.local, secret).publish('cart.txt', 'a', { tenant: 'prod' });
  await publish();
  const page = await enter('/access/users', { allow: [...allow, /^409 DELETE .*ext\/user/] });
  await page.getByRole('button', { name: 'Delete user leaver?' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'Delete' }).click();
  await dialog.getByRole('alert').getByText('leaver (token cart-app)').waitFor();
  await dialog.getByRole('checkbox', { name: /^Transfer them to me/ }).check();
  await dialog.getByRole('button', { name: 'Delete' }).click();
  await page.getByText(/leaver deleted. These tokens are now yours/).waitFor();
  await publish();
  await done(page);
});

test("changing a password ends the user's other sessions", { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'eve', password });
  await on.to.post('v1/auth/roles', { role: 'readers', username: 'eve' });
  await on.to.post('v1/auth/permissions', { role: 'readers', resource: 'public:*:*', action: 'r' });
  const [page, other] = await Promise.all([0, 1].map(async () => {
    const one = await on.open({ allow: [...allow, /^401 /, /^403 /] });
    await one.goto(at('/ns/public/configs'));
    await logIn(one, 'eve');
    await one.getByRole('link', { name: 'order.yaml', exact: true }).waitFor();
    return one;
  }));
  await page.getByRole('button', { name: 'Account eve' }).click();
  await page.getByRole('menuitem', { name: 'Change password' }).click();
  const dialog = page.getByRole('dialog', { name: 'Change password' });
  await dialog.getByLabel('Current password').fill('not this one');
  await dialog.getByLabel('New password').fill(`${password}-new`);
  await dialog.getByLabel('Confirm password').fill(`${password}-new`);
  await dialog.getByRole('button', { name: 'Save' }).click();
  await dialog.getByLabel('Current password').and(page.locator('[aria-invalid]')).waitFor();
  await dialog.getByRole('alert').getByText('The current password is incorrect.').waitFor();
  await dialog.getByLabel('Current password').fill(password);
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText('Password changed.').waitFor();
  assert.equal(await page.locator('[data-toasts] [role=alert]').count(), 0);
  await page.goto(at('/ns/public/configs?q=order'));
  await page.getByRole('link', { name: 'order.yaml', exact: true }).waitFor();
  await other.reload();
  await other.getByRole('button', { name: 'Log in' }).waitFor();
  assert.deepEqual([...page.wrong, ...other.wrong], []);
  await Promise.all([page.context().close(), other.context().close()]);
});

test('active sessions are listed, and can be ended individually or per user', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'sam', password });
  await on.to.post('v1/auth/roles', { role: 'readers', username: 'sam' });
  const [page, other] = await Promise.all([0, 1].map(async () => {
    const one = await on.open({ allow: [...allow, /^401 /, /^403 /] });
    await one.goto(at('/settings'));
    await logIn(one, 'sam');
    await one.getByRole('button', { name: 'Account sam' }).waitFor();
    return one;
  }));
  await page.getByRole('button', { name: 'Account sam' }).click();
  await page.getByRole('menuitem', { name: 'Sessions' }).click();
  const list = page.getByRole('table', { name: 'Sessions' });
  const rows = list.getByRole('row', { name: /sam/ });
  await rows.nth(1).waitFor();
  assert.equal(await list.getByText('current', { exact: true }).count(), 1);
  assert.equal(await rows.count(), 2); // excludes other users' sessions
  await rows.first().getByText(/Chrome \d+ · Linux/).waitFor();
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  const ask = page.getByRole('dialog', { name: 'End this session for sam?' });
  await list.getByRole('button', { name: 'End this session for sam?' }).click();
  await ask.getByText('The user must log in again in that browser.').waitFor();
  await ask.getByRole('button', { name: 'End', exact: true }).click();
  await page.getByText('1 session ended.').waitFor();
  await rows.nth(1).waitFor({ state: 'detached' });
  await other.reload();
  await logIn(other, 'sam');
  await other.getByRole('button', { name: 'Account sam' }).waitFor();

  await page.reload();
  await rows.nth(1).waitFor();
  await page.getByRole('button', { name: 'End all my other sessions' }).click();
  await page.getByRole('dialog').getByText('Your current session stays active.').waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'End', exact: true }).click();
  await rows.nth(1).waitFor({ state: 'detached' });
  await other.reload();
  await other.getByRole('button', { name: 'Log in' }).waitFor();

  const admin = await enter('/access/sessions?q=sam');
  await admin.getByRole('button', { name: 'End all sessions for sam?' }).click();
  await admin.getByRole('dialog').getByText('This logs the user out of all browsers').waitFor();
  await admin.getByRole('dialog').getByRole('button', { name: 'End', exact: true }).click();
  await admin.getByText('No matches').first().waitFor();
  await page.reload();
  await page.getByRole('button', { name: 'Log in' }).waitFor();
  await admin.goto(at('/changes?show=audit'));
  await admin.getByLabel('Find by path or resource').fill('ext/sessions');
  await admin.getByRole('row', { name: /ext\/sessions.*success/ }).nth(2).waitFor();
  assert.deepEqual([...page.wrong, ...other.wrong], []);
  await Promise.all([page.context().close(), other.context().close()]);
  await done(admin);
});

test('preferences and saved views follow a user to another browser, and are not shared with other users', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'kim', password });
  await on.to.post('v1/auth/roles', { role: 'readers', username: 'kim' });
  await on.to.post('v1/auth/permissions', { role: 'readers', resource: 'prod:*:*', action: 'r' });
  await on.to.publish('kims-order.yaml', 'a: 1', { tenant: 'prod', type: 'yaml' });
  await on.to.publish('other.yaml', 'a: 1', { tenant: 'prod', type: 'yaml' });
  const look = (page) => page.evaluate(() => ({ ...document.documentElement.dataset }));
  const first = await on.open({ allow });
  await first.goto(at('/settings'));
  await logIn(first, 'kim');
  const kept = (page, key) => page.waitForResponse((answer) => answer.request().method() === 'PUT' && /ext\/prefs$/.test(answer.url()) && new URLSearchParams(answer.request().postData()).get('key') === key && answer.ok());
  const told = kept(first, 'settings');
  await first.getByLabel('Table density').selectOption('Compact');
  await told;
  const again = kept(first, 'settings');
  await first.getByRole('main').getByLabel('Theme').selectOption('High contrast');
  await again;
  await first.goto(at('/ns/prod/configs?q=kims&type=yaml'));
  await first.getByRole('link', { name: 'kims-order.yaml' }).waitFor();
  await first.getByRole('button', { name: 'Views', exact: true }).click();
  await first.getByRole('menuitem', { name: 'Save this filter' }).click();
  const dialog = first.getByRole('dialog', { name: 'Save this filter' });
  await dialog.getByText('This view is saved for kim and is available in every browser.').waitFor();
  await dialog.getByLabel('View name').fill('Kim’s orders 😀');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await first.getByText('View Kim’s orders 😀 saved.').waitFor();
  await first.getByRole('button', { name: 'Kim’s orders 😀' }).waitFor(); // the saved view is active

  const second = await on.open({ allow });
  await second.goto(at('/ns/prod/configs'));
  await logIn(second, 'kim');
  await second.waitForFunction(() => document.documentElement.dataset.theme === 'contrast');
  assert.deepEqual(await look(second), { theme: 'contrast', density: 'compact' });
  await second.getByRole('link', { name: 'other.yaml' }).waitFor();
  await second.getByRole('button', { name: 'Views', exact: true }).click();
  await second.getByRole('menuitem', { name: 'Kim’s orders 😀' }).click();
  await second.getByRole('link', { name: 'other.yaml' }).waitFor({ state: 'detached' });
  await second.getByRole('link', { name: 'kims-order.yaml' }).waitFor();
  assert.match(second.url(), /q=kims&type=yaml|type=yaml&q=kims/);
  await second.getByRole('button', { name: 'Kim’s orders 😀' }).click();
  await second.getByRole('menuitem', { name: 'Manage views' }).click();
  await settled(second);
  assert.deepEqual(await accessibilityInThemes(second), []);
  await second.getByRole('button', { name: 'Remove view Kim’s orders 😀' }).click();
  await second.getByRole('dialog').getByText('No saved views yet').waitFor();

  const stranger = await on.open({ allow });
  await stranger.goto(at('/ns/prod/configs'));
  const hers = stranger.waitForResponse((answer) => /ext\/prefs$/.test(answer.url()));
  await logIn(stranger);
  assert.deepEqual((await (await hers).json()).data, {});
  await stranger.getByRole('link', { name: 'other.yaml' }).waitFor();
  assert.deepEqual(await look(stranger), { theme: 'light', density: 'comfortable' });
  await Promise.all([second, stranger].map((page) => page.context().close()));
  await done(first);
});

test('a user with access to one namespace starts there, write-only access is explained, and errors stay on their page', { skip }, async () => {
  for (const [username, resource, action] of [['chen', 'prod:PAYMENTS:config/*', 'rw'], ['pen', 'prod:*:*', 'w']]) {
    await on.to.post('v1/auth/users', { username, password });
    await on.to.post('v1/auth/roles', { role: `role-${username}`, username });
    await on.to.post('v1/auth/permissions', { role: `role-${username}`, resource, action });
  }
  await on.to.publish('theirs.yaml', 'a: 1', { tenant: 'prod', group: 'PAYMENTS', type: 'yaml' });
  await on.to.publish('others.yaml', 'a: 1', { tenant: 'prod', type: 'yaml' });
  const page = await on.open({ allow: [...allow, /^40\d /] });
  await page.goto(at('/overview'));
  await logIn(page, 'chen');
  await page.getByRole('link', { name: /^Configs 1/ }).waitFor(); // excludes configs that the user cannot access
  await page.getByRole('navigation').getByRole('link', { name: 'Configs' }).click();
  await page.getByRole('heading', { level: 1, name: 'Configs' }).waitFor(); // Overview also shows the config name
  await page.getByRole('link', { name: 'theirs.yaml' }).waitFor();
  assert.equal(await page.getByRole('link', { name: 'others.yaml' }).count(), 0);
  await page.goto(at('/ns/public/configs'));
  await page.getByRole('link', { name: 'Go to Production' }).waitFor();

  const pen = await on.open({ allow });
  await pen.goto(at('/ns/prod/configs'));
  await logIn(pen, 'pen');
  await pen.getByText('You have write-only access').waitFor();
  await pen.context().close();

  const admin = await enter('/access/roles', { allow: [...allow, /^40\d /] });
  await admin.getByRole('button', { name: 'Assign role' }).click();
  const dialog = admin.getByRole('dialog');
  await dialog.getByLabel('Role').fill('r'.repeat(51));
  await dialog.getByLabel('Username').fill('newcomer');
  await dialog.getByLabel('Password for newcomer').fill(password);
  await dialog.getByText('Enter at most 50 characters.').waitFor();
  await dialog.getByLabel('Role').fill('ROLE_ADMIN');
  await dialog.getByRole('button', { name: 'Add' }).click();
  await admin.getByText('Role ROLE_ADMIN assigned to newcomer.').waitFor();
  const appointed = admin.getByRole('row').filter({ hasText: 'newcomer' });
  await appointed.getByRole('button').click();
  await admin.getByRole('button', { name: 'Remove', exact: true }).click();
  await admin.locator('tr', { hasText: 'newcomer' }).waitFor({ state: 'detached' });
  await admin.getByRole('row').filter({ hasText: 'ROLE_ADMIN' }).getByRole('button').click();
  await admin.getByRole('button', { name: 'Remove', exact: true }).click(); // the last administrator cannot be removed
  const wrong = admin.locator('[data-toasts] [role=alert]');
  await wrong.waitFor();
  await admin.goto(at('/namespaces'));
  await wrong.waitFor({ state: 'detached' });
  await admin.context().close();
  await done(page);
});

test('a namespace is created with an unused ID, renamed, and deleted by typing its ID', { skip }, async () => {
  const page = await enter('/namespaces');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'New namespace' }).click();
  await dialog.getByLabel('ID').fill('prod');
  await dialog.getByRole('textbox', { name: 'Name' }).fill('Twice');
  await dialog.getByText('This ID is already in use').waitFor();
  assert.equal(await dialog.getByRole('button', { name: 'Create' }).getAttribute('aria-disabled'), 'true');
  await dialog.getByLabel('ID').fill('no spaces!');
  await dialog.getByText('Use up to 128 letters, digits').waitFor();
  await dialog.getByLabel('ID').fill('qa');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await page.getByText('Twice created.').waitFor();
  await on.to.publish('in-qa.txt', 'here', { tenant: 'qa' });
  const act = async (name) => {
    await page.getByRole('row', { name: /\bqa\b/ }).getByRole('button').click();
    await page.getByRole('menuitem', { name }).click();
  };
  await act('Edit');
  await dialog.getByLabel('Name').fill('Quality');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('link', { name: 'Quality' }).waitFor();
  await page.reload();
  await act('Delete');
  await dialog.getByText('This namespace contains 1 config and 0 services.').waitFor();
  await dialog.getByText('Only empty namespaces can be deleted').waitFor();
  await on.to.delete('v1/cs/configs', { dataId: 'in-qa.txt', group: 'DEFAULT_GROUP', tenant: 'qa' });
  await page.reload();
  await act('Delete');
  await dialog.getByText('This namespace is empty.').waitFor();
  assert.equal(await dialog.getByRole('button', { name: 'Delete' }).getAttribute('aria-disabled'), 'true');
  await dialog.getByLabel('Type qa to confirm').fill('qa');
  await dialog.getByRole('button', { name: 'Delete' }).click();
  await page.getByText('Quality deleted.').waitFor();
  await page.getByRole('link', { name: 'Quality' }).waitFor({ state: 'detached' });
  await done(page);
});

test('a rejected namespace name or deletion shows the reason', { skip }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'full', namespaceName: 'Full' });
  await on.to.publish('kept.txt', 'here', { tenant: 'full' });
  const page = await enter('/namespaces', { allow: [...allow, /^40[09] DELETE .*core\/namespace/] });
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'New namespace' }).click();
  const name = dialog.getByRole('textbox', { name: 'Name' });
  await name.fill('R&D');
  await name.press('Enter');
  await dialog.getByText('The name cannot contain @ # $ % ^ & or *.', { exact: true }).waitFor();
  assert.equal(await name.getAttribute('aria-invalid'), 'true');
  await page.reload();
  await page.getByRole('row', { name: /\bfull\b/ }).getByRole('button').click();
  await page.getByRole('menuitem', { name: 'Delete' }).click();
  await dialog.getByLabel('Type full to confirm').fill('full');
  await dialog.getByRole('button', { name: 'Delete' }).click();
  await page.getByText('This namespace is not empty (configs: 1, services: 0).').first().waitFor();
  await done(page);
});

test('the audit log lists actions and denied requests, and can be exported', { skip }, async () => {
  await fetch(`${on.server.local}v3/console/ext/session`, { method: 'POST', headers: { 'X-Console': '1' }, body: new URLSearchParams({ username: 'mallory', password: 'guessed' }) });
  await on.to.publish('audited.txt', 'one', { tenant: 'prod' });
  const page = await enter('/changes?show=audit');
  await page.getByLabel('Find by path or resource').fill('session');
  await page.getByRole('row', { name: /ext\/session.*(denied|failed)/ }).first().waitFor();
  await page.getByLabel('Find by path or resource').fill('audited.txt');
  await page.getByRole('row', { name: /v1\/cs\/configs/ }).getByRole('button').first().click();
  await page.getByRole('dialog').getByText('audited.txt').first().waitFor();
  await page.keyboard.press('Escape');
  const saved = page.waitForEvent('download');
  await page.getByRole('button', { name: 'CSV' }).click();
  const parts = [];
  for await (const part of await (await saved).createReadStream()) parts.push(part);
  assert.match(Buffer.concat(parts).toString(), /audited\.txt/);
  await done(page);
});

test('a user without permissions sees a notice on each page and no write controls', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'guest', password });
  await on.to.post('v1/auth/roles', { role: 'guests', username: 'guest' });
  await on.to.post('v1/auth/permissions', { role: 'guests', resource: 'prod:*:*', action: 'r' });
  const page = await on.open({ allow: [...allow, /^403 /] });
  await page.goto(at('/ns/prod/services'));
  await logIn(page, 'guest');
  await page.getByRole('heading', { level: 1, name: 'Services' }).waitFor();
  assert.equal(await page.getByRole('button', { name: 'New service' }).first().getAttribute('aria-disabled'), 'true');
  await page.goto(at('/changes'));
  await page.getByRole('button', { name: 'Deleted configs' }).waitFor();
  assert.equal(await page.getByRole('button', { name: 'Audit log' }).count(), 0);
  for (const path of ['/changes?show=audit', '/server', '/ns/public/configs/DEFAULT_GROUP/order.yaml']) {
    await page.goto(at(path));
    await page.getByText('Access denied').first().waitFor();
  }
  await done(page);
});

test('a list is denied, not empty, for a user who has just lost access', { skip }, async () => {
  const to = api(on.server.local, JSON.parse(await api(on.server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
  const permission = { role: 'leavers', resource: 'public:*:*', action: 'r' };
  await to.post('v1/auth/users', { username: 'leaver', password });
  await to.post('v1/auth/roles', { username: 'leaver', role: 'leavers' });
  await to.post('v1/auth/permissions', permission);
  const page = await on.open({ allow: [...allow, /^403 GET/] });
  await page.goto(at('/ns/public/configs'));
  await logIn(page, 'leaver');
  await page.getByRole('link', { name: 'order.yaml', exact: true }).waitFor();
  await to.delete('v1/auth/permissions', permission);
  await page.goto(at('/ns/public/configs?sort=size'));
  await page.getByRole('main').getByText('Access denied', { exact: true }).waitFor();
  await to.delete('v1/auth/users', { username: 'leaver' });
  await done(page);
});

test('rollouts, changes, deleted configs and callers are denied, not empty, for a user who has just lost access', { skip }, async () => {
  const permission = { role: 'movers', resource: 'quiet:*:*', action: 'r' };
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'quiet', namespaceName: 'Quiet' });
  await on.to.register('idle', '127.0.0.1', 1, { namespaceId: 'quiet', ephemeral: false });
  await on.to.post('v1/auth/users', { username: 'mover', password });
  await on.to.post('v1/auth/roles', { username: 'mover', role: 'movers' });
  for (const path of ['/ns/quiet/traffic', '/changes?ns=quiet', '/changes?show=deleted&ns=quiet', '/ns/quiet/services/DEFAULT_GROUP/idle?tab=callers']) {
    await on.to.post('v1/auth/permissions', permission);
    const page = await on.open({ allow: [...allow, /^403 /], settings: { live: false } });
    await page.goto(at('/settings'));
    await logIn(page, 'mover');
    await page.getByLabel('Code font size').waitFor();
    await on.to.delete('v1/auth/permissions', permission);
    await page.goto(at(path));
    await page.getByRole('main').getByText('Access denied', { exact: true }).first().waitFor();
    await done(page);
  }
  await on.to.delete('v1/auth/users', { username: 'mover' });
});

test('the name of a new user is trimmed, and the password is not', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'ann', password });
  const page = await enter('/access/users');
  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'New user' }).click();
  await dialog.getByLabel('Username').fill(' ann');
  await dialog.getByText('The user ann already exists.').waitFor();
  await dialog.getByLabel('Username').fill('carl ');
  for (const label of ['New password', 'Confirm password']) await dialog.getByLabel(label).fill(`${password} `);
  await dialog.getByRole('button', { name: 'Create' }).click();
  await page.getByText('carl created.').waitFor();
  await api(on.server.local).post('v1/auth/users/login', { username: 'carl', password: `${password} ` });
  await done(page);
});

test('the namespace form states the rule for names, and namespaces with one name are shown with their IDs', { skip }, async () => {
  for (const id of ['twin-a', 'twin-b']) await on.to.post('v1/console/namespaces', { customNamespaceId: id, namespaceName: 'Twin' });
  const page = await enter('/namespaces');
  const dialog = page.getByRole('dialog');
  const press = (name) => page.getByRole('button', { name, exact: true }).click();
  await page.getByRole('button', { name: 'Actions for Twin (twin-b)' }).waitFor();
  await press('New namespace');
  await dialog.getByRole('textbox', { name: 'Name' }).fill('R&D');
  await dialog.getByRole('alert').getByText('The name cannot contain @ # $ % ^ & or *.').waitFor();
  assert.ok(await dialog.getByRole('button', { name: 'Create' }).isDisabled());
  await press('Cancel');
  for (const [path, button] of [['/access/permissions', 'Grant permission'], ['/access/tokens', 'New token']]) {
    await page.goto(at(path));
    await press(button);
    assert.deepEqual(await dialog.getByLabel('Namespace').selectOption({ label: 'Twin (twin-b)' }), ['twin-b']);
    await press('Cancel');
  }
  await page.goto(at('/compare'));
  assert.deepEqual(await page.getByRole('main').locator('select').first().selectOption({ label: 'Twin (twin-b)' }), ['twin-b']);
  await page.goto(at('/ns/public/configs?q=order.yaml'));
  await page.getByRole('link', { name: 'order.yaml', exact: true }).waitFor();
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await page.getByRole('toolbar').getByRole('button', { name: 'Clone' }).click();
  assert.deepEqual(await dialog.getByLabel('Target namespace').selectOption({ label: 'Twin (twin-b)' }), ['twin-b']);
  await page.goto(at('/teams'));
  await press('New team');
  await dialog.getByLabel('Add a namespace').fill('Twin');
  await dialog.getByText('Enter one of their IDs: twin-a, twin-b').waitFor();
  await done(page);
});

test('the code font size can be typed digit by digit', { skip }, async () => {
  const page = await enter('/settings');
  const size = page.getByLabel('Code font size');
  await size.selectText();
  await page.keyboard.type('1');
  await page.getByText('Enter a whole number from 10 to 24.').waitFor();
  await page.keyboard.type('4');
  assert.equal(await size.inputValue(), '14');
  await page.waitForFunction(() => JSON.parse(localStorage.getItem('nc.settings')).editorSize === 14);
  await done(page);
});

test('an expired password is replaced, and the login continues with the new password', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'otto', password });
  const page = await on.open({ allow: [...allow, /^403 /] });
  const expired = { status: 403, json: { code: 403, message: 'password expired', error: { key: 'password_expired' } } };
  await page.route(/ext\/session$/, (route) => route.fulfill(expired), { times: 1 });
  await page.goto(at('/settings'));
  await logIn(page, 'otto');
  for (const label of ['New password', 'Confirm password']) await page.getByLabel(label).fill(`${password}-new`);
  await page.getByRole('button', { name: 'Change password and log in' }).click();
  await page.getByRole('button', { name: 'Account otto' }).waitFor();
  await done(page);
});
