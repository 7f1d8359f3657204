// Tests 13 operator tasks. Each starts on Overview, uses only clicks and keys, and is verified on the server or a
// client.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { accessibility, settled, visit } from './browser.mjs';
import { as, fleet, holds, leaked, prod, sees } from './fleet.mjs';
import { done, password, write } from './stage.mjs';
import { eventually, onEveryNode } from './wait.mjs';

const on = await fleet();
const { skip } = on;

const press = (within, name) => within.getByRole('button', { name, exact: true }).click();
const follow = (within, name) => within.getByRole('link', { name }).click();
const sidebar = (page) => page.getByRole('navigation', { name: 'Main navigation' });
const read = (tenant, dataId) => on.to.get('v1/cs/configs', { tenant, dataId, group: prod.groupName });

/** Opens Overview, and returns the page and a dialog locator. page.paths records the pages visited afterward. */
async function begin(username = 'nacos') {
  const page = await on.open({ viewport: { width: 1280, height: 800 } });
  await page.request.post(`${on.server.outside}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username, password }, failOnStatusCode: true });
  await visit(page, on.at('/overview'));
  page.paths = new Set();
  page.on('framenavigated', (frame) => page.paths.add(new URL(frame.url()).hash.slice(1).split('?')[0]));
  return [page, page.getByRole('dialog')];
}

function doneOn(page, path) {
  assert.deepEqual([...page.paths], [path]);
  return done(page);
}

async function find(page, typed, name = new RegExp(`^${typed}`)) {
  await page.keyboard.press('Control+k');
  await page.getByRole('dialog').getByRole('combobox').fill(typed);
  await page.getByRole('option', { name, selected: true }).waitFor();
  await page.keyboard.press('Enter');
}

async function open(page, entry, view) {
  await follow(sidebar(page), entry);
  if (view) await follow(page.getByRole('navigation', { name: 'Section' }), view);
}

async function inspect(page) {
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
}

async function finish(dialog, name) {
  await press(dialog, name);
  await dialog.waitFor({ state: 'detached' });
}

test('with a healthy fleet, Overview shows no warning colors, and all navigation entries are visible', { skip }, async () => {
  await Promise.all([holds(on.web, 'db.yaml', /host: db\n/), holds(on.batch, 'db.yaml', /db2/), holds(on.cart, 'cart.yaml', /10/), ...on.shops.map((one) => holds(one, 'shop.yaml', /20/))]);
  const [page] = await begin();
  await page.getByRole('status').filter({ hasText: 'Healthy' }).waitFor();
  await page.getByRole('group', { name: 'Client versions' }).waitFor();
  await page.getByRole('link', { name: /^stock\s*10\/10/ }).waitFor();
  await page.getByRole('link', { name: /^Clients\s*13\s*13 config listeners/ }).waitFor();
  const alarming = await page.evaluate(() => {
    const warm = (colour) => {
      const [red, , blue] = colour.match(/^rgba?\((.*)\)$/)?.[1].split(',').map(Number) ?? [];
      return red - blue > 20; // matches amber and red, including pale backgrounds
    };
    return [...document.querySelectorAll('body *')].filter((one) => ['color', 'backgroundColor'].some((part) => warm(getComputedStyle(one)[part]))).map((one) => one.outerHTML);
  });
  assert.deepEqual(alarming, []);
  const bottoms = await sidebar(page).getByRole('link').evaluateAll((all) => all.map((one) => one.getBoundingClientRect().bottom));
  assert.equal(bottoms.filter((bottom) => bottom > 0 && bottom <= 800).length, 11);
  assert.ok(await sidebar(page).evaluate((nav) => nav.scrollHeight <= nav.clientHeight));
  await inspect(page);
  await done(page);
});

// The alarm takes a minute to fire, so this task starts first and is verified last.
const messages = [];
const bot = createServer((request, response) => void text(request).then((message) => (messages.push(message), response.end('{"errcode":0}'))));
after(() => bot.close());

test('9: set up a DingTalk notification for a service that loses half of its instances', { skip }, async () => {
  await once(bot.listen(0, '127.0.0.1'), 'listening');
  const [page, dialog] = await begin();
  await find(page, 'dingtalk', /^Receivers/);
  await press(page, 'Add receiver');
  await dialog.getByLabel('Name', { exact: true }).fill('on-call');
  await dialog.getByLabel('Type').selectOption('DingTalk');
  await dialog.getByLabel('URL').fill(`http://127.0.0.1:${bot.address().port}/send`);
  await dialog.getByLabel('Alarms', { exact: true }).click();
  await page.getByRole('dialog', { name: 'Options' }).locator('input').first().fill('service_shrunk');
  await page.keyboard.press('Enter');
  await page.keyboard.press('Escape');
  await finish(dialog, 'Save');
  await onEveryNode('stock is measured', async () => /"usual":10\b/.test(await on.to.get('v3/admin/governance/sla/list', prod)));
  await Promise.all(on.shops.slice(5).map((one) => one.take('deregister stock:80')));
  await done(page);
});

