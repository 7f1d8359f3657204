// Tests that the rule forms publish the format that clients read, and preserve changes by other writers.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { accessibilityInThemes, settled, visit } from './browser.mjs';
import { lacking, long, target } from './need.mjs';
import { api } from './seed.mjs';
import { root } from './server.mjs';
import { done, password, stage } from './stage.mjs';
import { eventually, timed } from './wait.mjs';

const rule = 'v3/admin/governance/rule';
const group = 'SENTINEL_GROUP';
const examples = readFileSync(`${root}/service/governance/rules/testdata/examples.txt`, 'utf8').split('\n-- ').slice(1).map((text) => /^\S+ (?<dataId>\S+)\n(?<content>.*)/s.exec(text).groups);
const loggedIn = async (server, username) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username, password })).accessToken);

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true', 'pharos.console.mask': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const to = await loggedIn(server, 'nacos');
    for (const example of examples) await to.post('v1/cs/configs', { group: 'G', ...example });
    await to.post('v1/console/namespaces', { customNamespaceId: 'live', namespaceName: 'live' });
    await to.put('v3/console/ext/namespace/policy', { namespaceId: 'live', protected: true });
    await to.post('v1/ns/service', { namespaceId: 'live', serviceName: 'orders' });
    return to;
  },
});
const { skip, at } = on;

