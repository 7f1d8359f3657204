// Tests the change history page, where an operator finds and undoes the changes behind an incident.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibility, settled, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { done, password, stage } from './stage.mjs';
import { eventually } from './wait.mjs';

const config = (dataId, tenant = 'prod') => ({ tenant, group: 'G', dataId });
const order = { namespaceId: 'prod', serviceName: 'order' };
const instance = (ip) => ({ ...order, ip, port: 8080 });
const logIn = async (server, username) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username, password })).accessToken);

const conflict = /^409 POST .*undo\/dry-run$/;

let li;
const on = stage({
  settings: { 'pharos.auth.admin.password': password, 'nacos.core.auth.enabled': 'true' },
  fill: async (server) => {
    const to = await logIn(server, 'nacos');
    for (const id of ['prod', 'other']) await to.post('v1/console/namespaces', { customNamespaceId: id, namespaceName: id });
    await to.post('v1/auth/users', { username: 'li', password });
    await to.post('v1/auth/roles', { username: 'li', role: 'ops' });
    await to.post('v1/auth/permissions', { role: 'ops', resource: 'prod:*:*', action: 'rw' });
    for (const dataId of ['app.yaml', 'old.yaml']) await to.post('v1/cs/configs', { ...config(dataId), type: 'yaml', content: 'port: 80\npassword: hunter2\n' });
    for (const ip of ['127.0.0.2', '127.0.0.3']) await to.post('v1/ns/instance', { ...instance(ip), metadata: '{"preserved.heart.beat.timeout":"900000","preserved.ip.delete.timeout":"900000"}' });
    li = await logIn(server, 'li');
    return to;
  },
});
const { skip, at } = on;