test('1: find and undo recent changes on one page', { skip }, async () => {
  await on.change('limits.yaml', 'rate: 0\n');
  await on.li.put('v1/ns/instance', { ...prod, serviceName: 'billing', ip: '127.0.4.4', port: 81, weight: 2.5, enabled: false });
  await Promise.all([holds(on.web, 'limits.yaml', /rate: 0/), sees(on.web, 'billing', [2.5])]);
  const [page, dialog] = await begin();
  await follow(page, 'All changes');
  for (const name of [/^Select li .*limits\.yaml/, /^Select li .*127\.0\.4\.4:81 of billing/]) await page.getByRole('checkbox', { name }).click();
  await press(page, 'Undo selected');
  await press(dialog, 'Undo and submit for approval');
  await dialog.getByText('Not undone yet: waiting for approval').waitFor();
  await sees(on.web, 'billing', [2.5, 2.5]);
  assert.equal(await read('prod', 'limits.yaml'), 'rate: 0\n');
  await on.approve();
  await holds(on.web, 'limits.yaml', /rate: 100/);
  await doneOn(page, '/changes');
});

test('2: find a leaked password and its readers, and replace it on one page, including in a rollout', { skip }, async () => {
  const [page, dialog] = await begin();
  await find(page, 'Find and replace');
  await page.getByLabel('Value contains').fill(leaked);
  await page.keyboard.press('Enter');
  for (const reader of ['web · 127.0.2.1', 'batch · 127.0.2.2']) await page.getByRole('list', { name: 'Used by' }).getByText(reader).first().waitFor();
  await page.getByLabel('Replace with').fill('n3w-secret');
  await press(page, 'Review 3 changes');
  await finish(dialog, 'Replace and submit');
  assert.match(await read('staging', 'mail.yaml'), /n3w-secret/);
  await on.approve();
  await Promise.all([holds(on.web, 'db.yaml', /^host: db\npassword: n3w-secret\n$/), holds(on.batch, 'db.yaml', /^host: db2\npassword: n3w-secret\n$/)]);
  await doneOn(page, '/keys');
});

test('3: send 10%, 100% and then no traffic to a new service version, on one page', { skip }, async () => {
  const [page, dialog] = await begin();
  await find(page, 'orders');
  await page.getByRole('tab', { name: 'Traffic' }).click();
  await press(page, 'Start a rollout');
  await dialog.getByText(/^version=2: .* → 10%$/).waitFor();
  await inspect(page);
  await finish(dialog, 'Start');
  await sees(on.web, 'orders', [2, 9, 9]);
  await page.getByText('At 10%').waitFor();
  await inspect(page);
  for (const [name, weights] of [['Promote', [2.5]], ['Roll back', [2.5, 2.5]]]) {
    await press(page, name);
    await finish(dialog, name);
    await sees(on.web, 'orders', weights);
  }
  await doneOn(page, '/ns/prod/services/DEFAULT_GROUP/orders');
});

test('4: roll out a config value to 10% of clients and promote it, on one page', { skip }, async () => {
  const having = () => on.shops.filter((one) => one.last((told) => told.dataId === 'shop.yaml').content === 'pool: 50\n').length;
  const [page, dialog] = await begin();
  await find(page, 'shop.yaml');
  await page.getByRole('tab', { name: /^Rollout/ }).click();
  await press(page, 'Start a rollout');
  await dialog.locator('.cm-content').waitFor();
  await write(page, 'pool: 50\n');
  await dialog.getByText('Affects 1 of 10 clients').waitFor();
  await finish(dialog, 'Submit for approval');
  await page.getByText('A change request from nacos is waiting for approval.').waitFor();
  await inspect(page);
  assert.equal(having(), 0);
  await on.approve();
  await eventually('a client has the new value', having);
  await press(page, 'Promote');
  await finish(dialog, 'Submit for approval');
  assert.equal(having(), 1);
  await on.approve();
  await eventually('all have the new value', () => having() === 10);
  await page.getByText('No active rollouts').waitFor();
  await doneOn(page, '/ns/prod/configs/DEFAULT_GROUP/shop.yaml');
});

