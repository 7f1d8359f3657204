// Tests the navigation entries, the search, and Overview during an outage and a pending approval.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibility, accessibilityInThemes, settled, visit } from './browser.mjs';
import { follow } from './life.mjs';
import { api, measured } from './seed.mjs';
import { startServer } from './server.mjs';
import { done, logIn, password, stage } from './stage.mjs';
import { eventually } from './wait.mjs';

const lasting = { namespaceId: 'prod', metadata: 'preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000' };
const on = stage({
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const to = api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
    for (const [ns, user] of [['prod', 'bob'], ['dev', 'eve']]) {
      await to.post('v1/console/namespaces', { customNamespaceId: ns, namespaceName: ns });
      await to.post('v1/auth/users', { username: user, password });
      await to.post('v1/auth/roles', { username: user, role: ns });
      await to.post('v1/auth/permissions', { role: ns, resource: `${ns}:*:*`, action: 'rw' });
      await to.publish('order-db.yaml', 'host: db\npassword: hunter2\n', { tenant: ns, type: 'yaml' });
    }
    await to.publish('coupons.yaml', 'a: 1', { tenant: 'dev' });
    await to.delete('v1/cs/configs', { tenant: 'dev', group: 'DEFAULT_GROUP', dataId: 'coupons.yaml' });
    await to.register('fraud', '127.0.0.11', 80, lasting);
    await measured(to, '"fine":1', { namespaceId: 'prod' });
    return to;
  },
});
const { skip, at } = on;

async function enter(name, options) {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/], viewport: { width: 1280, height: 800 }, ...options });
  await page.goto(at('/overview'));
  await logIn(page, name);
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor();
  await settled(page);
  return page;
}

const sidebar = (page) => page.getByRole('navigation', { name: 'Main navigation' });
const incidents = (page) => page.getByRole('list', { name: 'Alarms' }).getByRole('listitem');
const views = (page) => page.getByRole('navigation', { name: 'Section' });

test('from an Overview of all namespaces, the navigation opens lists of all namespaces', { skip }, async () => {
  const page = await enter('nacos');
  await page.getByRole('button', { name: /All namespaces/ }).waitFor();
  for (const name of ['Services', 'Configs']) {
    await sidebar(page).locator('a[href$="in=all"]', { hasText: name }).click();
    await page.getByRole('heading', { level: 1, name }).waitFor();
    await page.getByRole('button', { name: /All namespaces/ }).waitFor();
  }
  await done(page);
});