async function enter(username, path, options) {
  const page = await on.open(options);
  await page.request.post(`${on.server.outside}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username, password }, failOnStatusCode: true });
  await visit(page, at(path));
  return page;
}

async function inspect(page) {
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  assert.ok(await page.evaluate(() => [document.documentElement, document.querySelector('main')].every((one) => one.scrollWidth <= one.clientWidth)));
}

const press = (within, name) => within.getByRole('button', { name, exact: true }).click();
const content = (dataId) => on.to.get('v1/cs/configs', config(dataId));
const waiting = async () => JSON.parse(await on.to.get('v3/admin/cs/draft/list', { all: true, pageNo: 1, pageSize: 9 })).data.pageItems;

test('the changes behind an incident are found and undone on one page, with approval for configs', { skip }, async () => {
  const page = await enter('nacos', `/changes?from=${Date.now()}`);
  const dialog = page.getByRole('dialog');
  await li.post('v1/cs/configs', { ...config('app.yaml'), type: 'yaml', content: 'port: 0\npassword: hunter2\n' });
  await li.delete('v1/cs/configs', config('old.yaml'));
  await li.post('v1/cs/configs', { ...config('order-flow-rules'), group: 'SENTINEL_GROUP', content: '[]' });
  await li.put('v1/ns/instance', { ...instance('127.0.0.2'), enabled: false });
  await li.put('v1/ns/instance', { ...instance('127.0.0.3'), weight: 0 });
  await li.put('v3/admin/governance/intention', { ...order, mode: 'enforce', default: 'allow', deny: 'app:billing' });
  await on.to.post('v1/auth/permissions', { role: 'ops', resource: 'other:*:*', action: 'w' });
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'prod', approvers: '' });
  await on.to.put('v3/console/ext/namespace/policy', { namespaceId: 'prod', protected: true });
  const list = page.getByRole('list', { name: 'Changes' });
  const incident = [
    'li changed the config app.yaml', 'li deleted the config old.yaml', 'li added the rule order-flow-rules', 'li disabled 127.0.0.2:8080 of order',
    'li changed the weight of 127.0.0.3:8080 in order from 1 to 0', 'li denied billing access to order', 'nacos granted the role ops write access to other',
  ];
  for (const sentence of incident) await list.getByRole('checkbox', { name: `Select ${sentence}` }).click();
  await list.getByText(incident[0]).click();
  await list.getByText('port: 80').waitFor();
  assert.doesNotMatch(await list.innerText(), /hunter2|logged in/);
  await inspect(page);

  await press(page, 'Undo selected');
  await dialog.getByRole('textbox', { name: /prod/ }).fill('prod');
  await inspect(page);
  await press(dialog, 'Undo and submit for approval');
  await dialog.getByText('Not undone yet: waiting for approval').waitFor();
  assert.equal(await dialog.getByRole('alert').count(), 0);
  await inspect(page);
  const { hosts } = JSON.parse(await on.to.get('v1/ns/instance/list', { ...order, app: 'billing' }));
  assert.deepEqual(hosts.map((one) => one.weight), [1, 1]);
  assert.match(await content('app.yaml'), /port: 0/);
  await dialog.getByRole('link', { name: 'Open change request' }).click();
  await page.getByText('port: 80').first().waitFor();
  assert.doesNotMatch(await page.getByRole('main').innerText(), /hunter2/);
  await visit(page, at('/ns/public/drafts?in=all'));
  await page.getByRole('link', { name: /^Change to .* and 2 more$/ }).waitFor();
  await inspect(page);
  await li.post('v3/admin/cs/draft/approve', { draftId: (await waiting())[0].draftId });
  for (const dataId of ['app.yaml', 'old.yaml']) assert.match(await content(dataId), /port: 80/);
  await on.to.put('v3/console/ext/namespace/policy', { namespaceId: 'prod', protected: false });
  await visit(page, at('/changes?ns=prod'));
  await list.getByText('approved by li').waitFor();
  await inspect(page);
  assert.equal(await list.getByText(/created the config old.yaml/).count(), 1); // the second creation is part of the approved change request
  await done(page);
});

test('a team member undoes a change together with a later change, in Chinese on a phone', { skip }, async () => {
  for (const weight of [5, 7]) await li.put('v1/ns/instance', { ...instance('127.0.0.3'), weight });
  const page = await enter('li', '/changes', { settings: { language: 'zh', theme: 'dark' }, viewport: { width: 390, height: 800 }, allow: [conflict] });
  const dialog = page.getByRole('dialog');
  assert.doesNotMatch(await page.getByRole('list', { name: '变更' }).innerText(), /角色/);
  await inspect(page);
  await page.getByRole('button', { name: /^撤销：.*从 1 改为 5/ }).click();
  await dialog.getByText('一并撤销此后的 1 项变更').click();
  await inspect(page);
  await press(dialog, '撤销');
  await page.getByText('已撤销 2 项变更').waitFor();
  assert.equal(JSON.parse(await on.to.get('v1/ns/instance', instance('127.0.0.3'))).weight, 1);
  await done(page);
});

test('intentions and their rules are undone in one change request', { skip }, async () => {
  await on.to.delete('v3/admin/cs/draft/policy', { namespaceId: 'prod' });
  await li.put('v3/admin/governance/intention', { ...order, mode: 'enforce', default: 'deny', allow: 'app:web', dubbo: 'order' });
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'prod', approvers: '' });
  const page = await enter('li', '/changes');
  assert.equal(await page.getByText('condition-router').count(), 0);
  await press(page, 'Undo: li allowed only web to access order');
  await press(page.getByRole('dialog'), 'Submit for approval');
  await page.getByRole('link', { name: 'Open change request' }).click();
  await page.getByText(/remove the intentions of/).waitFor();
  await inspect(page);
  await press(page, 'Withdraw');
  await press(page.getByRole('dialog'), 'Withdraw');
  await page.getByText('Withdrawn', { exact: true }).waitFor();
  await done(page);
});

test('point-in-time restore submits the selected rows, and a config page undoes the last change', { skip }, async () => {
  await on.to.delete('v3/admin/cs/draft/policy', { namespaceId: 'prod' });
  await on.to.post('v3/console/ext/backups', {});
  for (const dataId of ['app.yaml', 'old.yaml']) await li.post('v1/cs/configs', { ...config(dataId), content: 'port: 1\n' });
  await li.put('v1/ns/instance', { ...instance('127.0.0.2'), enabled: false });
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'prod', approvers: '' });
  const page = await enter('nacos', '/backups');
  const dialog = page.getByRole('dialog');
  await inspect(page);
  await press(page, 'Restore…');
  await page.getByRole('main').getByLabel('Namespace', { exact: true }).selectOption('prod');
  await page.getByRole('checkbox', { name: 'Select app.yaml' }).click();
  await page.getByRole('link', { name: 'Review those changes' }).waitFor();
  await inspect(page);
  await press(page, 'Restore selected (1)');
  await press(dialog, 'Submit for approval');
  await page.getByRole('button', { name: 'Withdraw' }).waitFor();
  assert.deepEqual((await waiting()).map((one) => one.configs.map(({ dataId }) => dataId)), [['app.yaml']]);

  for (const text of ['a: 1\nb: 1\nc: 1', 'a: 2\nb: 1\nc: 1', 'a: 2\nb: 1\nc: 2']) await on.to.post('v1/cs/configs', { ...config('free.yaml', 'other'), content: text });
  await visit(page, at('/ns/other/configs/G/free.yaml?tab=history'));
  await page.getByRole('tabpanel').getByRole('button', { name: /nacos/ }).nth(1).click(); // an older version
  await page.locator('.cm-line', { hasText: 'a: 1' }).waitFor();
  await press(page, 'Undo this change');
  await dialog.getByText('nacos changed the config free.yaml').waitFor();
  await press(dialog, 'Undo');
  await page.getByText('1 change undone.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', config('free.yaml', 'other')), 'a: 1\nb: 1\nc: 2');
  await visit(page, at('/changes?show=deleted&q=free'));
  await on.to.delete('v1/cs/configs', config('free.yaml', 'other'));
  await page.getByRole('row', { name: /free\.yaml.*other/ }).waitFor();
  await done(page);
});

test('the link of a change notification opens the diff', { skip }, async () => {
  for (const text of ['size: small', 'size: large']) await on.to.post('v1/cs/configs', { ...config('linked.yaml', 'other'), content: text });
  const [{ id, at: time }] = JSON.parse(await on.to.get('v3/console/ext/timeline', { name: 'linked.yaml' })).data.items;
  const page = await enter('nacos', `/changes?from=${time - 1000}&name=linked.yaml&ns=other&open=${id}&to=${time + 1000}`);
  await page.getByText('large').first().waitFor();
  await done(page);
});

test('the custom range uses the displayed time zone, and names it', { skip }, async () => {
  for (const [utc, zone, hour] of [[true, 'UTC', '04'], [false, 'Asia/Shanghai', '12']]) {
    const page = await enter('nacos', `/changes?from=${Date.UTC(2026, 0, 1, 4)}`, { settings: { utc }, timezoneId: 'Asia/Shanghai' });
    await page.getByRole('main').getByText(zone, { exact: true }).waitFor();
    assert.equal(await page.getByLabel('From', { exact: true }).inputValue(), `2026-01-01T${hour}:00`);
    await page.getByLabel('To', { exact: true }).fill(`2026-01-02T${hour}:00`);
    await page.waitForURL((url) => url.hash.includes(`to=${Date.UTC(2026, 0, 2, 4)}`));
    await done(page);
  }
});

test('an undo keeps later changes to other lines, shows a conflict, and says when it deletes', { skip }, async () => {
  const name = config('merge.yaml', 'other');
  for (const text of ['a: 1\nb: 1\nc: 1\n', 'a: 2\nb: 1\nc: 1\n', 'a: 2\nb: 1\nc: 2\n', 'a: 2\nb: 1\nc: 3\n']) await on.to.post('v1/cs/configs', { ...name, type: 'yaml', content: text });
  await on.to.post('v1/cs/configs', { ...config('new.yaml', 'other'), content: 'a: 1' });
  const page = await enter('nacos', '/changes?ns=other', { allow: [conflict] });
  const dialog = page.getByRole('dialog');
  const undo = page.getByRole('button', { name: 'Undo: nacos changed the config merge.yaml' });
  await undo.nth(1).click();
  await dialog.getByRole('definition').getByText('c: 3').waitFor();
  await dialog.getByRole('definition').getByText('c: 1').waitFor();
  assert.match(await dialog.getByRole('link', { name: 'Open editor' }).getAttribute('href'), /merge\.yaml\/edit$/);
  assert.ok(await dialog.getByRole('button', { name: 'Undo', exact: true }).isDisabled());
  await press(dialog, 'Cancel');

  await undo.nth(2).click();
  await dialog.getByText('Later changes to other lines are kept.').waitFor();
  await press(dialog, 'Undo');
  await dialog.waitFor({ state: 'detached' });
  assert.equal(await on.to.get('v1/cs/configs', name), 'a: 1\nb: 1\nc: 3\n');

  await press(page, 'Undo: nacos created the config new.yaml');
  await press(dialog, 'Delete config');
  await page.getByText('nacos deleted the config new.yaml', { exact: true }).waitFor();
  await done(page);
});

test('one namespace selector keeps the open config, and scopes lists, Overview and the filters of Changes', { skip }, async () => {
  for (const ns of ['public', 'other']) {
    for (const dataId of ['both.yaml', `gone-${ns}`]) await on.to.post('v1/cs/configs', { ...config(dataId, ns), content: `in: ${ns}` });
    await on.to.delete('v1/cs/configs', config(`gone-${ns}`, ns));
  }
  await on.to.put('v3/console/ext/namespace/policy', { namespaceId: 'other', color: 'red' });
  const page = await enter('nacos', '/ns/public/configs/G/both.yaml?tab=history');
  const main = page.getByRole('main');
  const go = (name) => page.getByRole('navigation', { name: 'Main navigation' }).getByRole('link', { name }).click();
  const select = async (...texts) => {
    await page.getByRole('button', { name: 'switch namespace' }).click();
    for (const text of texts) {
      await page.getByLabel('Find a namespace').fill(text);
      await page.keyboard.press('Enter');
    }
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  };
  await select('p', 'oth'); // "p" has two matches, so Enter does nothing
  await page.waitForURL(/ns\/other\/configs\/G\/both\.yaml\?tab=history$/);
  await main.getByText('in: other').first().waitFor();

  await go('Overview');
  await main.getByText(/deleted.*gone-other/).waitFor();
  await page.locator('[data-band=red]').waitFor();
  assert.equal(await main.getByText('gone-public').count(), 0);
  await go('Changes');
  await press(page, 'Deleted configs');
  await main.getByRole('row', { name: /gone-other/ }).waitFor();
  assert.equal(await main.getByText('gone-public').count(), 0);
  await select('all');
  await main.getByRole('row', { name: /gone-public/ }).waitFor();
  await page.locator('[data-band]').waitFor({ state: 'detached' });
  await inspect(page);
  await press(page, 'Audit log');
  await main.getByRole('row', { name: /gone-public/ }).first().waitFor();

  await visit(page, at('/ns/other/configs?q=both'));
  await select('all');
  await page.waitForURL(/configs\?q=both&in=all$/);
  await main.getByRole('row', { name: /both\.yaml/ }).nth(1).waitFor();
  await done(page);
});

test('a change of tags, a cleared switch and a repeated grant are described as they happened', { skip }, async () => {
  for (const config_tags of ['red', 'blue']) await on.to.post('v1/cs/configs', { ...config('tagged.yaml', 'other'), type: 'yaml', content: 'a: 1', config_tags });
  for (const value of ['UP', 'null']) await on.to.put('v1/ns/operator/switches', { entry: 'overriddenServerStatus', value });
  await on.to.post('v3/auth/permission', { role: 'ops', resource: 'prod:*:*', action: 'rw' });
  const page = await enter('nacos', '/changes');
  for (const text of ['changed the config tagged.yaml: tags red → blue', 'set the switch overriddenServerStatus to UP', 'cleared the switch overriddenServerStatus']) {
    await page.getByText(`nacos ${text}`).first().waitFor();
  }
  assert.equal(await page.getByText(/called POST .*permission/).count(), 0);
  await visit(page, at('/ns/other/configs/G/tagged.yaml?tab=history'));
  await page.getByRole('button', { name: /Content unchanged/ }).waitFor();
  await page.getByRole('definition').filter({ hasText: 'red → blue' }).waitFor();
  await done(page);
});

test('restoring a config into a deleted namespace warns', { skip }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'closed', namespaceName: 'closed' });
  await on.to.post('v1/cs/configs', { ...config('orphan.yaml', 'closed'), content: 'a: 1' });
  await on.to.delete('v1/cs/configs', config('orphan.yaml', 'closed'));
  await on.to.delete('v1/console/namespaces', { namespaceId: 'closed' });
  const page = await enter('nacos', '/changes?show=deleted&q=orphan');
  await page.getByRole('button', { name: 'Restore…' }).click();
  await page.getByRole('dialog').getByText('The namespace closed does not exist.').waitFor();
  await done(page);
});

test('a user of one namespace does not get the server’s total counts', { skip }, async () => {
  const seriesOf = async (user) => Object.keys(JSON.parse(await user.get('v3/console/ext/metrics')).data.series);
  await eventually('the first sample', async () => (await seriesOf(on.to)).includes('instances.serving'));
  const visible = await seriesOf(li);
  assert.ok(visible.includes('cpu'));
  assert.deepEqual(visible.filter((name) => /instances|services|configs|clients/.test(name)), []);
  const page = await enter('li', '/cluster/charts');
  await settled(page);
  await done(page);
});
