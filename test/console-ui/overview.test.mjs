// The ten entries, the overview of a day with an outage and an approval, and the search.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibility, accessibilityInThemes, settled, visit } from './browser.mjs';
import { slow } from './need.mjs';
import { api } from './seed.mjs';
import { done, logIn, password, stage } from './stage.mjs';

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
const views = (page) => page.getByRole('navigation', { name: 'Section' });

test('ten entries, marked on all their pages; a sound fleet is green; old addresses lead on', { skip }, async () => {
  const page = await enter('nacos');
  assert.deepEqual(await sidebar(page).getByRole('link').allTextContents(), ['Overview', 'Services', 'Configs', 'Traffic', 'Clients', 'DNS', 'Changes', 'Alarms', 'Cluster', 'Access']);
  assert.ok(await sidebar(page).evaluate((nav) => nav.scrollHeight <= nav.clientHeight));
  await page.getByRole('status').filter({ hasText: 'Healthy' }).waitFor();
  assert.equal(await page.locator('main :is(.text-warn, .text-bad):not(section:has(a[href$="#/changes"]) *)').count(), 0);
  assert.equal(await page.getByText('without authentication').count(), 1);
  await page.getByRole('link', { name: 'Set up authentication' }).click();
  await page.getByRole('heading', { level: 1, name: 'Doctor' }).waitFor();
  for (const [path, entry, view] of [['/cluster/doctor', 'Alarms', 'Doctor'], ['/ns/prod/recycle', 'Configs', 'Recycle bin'], ['/ns/prod/configs/DEFAULT_GROUP/order-db.yaml', 'Configs'], ['/access/roles', 'Access'], ['/alarms?tab=silences', 'Alarms', 'Silences']]) {
    await visit(page, at(path));
    assert.deepEqual(await sidebar(page).locator('[aria-current]').allTextContents(), [entry]);
    assert.deepEqual(await views(page).locator('[aria-current]').allTextContents(), view ? [view] : []);
  }
  await page.goto(at('/ns/prod/sla?q=fraud'));
  await page.waitForURL(/#\/ns\/prod\/services\?q=fraud&view=sla$/);
  await page.goto(at('/ns/prod/releases'));
  await page.waitForURL(/#\/changes\?ns=prod&kinds=config$/);
  await page.getByRole('button', { name: 'Help' }).click();
  await page.getByRole('menuitem', { name: 'Connect an SDK' }).click();
  await page.getByRole('heading', { level: 1, name: 'Connect an SDK' }).waitFor();
  await visit(page, at('/alarms?tab=thresholds'));
  await page.getByRole('row', { name: /Too few instances.*half of its usual/ }).waitFor();
  assert.deepEqual(await accessibility(page), []);
  await done(page);
});

test('the search knows synonyms, slips and what was deleted, and hides secrets', { skip }, async () => {
  const page = await enter('nacos');
  await visit(page, at('/ns/prod/configs'));
  await page.keyboard.press('Control+k');
  for (const [typed, name] of [['dingtlak', /^Receivers/], ['审批', /^Change requests/], ['db order', /^order-db\.yaml\s*prod/], ['fruad', /^fraud/], ['hunter', /password: [•*]{6}/], ['coupons', /deleted, can be restored/]]) {
    await page.getByRole('combobox').last().fill(typed);
    await page.getByRole('option', { name, selected: true }).waitFor();
    assert.doesNotMatch(await page.getByRole('listbox').textContent(), /hunter/);
  }
  await page.keyboard.press('Enter');
  await page.waitForURL(/#\/ns\/dev\/recycle\?q=coupons\.yaml$/);
  await done(page);
});

test('an outage and an approval reach the badges and the overview of those whom they concern', { skip: skip || slow }, async () => {
  const [page, member, other] = [await enter('nacos'), await enter('bob'), await enter('eve')];
  await visit(page, at('/settings'));
  await on.to.register('fraud', '127.0.0.11', 80, { ...lasting, healthy: false });
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'prod' });
  await on.to.post('v3/admin/cs/config/propose', { namespaceId: 'prod', groupName: 'DEFAULT_GROUP', dataId: 'order-db.yaml', content: 'host: db2\n', note: 'Move to the new database' });
  for (const one of [page, member]) for (const name of ['Changes 1 waiting for approval', 'Alarms 1 firing']) await sidebar(one).getByRole('link', { name }).waitFor();
  await sidebar(page).getByRole('link', { name: 'Overview' }).click();
  const problem = (one) => one.getByRole('listitem').filter({ hasText: 'fraud: The only instance is unhealthy' });
  await problem(page).getByRole('button', { name: 'Silence this alarm' }).waitFor();
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page, true), []);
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