test('the navigation entries are highlighted on their pages, a healthy fleet is green, and old URLs redirect', { skip }, async () => {
  const page = await enter('nacos');
  assert.deepEqual(await sidebar(page).getByRole('link').allTextContents(), ['Overview', 'Services', 'Configs', 'Traffic', 'Clients', 'Changes', 'Alarms', 'Namespaces', 'Cluster', 'Access']);
  assert.ok(await sidebar(page).evaluate((nav) => nav.scrollHeight <= nav.clientHeight));
  await page.getByRole('status').filter({ hasText: 'Healthy' }).waitFor();
  assert.equal(await page.locator('main :is(.text-warn, .text-bad):not(section:has(a[href$="#/changes"]) *)').count(), 0);
  assert.equal(await page.getByText('without authentication').count(), 1);
  assert.match(await page.getByRole('link', { name: 'Run the doctor' }).getAttribute('href'), /#\/cluster\/doctor$/);
  await page.getByRole('link', { name: 'Set up authentication' }).click();
  await page.getByRole('heading', { level: 1, name: 'Doctor' }).waitFor();
  for (const [path, entry, view] of [['/cluster/doctor', 'Alarms', 'Doctor'], ['/cluster/doctor?tab=cluster', 'Alarms', 'Doctor'], ['/dns', 'Services'], ['/changes?ns=prod&show=deleted', 'Changes', 'Changes'], ['/ns/prod/configs/DEFAULT_GROUP/order-db.yaml', 'Configs'], ['/access/roles', 'Access'], ['/ns/prod/clients?view=listeners', 'Clients', 'Listeners'], ['/alarms?tab=silences', 'Alarms', 'Silences']]) {
    await visit(page, at(path));
    assert.deepEqual(await sidebar(page).locator('[aria-current]').allTextContents(), [entry]);
    assert.deepEqual(await views(page).locator('[aria-current]').allTextContents(), view ? [view] : []);
  }
  await page.getByRole('button', { name: 'Help' }).click();
  await page.getByRole('menuitem', { name: 'Manual' }).waitFor();
  await page.getByRole('menuitem', { name: 'Connect an SDK' }).click();
  await page.getByRole('heading', { level: 1, name: 'Connect an SDK' }).waitFor();
  await visit(page, at('/alarms?tab=thresholds'));
  await page.getByRole('row', { name: /Too few instances.*half of its usual/ }).waitFor();
  assert.deepEqual(await accessibility(page), []);
  await done(page);
});

test('the search handles synonyms, typos and deleted configs, and hides secrets', { skip }, async () => {
  const page = await enter('nacos');
  await visit(page, at('/ns/prod/configs'));
  await page.keyboard.press('Control+k');
  for (const [typed, name] of [['dingtlak', /^Receivers/], ['审批', /^Change requests/], ['beta', /^Configs.*“Rollout” tab, then choose “Start a rollout”/], ['克隆', /^Configs\s*Select configs, then choose “Clone”/], ['db order', /^order-db\.yaml\s*prod/], ['fruad', /^fraud/], ['hunter', /password: [•*]{6}/], ['coupons', /deleted, can be restored/]]) {
    await page.getByRole('combobox').last().fill(typed);
    if (typed === 'hunter') await page.getByRole('option', { name: 'Search config content' }).click();
    await page.getByRole('option', { name, selected: true }).waitFor();
    assert.doesNotMatch(await page.getByRole('listbox').textContent(), /hunter/);
  }
  await page.keyboard.press('Enter');
  await page.waitForURL(/#\/changes\?ns=dev&show=deleted&q=coupons\.yaml$/);
  await visit(page, at('/ns/dev/configs?q=coupons'));
  await page.getByRole('link', { name: 'Deleted configs', exact: true }).waitFor();
  await page.getByRole('link', { name: 'Search deleted configs' }).click();
  await page.getByRole('row', { name: /coupons\.yaml/ }).waitFor();
  await visit(page, at('/ns/dev/services?q=fraud'));
  await page.getByRole('button', { name: 'Search all namespaces' }).click();
  await page.getByRole('row', { name: /fraud/ }).waitFor();
  await page.getByRole('banner').getByRole('button', { name: /All namespaces/ }).click();
  await page.getByRole('link', { name: 'Manage namespaces' }).click();
  await page.getByRole('button', { name: 'New namespace' }).waitFor();
  await done(page);
});

test('an outage and a pending approval appear in the badges and on Overview for the affected users', { skip }, async () => {
  const [page, member, other] = [await enter('nacos'), await enter('bob'), await enter('eve')];
  await visit(page, at('/settings'));
  await on.to.register('fraud', '127.0.0.11', 80, { ...lasting, healthy: false });
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'prod', approvers: '' });
  await on.to.post('v3/admin/cs/config/propose', { namespaceId: 'prod', groupName: 'DEFAULT_GROUP', dataId: 'order-db.yaml', content: 'host: db2\n', note: 'Move to the new database' });
  for (const one of [page, member]) for (const name of ['Changes 1 waiting for approval', 'Alarms 1 firing']) await sidebar(one).getByRole('link', { name }).waitFor();
  await sidebar(page).getByRole('link', { name: 'Overview' }).click();
  const problem = (one) => incidents(one).filter({ hasText: 'fraud' });
  await problem(page).getByRole('button', { name: 'How to fix' }).click();
  await problem(page).getByRole('button', { name: 'Silence this alarm' }).waitFor();
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page, true), []);
  assert.equal(await page.getByRole('button', { name: /^Undo/ }).count(), 0);
  assert.ok((await page.getByRole('link', { name: 'All changes' }).boundingBox()).y < 800);

  await other.reload();
  await other.getByRole('status').filter({ hasText: 'Everything you have access to' }).waitFor();
  assert.equal((await (await other.request.get(`${on.server.outside}v3/console/ext/pending`, { headers: { 'X-Console': '1' } })).text()).includes('{"errors":0,"warnings":0,"waiting":0,"approvals":[]}'), true);
  assert.equal(await sidebar(other).getByRole('link', { name: 'Cluster' }).count(), 0);

  await member.setViewportSize({ width: 390, height: 800 });
  assert.match(await problem(member).getByRole('link', { name: 'Open fraud' }).getAttribute('href'), /#\/ns\/prod\/services\/DEFAULT_GROUP\/fraud/);
  assert.equal(await member.evaluate(() => document.documentElement.scrollWidth), 390);
  await member.getByRole('link', { name: 'Review', exact: true }).click();
  await member.waitForURL(/#\/ns\/prod\/drafts\/./);

  await problem(page).getByRole('button', { name: 'Silence this alarm' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
  await problem(page).getByText('Silenced').waitFor();
  await sidebar(page).getByRole('link', { name: 'Alarms', exact: true }).waitFor();
  for (const one of [page, member, other]) await done(one);
});

/** Starts a server for one test. open shows its Overview, and register adds an instance that needs no heartbeats. */
async function emptyServer(context, settings = {}) {
  const server = await startServer({ 'pharos.auth.admin.password': password, 'nacos.core.auth.enabled': 'true', 'pharos.doctor.min-free-disk': 0, ...settings });
  context.after(() => server.stop());
  const { accessToken } = JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password }));
  const to = api(server.local, accessToken);
  const subscribe = async (name) => context.after(await follow(server.local, accessToken, [name], { app: 'web' }));
  const register = (name, port, healthy = true) => to.register(name, '127.0.0.11', port, { metadata: lasting.metadata, healthy });
  const open = async (options, username = 'nacos') => {
    const page = await on.open({ viewport: { width: 1280, height: 800 }, ...options });
    await page.request.post(`${server.local}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username, password }, failOnStatusCode: true });
    await visit(page, `${server.local}#/overview`);
    return page;
  };
  return { to, register, subscribe, open };
}