test('5: retire a service and identify its last caller', { skip }, async () => {
  const [page, dialog] = await begin();
  await find(page, 'legacy');
  await page.getByRole('tab', { name: 'Summary' }).click();
  await page.getByRole('list', { name: 'Callers' }).getByText(/^web/).first().waitFor();
  await press(page, 'Edit entry');
  await dialog.getByLabel('Lifecycle').selectOption('Retired');
  await finish(dialog, 'Save');
  await page.getByText(/legacy is retired.* by web/).waitFor();
  assert.equal(JSON.parse(await on.to.get('v3/admin/governance/card', { ...prod, serviceName: 'legacy' })).data.lifecycle, 'retired');
  await done(page);
});

test('6: find out on one page why a client lacks the new value', { skip }, async () => {
  await on.start({ name: 'typo', address: '127.0.2.4' }, 'listen cart.yml');
  await on.start({ name: 'lost', address: '127.0.2.5', namespace: 'production', login: `nacos:${password}` }, 'listen cart.yaml');
  on.cart.signal('SIGSTOP');
  await on.change('cart.yaml', 'items: 20\n');
  const [page, dialog] = await begin();
  const ask = async (name, answer) => {
    await page.getByRole('row', { name }).getByRole('button', { name: /^Why/ }).press('Enter');
    await dialog.getByText(answer).waitFor();
  };
  await follow(page.getByRole('main'), /^Clients\s*\d/);
  await ask(/^li cart · 127\.0\.2\.3.*Outdated/, 'was notified by');
  await dialog.getByText('li · cart · 127.0.2.3').waitFor();
  await press(dialog, 'Push again');
  await page.getByText(/1 client notified again/).waitFor();
  on.cart.signal('SIGCONT');
  await holds(on.cart, 'cart.yaml', /items: 20/);
  for (const [name, answer] of [[/^li batch.*In a rollout/, 'This client is in a rollout and receives'], [/^li typo.*Config not found/, 'different suffix'], [/^nacos lost.*Config not found/, 'This client uses the namespace production, which does not exist']]) {
    await dialog.press('Escape');
    await ask(name, answer);
  }
  await doneOn(page, '/ns/public/clients');
});

test('7: restore a deleted config, knowing only its name', { skip }, async () => {
  const [page, dialog] = await begin();
  await find(page, 'coupons', /deleted, can be restored/);
  await press(page, 'Restore…');
  await finish(dialog, 'Submit for approval');
  await on.approve();
  assert.equal(await read('prod', 'coupons.yaml'), 'spring: 10\n');
  await done(page);
});

test('8: allow only one application to call a service', { skip }, async () => {
  const [page, dialog] = await begin();
  await find(page, 'restrict callers of orders', /^Restrict callers of orders/);
  await press(page, 'Restrict callers of orders');
  await dialog.getByRole('combobox', { name: 'Application', exact: true }).fill('web');
  await finish(dialog, 'Save');
  await press(page, 'Enforce');
  await dialog.getByText('This will block 1 known caller.').waitFor();
  await finish(dialog, 'Enforce');
  await sees(on.batch, 'orders', []);
  assert.ok(on.web.last((told) => told.service === 'orders').hosts.length > 0);
  await done(page);
});