async function enter(path, options) {
  const page = await on.open(options);
  await page.request.post(`${on.server.outside}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username: 'nacos', password }, failOnStatusCode: true });
  await visit(page, at(path));
  return [page, page.getByRole('dialog')];
}

const press = (within, name) => within.getByRole('button', { name, exact: true }).click();
const stored = async (dataId, tenant = '') => JSON.parse(await on.to.get('v1/cs/configs', { tenant, group, dataId }));

async function fill(within, fields) {
  for (const [name, value] of Object.entries(fields)) await within.getByRole('textbox', { name, exact: true }).or(within.getByRole('combobox', { name, exact: true })).fill(value);
}

test('a user goes from a service page to limiting its callers, in a protected namespace', { skip }, async () => {
  const [page, dialog] = await enter('/ns/live/services/DEFAULT_GROUP/orders');
  await page.getByRole('tab', { name: 'Traffic' }).click();
  const preset = page.getByRole('button', { name: 'Reject calls to orders in Sentinel' });
  await page.getByText('This service has no Sentinel or Dubbo rules.').waitFor();
  assert.equal(await preset.count(), 0);
  await press(page, 'Add a rule');
  await preset.click();
  await fill(dialog, { Resource: '/orders', Callers: 'web, billing' });
  await press(dialog, 'Review and publish');
  await dialog.getByText('Remove the spaces').waitFor();
  await fill(dialog, { Callers: 'web,billing' });
  await press(dialog, 'Review and publish');
  await dialog.locator('input[required]').fill('live');
  await press(dialog, 'Publish');
  await page.getByRole('link', { name: 'Raw text' }).waitFor();
  assert.deepEqual(await stored('orders-authority-rules', 'live'), [{ resource: '/orders', strategy: 0, limitApp: 'web,billing' }]);
  await assert.rejects(on.to.post(rule, { namespaceId: 'live', groupName: group, dataId: 'orders-authority-rules', content: '[]', expect: 'any' }), /protected/);
  await press(page, 'Delete');
  await dialog.locator('input[required]').fill('live');
  await press(dialog, 'Delete');
  await page.getByText('No rules yet').waitFor();
  assert.deepEqual(await accessibilityInThemes(page), []);
  await done(page);
});

test('a service shows presets only for the frameworks that it uses', { skip }, async () => {
  await on.to.post('v1/ns/instance', { namespaceId: 'live', serviceName: 'stock', ip: '10.0.0.1', port: 20880, metadata: 'dubbo.metadata.storage-type=local' });
  const [page] = await enter('/ns/live/services/DEFAULT_GROUP/stock?tab=traffic');
  const presets = page.getByRole('group', { name: 'Common tasks' });
  await presets.getByText('Dubbo', { exact: true }).first().waitFor();
  assert.equal(await presets.getByText('Sentinel', { exact: true }).count(), 0);
  await done(page);
});

test('a new rule is validated and published, and does not overwrite a concurrent change', { skip }, async () => {
  const [page, dialog] = await enter('/ns/public/rules', { allow: [/^409 /] });
  await press(page, 'New rule');
  await dialog.getByLabel('Kind').selectOption('sentinel-degrade');
  await fill(dialog, { Application: 'cart' });
  await press(dialog, 'Continue');
  await page.getByLabel('Breaker strategy').selectOption('1');
  await fill(page, { Resource: 'pay', 'Error ratio (0–1)': '50' });
  await press(page, 'Review and publish');
  await page.getByText('Must be at most 1').waitFor();
  await page.getByLabel('Resource', { exact: true }).hover();
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  await fill(page, { 'Error ratio (0–1)': '' });
  await page.keyboard.type('0.05');
  await press(page, 'Review and publish');
  await press(dialog, 'Publish');
  await dialog.waitFor({ state: 'detached' });
  assert.deepEqual(await stored('cart-degrade-rules'), [{ resource: 'pay', grade: 1, count: 0.05, timeWindow: 10 }]);

  await fill(page, { Resource: 'mine' });
  await press(page, 'Review and publish');
  await dialog.getByRole('group', { name: 'Changed values' }).getByText('mine').waitFor();
  await on.to.post('v1/cs/configs', { group, dataId: 'cart-degrade-rules', content: '[]' });
  await press(dialog, 'Publish');
  await dialog.getByText('Another user has changed').waitFor();
  await press(dialog, 'Cancel');
  await press(page, 'Review and publish');
  await page.getByText('Another user changed this to “[]”.').waitFor();
  await press(page, 'Keep their value');
  await page.getByRole('group', { name: 'Rule 1' }).waitFor({ state: 'detached' });
  assert.deepEqual(await stored('cart-degrade-rules'), []);
  await done(page);
});

test('a repeated key or a value without a key is not published', { skip }, async () => {
  const [page, dialog] = await enter('/ns/public/rules/G/com.example.Orders::.configurators');
  const parameters = page.getByRole('group', { name: 'Parameters' });
  await parameters.getByLabel('Key 1').fill('retries');
  for (const [key, message] of [['retries', 'The key “retries” is listed twice.'], ['', 'Each value needs a key.']]) {
    await parameters.getByLabel('Key 2').fill(key);
    await parameters.locator('..').getByText(message).waitFor();
    const [response] = await Promise.all([page.waitForResponse(/rule\/preview/), press(page, 'Review and publish')]);
    assert.notDeepEqual((await response.json()).data.problems, []);
    await settled(page);
  }
  await parameters.getByLabel('Key 2').fill('cache');
  await press(page, 'Review and publish');
  await dialog.getByRole('button', { name: 'Publish', exact: true }).waitFor();
  await done(page);
});

const leaves = (value, path = '') => (value && typeof value === 'object' ? Object.entries(value).flatMap(([key, one]) => leaves(one, `${path}/${key}`)) : [`${path}=${JSON.stringify(value)}`]);

// Together, these rules cover every field type. Set ALL_RULES=1 to test all rule kinds.
const varied = ['shop-flow-rules', 'com.example.Orders::.configurators', 'shop.script-router', 'shop.MESHAPPRULE', 'edge.yaml'];

test('a form changes one field and keeps the others, in Chinese on a phone', { skip }, async () => {
  const [page] = await enter('/ns/public/rules', { settings: { language: 'zh', theme: 'dark' }, viewport: { width: 360, height: 740 } });
  for (const dataId of process.env.ALL_RULES ? examples.map((one) => one.dataId) : varied) {
    await page.getByRole('link', { name: dataId, exact: true }).click();
    await page.getByRole('heading', { name: dataId }).waitFor();
    await page.locator('main input:not([value=""])').first().fill(dataId.includes('condition') ? '=> a=7' : '7');
    assert.ok(await page.evaluate(() => [document.documentElement, document.querySelector('main')].every((one) => one.scrollWidth <= one.clientWidth)), `${dataId} fits`);
    const [answer] = await Promise.all([page.waitForResponse(/rule\/preview/), page.locator('main button:has(.lucide-send)').click()]);
    const after = leaves((await answer.json()).data.value);
    const before = leaves(JSON.parse(await on.to.get(rule, { groupName: 'G', dataId })).data.value).filter((leaf) => !leaf.endsWith('=null')); // publishing omits nulls
    assert.deepEqual([after.length, before.filter((leaf) => !after.includes(leaf)).length], [before.length, 1], dataId);
    await press(page.getByRole('dialog'), '发布');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await page.goBack();
  }
  await done(page);
});

test('a rule uses the permissions and secret masking of its config', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'team', password });
  await on.to.post('v1/auth/roles', { role: 'team', username: 'team' });
  await on.to.post('v1/auth/permissions', { role: 'team', resource: 'public:TEAM:*', action: 'r' });
  await on.to.post('v1/auth/permissions', { role: 'team', resource: 'public:G:*', action: 'w' });
  await on.to.post('v1/cs/configs', { group: 'TEAM', dataId: 'own.yaml', content: 'password: hunter2\nspring.cloud.gateway.routes: []\n' });
  const team = await loggedIn(on.server, 'team');
  const own = { groupName: 'TEAM', dataId: 'own.yaml', content: '[]', expect: 'any' };
  assert.deepEqual(JSON.parse(await team.get(`${rule}/list`, {})).data.pageItems.map((row) => row.dataId), ['own.yaml']);
  assert.doesNotMatch((await team.get(rule, own)) + (await team.post(`${rule}/preview`, own)), /hunter2/);
  await assert.rejects(team.post(rule, own), /403/);
  await assert.rejects(team.post(rule, { ...own, groupName: 'G', dataId: 'edge.yaml' }), /403/);
  await assert.rejects(team.get(rule, { group: 'TEAM', groupName: 'G', dataId: 'edge.yaml' }), /40[03]/);
  await assert.rejects(on.to.post(rule, { ...own, expect: '' }), /set expect/);
});

const built = `${root}/.bin/integrations/java/rules`;
// test/integrations checks that Sentinel applies rules from the API, and the tests above that the editor calls that
// API.
const unbuilt = timed || long ? !existsSync(`${built}/sentinel/built`) && lacking('the application of make integrations-prepare PRODUCTS=rules-sentinel') : target('test-long');

test('speed: a Sentinel application applies the rules from the editor', { skip: skip || unbuilt }, async (t) => {
  const work = mkdtempSync(`${tmpdir()}/sentinel-`);
  const env = { ...process.env, OUT: built, WORK: work, NAME: 'real', PORT: '0', RESOURCE: 'pay', NACOS_ADDR: new URL(on.server.local).host, NACOS_USERNAME: 'nacos', NACOS_PASSWORD: password };
  const java = spawn('./run', ['sentinel', 'SentinelRules'], { cwd: `${root}/test/integrations/java/rules`, env, stdio: ['pipe', 'pipe', 'ignore'] });
  const ended = once(java, 'exit');
  t.after(async () => {
    java.kill('SIGKILL');
    await ended;
    rmSync(work, { recursive: true });
  });
  const lines = [];
  createInterface(java.stdout).on('line', (line) => lines.push(line));
  const says = (line) => eventually(line, () => lines.includes(line));
  await says('@ calls passed');
  const [page, dialog] = await enter(`/ns/public/rules/${group}/real-flow-rules`);
  await fill(page, { Resource: 'pay', Threshold: '3' });
  await press(page, 'Review and publish');
  await press(dialog, 'Publish');
  const start = Date.now();
  await says('@ calls FlowException');
  const took = Date.now() - start;
  t.diagnostic(`obeyed after ${took} ms`);
  if (timed) assert.ok(took < 2000);
  await done(page);
});
