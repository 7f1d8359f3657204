// Tests change requests, which require approval by a second user.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibilityInThemes, settled } from './browser.mjs';
import { api } from './seed.mjs';
import { done, password, stage, logIn, write } from './stage.mjs';

const config = { group: 'G', dataId: 'app.yaml' };
const on = stage({
  settings: { 'pharos.console.mask': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const to = api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
    await to.post('v1/cs/configs', { ...config, type: 'yaml', content: 'port: 80\n' });
    await to.post('v1/auth/users', { username: 'bob', password });
    await to.post('v1/auth/roles', { username: 'bob', role: 'dev' });
    await to.post('v1/auth/permissions', { role: 'dev', resource: 'public:*:*', action: 'rw' });
    return to;
  },
});
const { skip, at } = on;
const allow = [/^401 GET .*ext\/me$/];

const press = (within, name) => within.getByRole('button', { name, exact: true }).click();

async function inspect(page) {
  await page.getByRole('heading', { level: 1 }).hover();
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  assert.ok(await page.evaluate(() => [document.documentElement, document.querySelector('main')].every((one) => one.scrollWidth <= one.clientWidth)));
}

test('the editor submits a change request, and another user approves it in Chinese on a phone', { skip }, async () => {
  const page = await on.open({ allow });
  const dialog = page.getByRole('dialog');
  await page.goto(at('/ns/public/drafts'));
  await logIn(page);
  await page.getByRole('button', { name: 'Approval policy' }).waitFor();
  await page.request.post(`${on.server.outside}v3/console/ext/config/publish`, { headers: { 'X-Console': '1' }, form: { groupName: 'G', dataId: 'app.yaml', content: 'port: 8\n', expect: 'absent', betaIps: '10.9.9.9' }, failOnStatusCode: true });
  await press(page, 'Approval policy');
  await dialog.getByText('Require approval for changes').click();
  await press(dialog, 'Save');
  await page.getByText('require approval by a second user').waitFor();
  assert.deepEqual(JSON.parse(await on.to.get('v3/admin/cs/draft/policy/list')).data[0].approvers, ['nacos']);
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'public', approvers: '' });

  await page.goto(at('/ns/public/configs/G/app.yaml/edit'));
  await write(page, 'port: 81\npassword: hunter2\n');
  await page.getByRole('button', { name: /^Review/ }).click();
  await dialog.locator('input[maxlength]').fill('<b>Move');
  await press(dialog, 'Submit for approval');
  await page.getByRole('button', { name: 'Withdraw' }).waitFor();
  await page.getByText('Clients in the active rollout will not receive this change').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', config), 'port: 80\n');
  assert.equal(await page.getByText('only approver').count(), 0);

  const phone = await on.open({ allow, settings: { language: 'zh', theme: 'dark' }, viewport: { width: 360, height: 740 } });
  await phone.goto(at('/ns/public/drafts'));
  await phone.getByLabel('用户名').fill('bob');
  await phone.getByLabel('密码', { exact: true }).fill(password);
  await press(phone, '登录');
  await phone.getByRole('link', { name: '<b>Move' }).waitFor();
  await inspect(phone);
  await phone.getByRole('link', { name: '<b>Move' }).click();
  await phone.getByText('被隐藏的敏感值也有变化').waitFor();
  await phone.getByText('••••••••').waitFor();
  await press(phone, '显示密码类的值');
  await phone.getByText('___MASKED___(new)').waitFor();
  await inspect(phone);
  await press(phone, '批准并发布');
  await press(phone.getByRole('dialog'), '批准并发布');
  await page.getByText('Published', { exact: true }).waitFor();
  assert.equal(await on.to.get('v1/cs/configs', config), 'port: 81\npassword: hunter2\n');
  await done(phone);

  await page.goto(at('/ns/public/configs/G/app.yaml?tab=history'));
  await page.getByText('nacos · approved by bob').waitFor();
  assert.equal(await page.getByText('(draft ').count(), 0);
  await page.getByRole('main').getByRole('button', { name: /^More/ }).click();
  await page.getByRole('menuitem', { name: 'Delete' }).click();
  await press(dialog, 'Submit for approval');
  await press(page, 'Withdraw');
  await press(dialog, 'Withdraw');
  await page.getByText('Withdrawn', { exact: true }).waitFor();
  await done(page);
});

test('a withdrawn change request is merged onto a later change, edited and resubmitted', { skip }, async () => {
  const pool = { groupName: 'G', dataId: 'pool.yaml' };
  const publish = async (suffix, content) => JSON.parse(await on.to.post(`v3/console/ext/config/publish${suffix}`, { ...pool, type: 'yaml', expect: 'any', content })).data;
  await on.to.delete('v3/admin/cs/draft/policy', { namespaceId: 'public' });
  await publish('', 'size: 20\nidle: 1\nhost: a\n');
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'public', approvers: '' });
  const { draftId } = await publish('/propose', 'size: 60\nidle: 1\nhost: a\n');
  await on.to.post('v3/admin/cs/draft/withdraw', { draftId, note: 'Use 50, not 60' });
  await on.to.delete('v3/admin/cs/draft/policy', { namespaceId: 'public' });
  await publish('', 'size: 20\nidle: 1\nhost: b\n');
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'public', approvers: 'nacos' });

  const page = await on.open({ allow });
  await page.clock.install();
  const dialog = page.getByRole('dialog');
  await page.goto(at(`/ns/public/drafts/${draftId}`));
  await logIn(page);
  await page.getByRole('link', { name: 'pool.yaml' }).waitFor();
  await press(page, 'Edit and resubmit');
  for (const line of ['size: 60', 'host: b']) await dialog.getByText(line).waitFor();
  await dialog.getByText(/you are the only approver.*Can submit: bob/).waitFor();
  await write(page, 'size: 50\nidle: 1\nhost: b\n');
  await press(dialog, 'Submit for approval');
  await page.getByText('Pending approval').waitFor();
  await page.getByText('size: 50').waitFor();
  await page.getByRole('link', { name: 'Add an approver' }).waitFor();
  const submitted = page.locator('main time').first();
  const created = Date.parse(await submitted.getAttribute('datetime'));
  await page.clock.pauseAt(created + 3_600_000);
  await page.clock.setSystemTime(created);
  await page.clock.fastForward(30_000);
  await submitted.filter({ hasText: '30 sec' }).waitFor();
  for (let i = 0; i < 5; i++) await page.clock.fastForward(1000);
  await submitted.filter({ hasText: '35 sec' }).waitFor();
  await done(page);
});

test('a double click submits one change request', { skip }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'twice', namespaceName: 'Twice' });
  await on.to.publish('twice.yaml', 'a: 1\n', { tenant: 'twice', type: 'yaml' });
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'twice', approvers: '' });
  const page = await on.open({ allow });
  const sent = [];
  page.on('request', (request) => request.url().endsWith('/propose') && sent.push(request.url()));
  await page.goto(at('/ns/twice/configs/DEFAULT_GROUP/twice.yaml/edit'));
  await logIn(page);
  await write(page, 'a: 2\n');
  await press(page, 'Review and publish');
  await page.getByRole('button', { name: 'Submit for approval' }).dblclick();
  await page.getByRole('button', { name: 'Withdraw' }).waitFor();
  assert.equal(sent.length, 1);
  await done(page);
});
