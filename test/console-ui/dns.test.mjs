// Tests that resolvers receive the DNS records set in the console, and that concurrent edits are not lost.
import assert from 'node:assert/strict';
import { Resolver } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { accessibilityInThemes, settled, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { dnsPort } from './server.mjs';
import { done, password, stage } from './stage.mjs';

const dns = 'v3/admin/dns';
const resolver = new Resolver();
const port = await dnsPort();
resolver.setServers([`127.0.0.1:${port}`]);

const on = stage({
  oneNode: 'shows the DNS address of one node',
  settings: { 'nacos.core.auth.enabled': 'true', 'pharos.dns.port': port },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const to = api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
    await to.post(`${dns}/zone/import`, { zone: 'files.test', content: 'db A 127.0.0.1 ; pharos: check=tcp:1\nold A 192.0.2.1\n' }); // nothing listens on port 1
    return to;
  },
});
const { skip, at } = on;

async function enter(path, username = 'nacos', allow = [/^40[09] .*admin\/dns\//]) {
  const page = await on.open({ allow });
  await page.request.post(`${on.server.outside}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username, password }, failOnStatusCode: true });
  await visit(page, at(path));
  return [page, page.getByRole('dialog')];
}

const press = (within, name) => within.getByRole('button', { name, exact: true }).click();

async function fill(within, fields) {
  for (const [label, value] of Object.entries(fields)) await within.getByLabel(label, { exact: true }).fill(value);
}

async function choose(page, menu, name) {
  await press(page, menu);
  await page.getByRole('menuitem', { name }).click();
}

async function finish(dialog, name) {
  await press(dialog, name);
  await dialog.waitFor({ state: 'detached' });
}

async function accessible(page) {
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
}

test('records created in the console resolve, a conflict loses neither change, and the lookup tool applies views', { skip }, async () => {
  const [page, dialog] = await enter('/dns');
  await page.getByRole('navigation').getByRole('link', { name: 'DNS' }).waitFor();
  await page.getByText(`This node serves DNS at 127.0.0.1, port ${port}.`).waitFor();
  await press(page, 'New zone');
  await fill(dialog, { Domain: 'Shop.test.' });
  await finish(dialog, 'Create');
  await press(page, 'New record');
  await fill(dialog, { Name: 'www', 'IPv4 address': '192.0.2', View: '127.0.0.0/8 10.1.0.0/16' });
  await dialog.getByRole('alert').getByText('Enter an IPv4 address').waitFor();
  await accessible(page);
  await fill(dialog, { 'IPv4 address': '192.0.2.7' });
  await finish(dialog, 'Save');
  assert.deepEqual(await resolver.resolve4('www.shop.test'), ['192.0.2.7']);

  await choose(page, 'Actions for www A 192.0.2.7', 'Edit');
  await fill(dialog, { 'IPv4 address': '192.0.2.8', 'TTL in seconds': '5' });
  const [{ id }] = JSON.parse(await on.to.get(`${dns}/zone`, { zone: 'shop.test' })).data.records;
  await on.to.put(`${dns}/record`, { zone: 'shop.test', id, ttl: 7 });
  await press(dialog, 'Save');
  await dialog.getByText('Another user changed this to “7”. Save again to replace it with “5”.').waitFor();
  await press(dialog, 'Keep their value');
  await finish(dialog, 'Save');
  assert.deepEqual(await resolver.resolve4('www.shop.test', { ttl: true }), [{ address: '192.0.2.8', ttl: 7 }]);

  await press(page, 'New record');
  await dialog.getByLabel('Type').selectOption('SRV');
  await fill(dialog, { Name: '_web._tcp', Port: '8080', 'Target (full domain name)': 'www.shop.test' });
  await finish(dialog, 'Save');
  assert.deepEqual((await resolver.resolveSrv('_web._tcp.shop.test')).map((one) => [one.priority, one.weight, one.port, one.name]), [[0, 10, 8080, 'www.shop.test']]);
  await choose(page, /^Actions for _web/, 'Delete');
  await finish(dialog, 'Delete');
  await assert.rejects(resolver.resolveSrv('_web._tcp.shop.test'), { code: 'ENOTFOUND' });

  await choose(page, 'Actions for www A 192.0.2.8', 'Look up');
  for (const [client, shown] of [['10.2.0.1', 'NXDOMAIN'], ['10.1.0.1', '192.0.2.8']]) {
    await fill(page, { 'Client address': client });
    await press(page, 'Look up');
    await settled(page);
    await page.getByText(shown).waitFor();
  }
  await accessible(page);
  await done(page);
});

test('a fully qualified name does not get the zone appended again, and is displayed in full', { skip }, async () => {
  await on.to.post(`${dns}/zone`, { zone: 'corp.test' });
  const [page, dialog] = await enter('/dns/corp.test');
  await page.getByRole('button', { name: 'New record' }).first().click();
  await fill(dialog, { Name: 'db.corp.test', 'IPv4 address': '127.0.0.5' });
  await dialog.getByText('db.corp.test', { exact: true }).waitFor();
  await finish(dialog, 'Save');
  await page.getByRole('cell', { name: 'db.corp.test', exact: true }).waitFor();
  assert.deepEqual(await resolver.resolve4('db.corp.test'), ['127.0.0.5']);
  await on.to.delete(`${dns}/zone`, { zone: 'corp.test' });
  await done(page);
});

test('a record gets a health check, and a phone shows its weight', { skip }, async () => {
  await on.to.post(`${dns}/zone`, { zone: 'phone.test' });
  const [page, dialog] = await enter('/dns/phone.test');
  await page.setViewportSize({ width: 390, height: 800 });
  await press(page, 'New record');
  await fill(dialog, { Name: 'www', 'IPv4 address': '127.0.0.1', Weight: '3' });
  await dialog.getByLabel('Health check').selectOption('HTTP');
  await dialog.getByText('Enter a whole number from 1 to 65535.').waitFor();
  await fill(dialog, { Port: '1' });
  await dialog.getByLabel('Path').pressSequentially('health');
  await finish(dialog, 'Save');
  await page.getByRole('row', { name: /Check http:1\/health/ }).getByText('Weight 3').waitFor();
  await on.to.delete(`${dns}/zone`, { zone: 'phone.test' });
  await done(page);
});

test('a failing health check shows its cause; a zone is exported, merged, replaced, configured and deleted', { skip }, async () => {
  const [page, dialog] = await enter('/dns/files.test?failing=1');
  await page.getByRole('row', { name: /Check tcp:1 is failing.*connection refused/ }).waitFor();
  await page.getByText('1–1 of 1').waitFor();
  await accessible(page);
  await page.getByLabel('Failing checks only').click();
  const [download] = await Promise.all([page.waitForEvent('download'), choose(page, 'More actions', 'Export')]);
  assert.equal(download.suggestedFilename(), 'files.test.zone');
  const preview = async () => {
    await press(dialog, 'Preview');
    await dialog.getByText('Import preview').waitFor();
    return dialog.locator('dd').allTextContents();
  };

  await press(page, 'Import');
  await fill(dialog, { 'Zone file': 'a A 192.0.2.2\nb NS ns.example.\n' });
  await press(dialog, 'Preview');
  await dialog.getByText('line 2: delegations are not supported').waitFor();
  await fill(dialog, { 'Zone file': '$GENERATE 1-4998 host$ A 192.0.2.2\n' });
  assert.deepEqual(await preview(), ['4,998', '0', '0', '0']);
  await assert.rejects(resolver.resolve4('host1.files.test'), { code: 'ENOTFOUND' });
  await finish(dialog, 'Import');
  await page.getByText('1–50 of 5,000').waitFor();
  await fill(page, { 'Name, value or network': 'HOST4998.files' });
  await page.getByText('1–1 of 1').waitFor();

  await press(page, 'Import');
  await dialog.locator('[type=file]').setInputFiles({ name: 'files.test.zone', mimeType: 'text/plain', buffer: readFileSync(await download.path()) });
  assert.deepEqual(await preview(), ['0', '0', '0', '2']);
  await dialog.getByLabel('Mode').selectOption('Replace');
  assert.deepEqual(await preview(), ['0', '0', '4,998', '2']);
  await accessible(page);
  await on.to.put(`${dns}/zone`, { zone: 'files.test', comment: 'changed after the preview' });
  await press(dialog, 'Import');
  await dialog.getByRole('alert').waitFor();
  await preview();
  await finish(dialog, 'Import');
  await page.getByText('No matches').waitFor();

  await choose(page, 'More actions', 'Zone settings');
  await fill(dialog, { 'TTL in seconds': '9' });
  await finish(dialog, 'Save');
  assert.deepEqual(await resolver.resolve4('old.files.test', { ttl: true }), [{ address: '192.0.2.1', ttl: 9 }]);
  await choose(page, 'More actions', 'Delete zone');
  await dialog.getByText('This also deletes 2 records').waitFor();
  await dialog.getByRole('textbox').fill('files.test');
  await finish(dialog, 'Delete');
  await page.waitForURL(/#\/dns$/);
  await assert.rejects(resolver.resolve4('old.files.test'), { code: 'EREFUSED' });
  await done(page);
});

test('a user who can read a service sees its DNS names, which all resolve, but no zones', { skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'reader', password });
  await on.to.post('v1/auth/roles', { role: 'readers', username: 'reader' });
  await on.to.post('v1/auth/permissions', { role: 'readers', resource: 'public:*:*', action: 'r' });
  await on.to.register('orders', '127.0.0.9', 80, { metadata: JSON.stringify({ 'preserved.heart.beat.timeout': '600000', 'preserved.ip.delete.timeout': '600000' }) });
  await on.to.post(`${dns}/zone`, { zone: 'alias.test' });
  await on.to.post(`${dns}/record`, { zone: 'alias.test', name: 'api', type: 'SERVICE', value: 'orders' });
  const [page] = await enter('/ns/public/services/DEFAULT_GROUP/orders?tab=dns', 'reader', [/^403 /]);
  await page.getByText('Never changes').waitFor();
  const names = (await page.locator('main li code').allTextContents()).filter((line) => !line.startsWith('dig '));
  assert.deepEqual([names[0], names.at(-1)], ['orders.nacos', 'api.alias.test']);
  for (const name of names) assert.deepEqual(await resolver.resolve4(name), ['127.0.0.9'], name);
  await page.getByRole('heading', { level: 1 }).click(); // scrolls to the top, so that the header covers no button
  await accessible(page);
  await press(page, `Copy dig @127.0.0.1 -p ${port} orders.nacos`);
  await page.getByRole('button', { name: 'Copied' }).waitFor();
  assert.equal(await page.getByRole('link', { name: 'DNS' }).count(), 0);
  await page.goto(at('/dns'));
  await page.getByText('Access denied').waitFor();
  await done(page);
});