test('with eight alarms the worst is the first row at 1280×800, and errors are never collapsed', { skip }, async (context) => {
  const { register, subscribe, open } = await emptyServer(context);
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) for (const port of [80, 81, 82]) await register(`degraded-${name}`, port, port !== 82);
  // The worst service is the last by name: it is down, and it has a caller.
  for (const name of ['unused', 'warehouse']) await register(name, 80, false);
  await subscribe('warehouse');
  const page = await open();
  await page.getByRole('status').filter({ hasText: '8 alarms, including 2 errors' }).waitFor();
  await incidents(page).first().filter({ hasText: /^Error\s*warehouse.*1 caller affected/ }).waitFor();
  assert.equal(await page.getByRole('main').getByRole('link', { name: /firing/ }).count(), 0); // "0 firing" would seem to contradict the errors
  const last = await incidents(page).nth(7).boundingBox();
  assert.ok(last.y + last.height <= 800, `the eighth row ends at ${last.y + last.height} px`);

  for (let i = 0; i < 8; i++) await register(`down-${i}`, 80, false);
  await page.getByRole('status').filter({ hasText: '16 alarms, including 10 errors' }).waitFor();
  assert.equal(await incidents(page).filter({ hasText: /^Error/ }).count(), 10);
  await page.getByRole('button', { name: 'Show 6 more' }).click();
  await incidents(page).nth(15).waitFor();
  await sidebar(page).getByRole('link', { name: /^Alarms/ }).click();
  await page.getByRole('list', { name: 'Without notification' }).getByRole('link', { name: 'Open degraded-a' }).waitFor();
  await done(page);
});