test('10: require approval in a namespace, and find the pending change request on Overview as the approver', { skip }, async () => {
  const [page, dialog] = await begin();
  await open(page, 'Namespaces');
  await press(page, 'Actions for staging');
  await page.getByRole('menuitem', { name: 'Policy' }).click();
  await dialog.getByText('Require approval for changes').click();
  await finish(dialog, 'Save');
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'staging', approvers: 'nacos,bob' }); // the policy names only its creator
  await assert.rejects(on.li.publish('mail.yaml', 'from: li\n', { tenant: 'staging' }), /review|approval/);
  await find(page, 'mail.yaml');
  await page.getByRole('main').getByText('Edit', { exact: true }).click();
  await page.locator('.cm-content[contenteditable=true]').waitFor();
  await write(page, 'from: sales\n');
  await press(page, 'Review and publish');
  await finish(dialog, 'Submit for approval');
  assert.match(await read('staging', 'mail.yaml'), /from: shop/);

  const [second, verdict] = await begin('bob');
  await follow(second, /^Review$/);
  await press(second, 'Approve and publish');
  await finish(verdict, 'Approve and publish');
  await page.getByText('Published', { exact: true }).waitFor();
  assert.equal(await read('staging', 'mail.yaml'), 'from: sales\n');
  await done(second);
  await done(page);
});

test('11: split the traffic of a DNS name 3 to 1', { skip }, async () => {
  const [page, dialog] = await begin();
  await open(page, 'DNS');
  await press(page, 'New zone');
  await dialog.getByLabel('Domain', { exact: true }).fill('corp.test');
  await finish(dialog, 'Create');
  for (const [ip, weight] of [['127.0.3.1', '3'], ['127.0.3.2', '1']]) {
    await page.getByRole('button', { name: 'New record' }).first().click();
    for (const [label, value] of [['Name', 'db.corp.test'], ['IPv4 address', ip], ['Weight', weight]]) await dialog.getByLabel(label, { exact: true }).fill(value);
    await finish(dialog, 'Save');
  }
  let first = 0;
  for (let i = 0; i < 1000; i++) first += Number((await on.resolver.resolve4('db.corp.test'))[0] === '127.0.3.1');
  assert.ok(Math.abs(first - 750) < 85, `${first} of 1000`); // six standard deviations
  await done(page);
});

test('12: create a backup, and restore a namespace from it with approval', { skip }, async () => {
  const [page, dialog] = await begin();
  await open(page, 'Cluster', 'Backups');
  await press(page, 'Back up now');
  await page.getByRole('button', { name: 'Restore…' }).waitFor();
  await on.change('limits.yaml', 'rate: 1\n');
  await holds(on.web, 'limits.yaml', /rate: 1\n/);
  await press(page, 'Restore…');
  await page.getByRole('main').getByLabel('Namespace', { exact: true }).selectOption('prod');
  await page.getByRole('row', { name: /limits\.yaml.*Changed/ }).waitFor();
  await press(page, 'Restore namespace');
  await finish(dialog, 'Submit for approval');
  await on.approve();
  await holds(on.web, 'limits.yaml', /rate: 100/);
  await done(page);
});

test('13: grant permissions to a team of two in one dialog', { skip }, async () => {
  const [page, dialog] = await begin();
  const add = async (label, name) => {
    await dialog.getByLabel(label).fill(name);
    await page.keyboard.press('Enter');
  };
  await open(page, 'Access');
  await press(page, 'New team');
  await dialog.getByLabel('Name', { exact: true }).fill('pay');
  for (const user of ['ann', 'wu']) {
    await add('Add a member', user);
    await dialog.getByLabel(`Password for ${user}`).fill(password);
  }
  for (const id of ['payments', 'staging']) await add('Add a namespace', id);
  await dialog.getByLabel('Configs in payments').selectOption('Read and write');
  await finish(dialog, 'Save');
  for (const user of ['ann', 'wu']) {
    const member = await as(on.server, user);
    const get = (tenant, dataId) => member.get('v1/cs/configs', { tenant, dataId, group: prod.groupName });
    await member.publish('pay.yaml', `by: ${user}`, { tenant: 'payments' });
    assert.match(await get('staging', 'mail.yaml'), /^from/);
    await assert.rejects(get('prod', 'db.yaml'), /403/);
  }
  assert.doesNotMatch(await on.to.get('v3/console/ext/timeline', { limit: 200 }), /user\/search/);
  await done(page);
});

test('9: DingTalk is notified that five of ten instances are serving, and Overview shows the incident', { skip }, async () => {
  assert.match(await eventually('a message about stock', () => messages.find((one) => one.includes('stock'))), /5 of .*10/);
  const [page] = await begin();
  await page.getByRole('list', { name: 'Alarms' }).getByRole('link', { name: 'Open stock' }).waitFor();
  await done(page);
});