test('a degraded service without an alarm and a pending approval are both reported above a large health map', { skip }, async (context) => {
  const { to, register, open } = await emptyServer(context);
  await Promise.all(Array.from({ length: 61 }, (_, i) => register(`shop-${i}`, 80)));
  await register('shop-0', 81);
  await to.register('shop-0', '127.0.0.11', 82, { metadata: lasting.metadata, enabled: false });
  await to.put('v3/admin/cs/draft/policy', { namespaceId: 'public', approvers: '' });
  await to.post('v3/admin/cs/config/propose', { groupName: 'G', dataId: 'a.txt', content: 'a' });
  const page = await open({ viewport: { width: 1366, height: 768 } });
  await page.getByRole('status').filter({ hasText: /Needs attention\s*1 service is degraded/ }).waitFor();
  assert.ok((await page.getByRole('link', { name: 'Review', exact: true }).boundingBox()).y < 500);
  await done(page);
});

test('Overview is accessible with 0, 25 and 5,000 services, in both languages and at 390 px', { skip }, async (context) => {
  const { register, open } = await emptyServer(context);
  let registered = 0;
  for (const count of [0, 25, 5000]) {
    for (; registered < count; registered++) await register(`service-${registered}`, 80, registered !== 7);
    for (const [language, width] of [['en', 1280], ['zh', 390]]) {
      const page = await open({ settings: { language }, viewport: { width, height: 800 } });
      await page.locator(count ? 'main a[href*="/service-7"]:not([aria-label])' : 'main pre').first().waitFor();
      assert.deepEqual(await accessibilityInThemes(page), [], `${count} services, ${language}`);
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
      await done(page);
    }
  }

  // The large map starts with the worst service, and limits the number of links.
  const page = await open();
  const map = page.locator('section', { has: page.getByRole('heading', { name: 'Service health' }) });
  await map.getByRole('group', { name: 'public' }).getByText('Up 4,999').waitFor();
  const links = map.getByRole('link', { name: /^service-/ });
  assert.equal(await links.count(), 59);
  await links.first().press('Enter');
  await page.getByRole('heading', { level: 1, name: 'service-7', exact: true }).waitFor();
  await done(page);
});

test('Overview leaves out a disabled module, and tells a user without permissions what to do', { skip }, async (context) => {
  for (const [mode, shown, absent, sample] of [['config', /^Configs \d/, /^Services \d/, 'dataId=application.yaml'], ['naming', /^Services \d/, /^Configs \d/, 'serviceName=orders']]) {
    const { to, open } = await emptyServer(context, { 'nacos.functionMode': mode });
    const page = await open();
    await page.getByRole('link', { name: shown }).waitFor();
    await page.locator('pre', { hasText: sample }).waitFor();
    assert.equal(await page.getByRole('link', { name: absent }).count(), 0);
    await done(page);

    await to.post('v1/auth/users', { username: 'newcomer', password });
    const newcomer = await open({}, 'newcomer');
    await newcomer.getByText('Ask an administrator to add you to a team').waitFor();
    assert.equal(await newcomer.getByText('Connect your first application').count(), 0);
    await done(newcomer);
  }
});

const uuid = '7f3c9a52-1b6e-4d08-9c41-e5a2d7b0f613';

test('a bad publish is undone with two clicks from Overview, and the service page names it too', { skip }, async () => {
  const config = { tenant: uuid, group: 'DEFAULT_GROUP', dataId: 'billing.yaml' };
  const register = (healthy) => on.to.register('billing', '127.0.0.1', 80, { ...lasting, namespaceId: uuid, healthy });
  await on.to.post('v1/console/namespaces', { customNamespaceId: uuid, namespaceName: 'Production' });
  await on.to.publish(config.dataId, 'pool: 10\n', config);
  await register(true);
  // Availability is sampled once per second, and a service that has never served has no outage.
  const availability = async () => JSON.parse(await on.to.get('v3/admin/governance/sla', { namespaceId: uuid, serviceName: 'billing' })).data;
  await eventually('billing is up', async () => (await availability()).state === 'up');
  await on.to.get('v1/cs/configs', config);
  const page = await enter('nacos');
  await on.to.publish(config.dataId, 'pool: 0\n', config);
  await register(false);
  const row = incidents(page).filter({ hasText: /Production.*Possible cause: .*billing\.yaml/ });
  await row.getByRole('link', { name: 'Open billing' }).click();
  await page.getByRole('tab', { name: 'Instances', selected: true }).waitFor();
  await page.getByTitle('View diff').click();
  await page.getByText('pool: 0').waitFor();

  await page.goto(at('/overview'));
  await row.getByRole('link', { name: /^Undo/ }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Undo', exact: true }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  assert.equal(await on.to.get('v1/cs/configs', config), 'pool: 10\n');
  assert.doesNotMatch(page.url(), /undo=/);
  const changes = page.getByRole('list', { name: 'Changes' }).getByRole('listitem');
  await changes.getByText('undo', { exact: true }).waitFor();
  const undone = changes.filter({ has: page.getByText('Undone', { exact: true }) });
  await undone.waitFor();
  assert.equal(await undone.getByRole('button', { name: /^Undo/ }).count(), 0);
  await page.goto(at('/overview'));
  await row.getByText('This change was undone.').waitFor();
  assert.equal(await row.getByRole('link', { name: /^Undo/ }).count(), 0);
  await done(page);
});

test('Overview remembers its namespaces, pages show display names, and the search ignores the keys of an input method', { skip }, async () => {
  await on.to.register('sandbox', '127.0.0.12', 80, { ...lasting, namespaceId: 'dev', healthy: false });
  const page = await enter('nacos');
  const sandbox = page.locator('main a[href*="/sandbox"]').first();
  await sandbox.waitFor();
  await page.getByRole('button', { name: 'switch namespace' }).click();
  for (const name of ['Production', 'public']) await page.getByRole('button', { name: `Pin ${name} to the top` }).click();
  await page.getByRole('button', { name: 'Pinned namespaces' }).click();
  await sandbox.waitFor({ state: 'detached' });
  assert.deepEqual(await accessibility(page), []);
  await page.reload();
  for (const name of [/^Services 1 /, /^Configs 1\b/, /^billing.*Production/]) await page.getByRole('link', { name }).waitFor();
  for (const path of ['/overview', '/changes', '/ns/dev/configs?in=all', '/ns/dev/services?in=all', '/ns/dev/instances?in=all']) {
    await visit(page, at(path));
    assert.doesNotMatch(await page.getByRole('main').innerText(), new RegExp(uuid), path);
  }

  await visit(page, at(`/ns/${uuid}/configs`));
  await page.getByRole('checkbox', { name: /billing/ }).click();
  await page.getByRole('button', { name: /^Delete/ }).click();
  await page.getByRole('dialog').getByText('Production').first().waitFor();
  await page.getByRole('button', { name: 'Cancel' }).click();
  await visit(page, at('/alarms?tab=silences'));
  await page.getByRole('button', { name: 'Add silence' }).click();
  await page.getByRole('combobox', { name: 'Namespace' }).selectOption({ label: 'Production' });
  await page.getByRole('combobox', { name: 'Name', exact: true }).fill('bil');
  await page.locator('datalist option[value=billing]').waitFor({ state: 'attached' });
  await page.getByRole('button', { name: 'Cancel' }).click();

  await page.keyboard.press('Control+k');
  const input = page.getByRole('dialog').getByRole('combobox');
  await input.fill('order-db.yaml dev');
  await page.getByRole('option', { name: /^order-db\.yaml\s*dev/, selected: true }).waitFor();
  await input.fill('billing.yaml prod'); // the display name, not the ID
  await page.getByRole('option', { name: /^billing\.yaml\s*Production/, selected: true }).waitFor();
  for (const key of [{ key: 'Enter', isComposing: true }, { key: 'Enter', keyCode: 229 }, { key: 'Escape', isComposing: true }]) await input.dispatchEvent('keydown', key);
  await input.press('Enter');
  await page.waitForURL(/billing\.yaml$/);
  await done(page);
});
