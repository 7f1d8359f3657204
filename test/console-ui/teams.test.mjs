// Tests team creation, namespace policies, and notifications of pending change requests.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { accessibility, settled, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { done, logIn, password, stage, write } from './stage.mjs';
import { onEveryNode } from './wait.mjs';

const as = async (server, username) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username, password })).accessToken);

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const to = await as(server, 'nacos');
    await to.post('v1/console/namespaces', { customNamespaceId: 'prod', namespaceName: 'prod' });
    await to.post('v1/auth/users', { username: 'bob', password });
    return to;
  },
});
const { skip, at } = on;
const allow = [/^401 GET .*ext\/me$/];

async function inspect(page) {
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  assert.ok(await page.evaluate(() => [...document.querySelectorAll('html, main, [role=dialog] > div')].every((one) => one.scrollWidth <= one.clientWidth)));
}

test('a team of two is granted permissions in one dialog, and its receiver is notified of a pending change request', { skip }, async (t) => {
  const hook = createServer((request, response) => void json(request).then((message) => response.end(() => hook.emit('told', message))));
  await once(hook.listen(0, '127.0.0.1'), 'listening');
  t.after(() => hook.close());
  const page = await on.open({ allow });
  const dialog = page.getByRole('dialog');
  const add = async (label, text) => {
    await dialog.getByLabel(label).fill(text);
    await page.keyboard.press('Enter');
  };
  const save = async () => {
    await inspect(page);
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'detached' });
  };
  await page.goto(at('/teams'));
  await logIn(page);
  await page.getByRole('button', { name: 'New team' }).click();
  await dialog.getByLabel('Name', { exact: true }).fill('pay');
  for (const user of ['ann', 'bob']) await add('Add a member', user);
  await dialog.getByLabel('Password for ann').fill(password);
  for (const id of ['test', 'prod']) await add('Add a namespace', id);
  for (const kind of ['Configs', 'Services']) await dialog.getByLabel(`${kind} in prod`).selectOption('Read and write');
  await dialog.getByText('Send to a new receiver').click();
  await dialog.getByLabel('URL').fill(`http://127.0.0.1:${hook.address().port}/`);
  const sentence = 'ann and bob can read and write configs and services in prod, and read configs and services in test.';
  await dialog.getByText(sentence).waitFor();
  await dialog.getByText('New namespaces: test.').waitFor();
  await save();
  await page.getByText(sentence).waitFor();
  await inspect(page);
  const ann = await as(on.server, 'ann');
  await ann.publish('pay.yaml', 'a: 1', { tenant: 'prod' });
  await assert.rejects(ann.publish('pay.yaml', 'a: 1', { tenant: 'test' }), /403/);

  await page.goto(at('/namespaces'));
  await page.getByRole('button', { name: 'Actions for prod' }).click();
  await page.getByRole('menuitem', { name: 'Policy' }).click();
  await dialog.getByRole('checkbox', { name: 'Protected' }).click();
  await dialog.getByText('Require approval for changes').click();
  await dialog.getByLabel('Approvers').click();
  await page.getByRole('checkbox', { name: 'bob' }).click();
  await page.keyboard.press('Escape');
  await dialog.getByText('Notifications about new change requests are sent to pay.').waitFor();
  await save();
  await page.getByRole('row', { name: /prod.*protected.*approval required/ }).waitFor();

  const told = once(hook, 'told');
  await ann.post('v3/admin/cs/config/propose', { namespaceId: 'prod', groupName: 'DEFAULT_GROUP', dataId: 'pay.yaml', content: 'password: hunter2' });
  const [message] = await told;
  assert.equal(message.title, '[Pharos] 1 waiting for approval');
  assert.match(message.text, /^ann requests approval for changes in the namespace prod: pay\.yaml, since .*\nhttp:.*#\/ns\/prod\/drafts\/\w+\n/);
  assert.doesNotMatch(JSON.stringify(message), /hunter2/);
  const bob = await on.open({ allow });
  await bob.goto(message.alarms[0].link);
  await logIn(bob, 'bob');
  await bob.getByRole('button', { name: 'Approve' }).waitFor();
  await done(bob);
  await done(page);
});

test('one dialog lets developers propose and the lead approve, and warns until someone can approve', { skip }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'live', namespaceName: 'live' });
  await on.to.publish('app.yaml', 'port: 80\n', { tenant: 'live' });
  for (const [username, role] of [['dan', 'developers'], ['lea', 'leads']]) {
    await on.to.post('v1/auth/users', { username, password });
    await on.to.post('v1/auth/roles', { username, role });
  }
  await on.to.post('v1/auth/permissions', { role: 'developers', resource: 'live:*:*', action: 'r' });
  const page = await on.open({ allow });
  const dialog = page.getByRole('dialog');
  await page.goto(at('/ns/live/drafts'));
  await logIn(page);
  await page.getByRole('button', { name: 'Approval policy' }).click();
  await dialog.getByText('Require approval for changes').click();
  await dialog.getByText('Nobody can approve, because the only approver is also the only submitter').waitFor();
  await dialog.getByLabel('Access for developers').selectOption('Propose');
  await dialog.getByText('Can submit: dan and nacos').waitFor();
  await dialog.getByLabel('Approvers').click();
  await page.getByRole('checkbox', { name: 'team:leads', exact: true }).click();
  await page.keyboard.press('Escape');
  await dialog.getByText('Can approve: lea', { exact: true }).waitFor();
  await dialog.getByLabel('Access for leads').selectOption('Read');
  await dialog.getByText('Nobody can approve changes to the whole namespace').waitFor();
  await dialog.getByLabel('Add a team').selectOption('pay');
  await dialog.getByText(/^Can submit: ann, bob, dan/).waitFor();
  await dialog.getByLabel('Access for leads').selectOption('Read and write');
  await dialog.getByText('Can approve: lea', { exact: true }).waitFor();
  await inspect(page);
  await dialog.getByRole('button', { name: 'Save' }).click();
  await dialog.waitFor({ state: 'detached' });
  await page.goto(at('/teams'));
  await page.getByText('dan can read and propose changes to configs and read services in live.').waitFor();
  await page.getByText('lea can read and write configs and services in live.').waitFor();
  await page.getByRole('button', { name: 'Edit team developers' }).click();
  assert.equal(await dialog.getByLabel('Configs in live').inputValue(), 'rp');
  await done(page);

  const dan = await on.open({ allow });
  await dan.goto(at('/ns/live/configs/DEFAULT_GROUP/app.yaml'));
  await logIn(dan, 'dan');
  await dan.getByRole('main').getByText('Edit', { exact: true }).click();
  await dan.locator('.cm-content[contenteditable=true]').waitFor();
  await write(dan, 'port: 81\n');
  await dan.getByRole('button', { name: /^Review/ }).click();
  await dan.getByRole('dialog').getByRole('button', { name: 'Submit for approval' }).click();
  await dan.getByRole('button', { name: 'Withdraw' }).waitFor();
  await (await as(on.server, 'lea')).post('v3/admin/cs/draft/approve', { draftId: /drafts\/(\w+)/.exec(dan.url())[1] });
  await dan.getByText('Published', { exact: true }).waitFor();
  await done(dan);
});

test('new and existing users become developers and approvers in one dialog, and the approver sees a proposed guard', { skip }, async () => {
  const uuid = '7f3c9a52-1b6e-4d08-9c41-e5a2d7b0f613';
  for (const id of [uuid, 'uat']) await on.to.post('v1/console/namespaces', { customNamespaceId: id, namespaceName: id === uuid ? 'Shop' : id });
  await on.to.publish('app.yaml', 'port: 80', { tenant: uuid });
  await on.to.put('v3/console/ext/team', { name: 'uat/developers', join: '["bob"]', rights: '[{"namespaceId":"uat","config":"rw","naming":"rw"}]' });
  const page = await on.open({ allow, viewport: { width: 1366, height: 768 } });
  const dialog = page.getByRole('dialog');
  await page.goto(at('/teams'));
  await logIn(page);
  await page.getByRole('button', { name: 'New team' }).waitFor();
  for (const [ns, button, toggled, summary, want] of [
    [uuid, 'Set up approval', { Developers: ['amy'], Approvers: ['lead'] }, 'amy, lead and nacosCan approve: leadSaving adds amy to the team Shop › developers', ['approvers lead rw rw', 'developers amy rp r']],
    // A team that has the name but other permissions is left alone.
    ['uat', 'Set up approval', { Developers: ['amy'], Approvers: ['lead'] }, 'Can approve: lead', ['approvers lead rw rw', 'developers bob rw rw', 'developers-2 amy rp r']],
    ['uat', 'Approval policy', { Developers: ['amy'], Approvers: ['lead', 'amy'] }, 'amy, bob and nacosCan approve: amy', ['approvers amy rw rw', 'developers bob rw rw']],
  ]) {
    await visit(page, at(`/ns/${ns}/drafts`));
    await page.getByRole('button', { name: button }).click();
    for (const [label, names] of Object.entries(toggled)) {
      await dialog.getByLabel(label, { exact: true }).click();
      const isNew = ns === uuid; // the first round creates both users
      if (isNew) await page.locator('[data-radix-popper-content-wrapper] input').first().fill(names[0]);
      for (const name of names) await page.getByRole('checkbox', isNew ? { name: `Add "${name}"` } : { name, exact: true }).click();
      await page.keyboard.press('Escape');
      if (isNew) await dialog.getByLabel(`Password for ${names[0]}`).fill(password);
    }
    await dialog.getByRole('status').filter({ hasText: summary }).waitFor();
    assert.equal(await dialog.getByText('Unknown users').count(), 0);
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'detached' });
    await page.getByText('require approval by a second user').waitFor();
    const teams = JSON.parse(await on.to.get('v3/console/ext/teams')).data.filter(({ name }) => name.startsWith(`${ns}/`));
    assert.deepEqual(teams.map(({ name, members, rights: [one] }) => `${name.split('/')[1]} ${members} ${one.config} ${one.naming}`), want);
  }
  await done(page);

  const rollout = { namespaceId: uuid, groupName: 'DEFAULT_GROUP', dataId: 'app.yaml', content: 'port: 81', expect: 'any', betaIps: '127.0.0.11', guard: 'back', healthPath: '/health', healthPort: 8081 };
  const { draftId } = JSON.parse(await (await as(on.server, 'amy')).post('v3/console/ext/config/publish/propose', rollout)).data;
  const lead = await on.open({ settings: { language: 'zh' } });
  await lead.request.post(`${on.server.outside}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username: 'lead', password }, failOnStatusCode: true });
  await lead.goto(at(`/ns/${uuid}/drafts/${draftId}`));
  await lead.getByText('自动保护会回滚灰度发布。 健康检查路径：/health（端口 8081）').waitFor();
  assert.equal(await lead.getByText('If the new version').count(), 0);
  await lead.getByRole('button', { name: '批准并发布' }).click();
  await lead.getByRole('dialog').filter({ hasText: '灰度范围之外的客户端继续使用当前版本' }).getByRole('button', { name: '批准并发布' }).click();
  await lead.getByText('灰度中', { exact: true }).waitFor();
  await lead.getByRole('link', { name: '查看灰度' }).click();
  await lead.getByRole('button', { name: /^全量/ }).click();
  await lead.getByRole('dialog').getByText(/您是唯一的审批人.*请让开发人员提交/).waitFor();
  await lead.getByRole('button', { name: '取消' }).click();
  await lead.getByRole('button', { name: '回滚', exact: true }).click();
  await lead.getByRole('dialog').getByRole('button', { name: '回滚', exact: true }).click();
  await lead.getByRole('dialog').waitFor({ state: 'detached' });
  await visit(lead, at(`/ns/${uuid}/drafts?closed=1`));
  await lead.getByRole('row', { name: /已回滚/ }).getByRole('link').click();
  await lead.getByText('灰度发布已回滚。').waitFor();
  assert.equal(await lead.getByText('新版本故障时').count(), 0);
  await done(lead);
});

test('the team dialog, the Teams page and the command palette lead to the approval setup', { skip }, async () => {
  const page = await on.open({ allow });
  const dialog = page.getByRole('dialog');
  const press = (name) => page.getByRole('button', { name, exact: true }).click();
  await page.goto(at('/teams'));
  await logIn(page);
  await press('New team');
  await dialog.getByLabel('Name', { exact: true }).fill('web');
  for (const [label, text] of [['Add a member', 'bob'], ['Add a namespace', 'public']]) {
    await dialog.getByLabel(label).fill(text);
    await page.keyboard.press('Enter');
  }
  await dialog.getByLabel('Configs in public').selectOption('Propose');
  await dialog.getByText('Can approve in public: nacos.').waitFor();
  await press('Save and set up approval');
  await dialog.getByText('Can submit: bob and nacos').waitFor();
  await press('Cancel');
  await page.getByRole('button', { name: 'Set up approval' }).waitFor();
  await page.keyboard.press('Control+k');
  await dialog.getByRole('combobox').fill('approval');
  await page.getByRole('option', { name: 'Set up approval' }).click();
  await dialog.getByLabel('Namespace', { exact: true }).selectOption('prod');
  await press('Continue');
  await page.getByRole('dialog', { name: /prod/ }).getByLabel('Approvers', { exact: true }).waitFor();
  await done(page);
});

test('editing a team preserves a permission that the form cannot represent, in Chinese on a phone', { skip }, async () => {
  await on.to.post('v1/auth/roles', { role: 'ops', username: 'bob' });
  for (const resource of ['prod:G:config/*', 'public:*:*']) await on.to.post('v1/auth/permissions', { role: 'ops', resource, action: 'r' });
  const page = await on.open({ allow, settings: { language: 'zh', theme: 'dark' }, viewport: { width: 390, height: 800 } });
  await page.request.post(`${on.server.outside}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username: 'nacos', password }, failOnStatusCode: true });
  await page.goto(at('/teams'));
  await page.getByRole('button', { name: '编辑团队 ops' }).click();
  await page.getByLabel('public 中的配置').selectOption('读写');
  await inspect(page);
  await page.getByRole('button', { name: '保存' }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.getByRole('listitem').filter({ hasText: 'bob 可以在 public 中读写配置、查看服务。' }).getByText('prod:G:config/*').click(); // dismisses the tooltip of the button that regained the focus
  await page.getByRole('tooltip').waitFor({ state: 'detached' });
  await inspect(page);
  await done(page);
});

test('an approval policy that cannot be saved leaves no account, team or other change behind', { skip }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'atomic', namespaceName: 'atomic' });
  const lists = ['v3/auth/user/search', 'v3/console/ext/teams', 'v3/console/ext/namespace/policies'];
  const state = () => Promise.all(lists.map(async (path) => JSON.parse(await on.to.get(path, { username: '' })).data));
  const before = await state();
  const page = await on.open({ allow: [...allow, /^503 PUT/] });
  const dialog = page.getByRole('dialog', { name: 'Policy for atomic' });
  const save = dialog.getByRole('button', { name: 'Save' });
  await page.goto(at('/namespaces?approval=atomic'));
  await logIn(page);
  await dialog.getByLabel('Approvers', { exact: true }).click();
  await page.locator('[data-radix-popper-content-wrapper] input').first().fill('nina');
  await page.getByRole('checkbox', { name: 'Add "nina"' }).click();
  await page.keyboard.press('Escape');
  await dialog.getByLabel('Password for nina').fill(password);
  await dialog.getByLabel('Label').fill('PROD');
  await dialog.getByLabel('Add a team').selectOption('pay');
  await dialog.getByLabel('Configs exempt from approval').fill('app.yaml');
  await dialog.getByRole('alert').getByText('“app.yaml” is not a valid exemption.').waitFor();
  assert.ok(await save.isDisabled());

  await dialog.getByLabel('Configs exempt from approval').fill('*/app.yaml');
  await page.route(/draft\/policy$/, (route) => route.fulfill({ status: 503, json: { code: 503, error: { key: 'unavailable' } } }), { times: 1 });
  await save.click();
  await dialog.getByText('The server is temporarily unavailable').waitFor();
  await onEveryNode('the save is undone', async () => isDeepStrictEqual(await state(), before));
  await dialog.getByLabel('Password for nina').waitFor();
  await save.click();
  await dialog.waitFor({ state: 'detached' });
  await as(on.server, 'nina');
  await done(page);
});

test('deleting the only approver, as a user or a team, needs a confirmation', { skip }, async () => {
  for (const [ns, members, approvers] of [['solo', ['sue'], 'sue'], ['duo', ['tim', 'tom'], 'team:duo-leads'], ['spare', ['uma'], 'uma,nacos']]) {
    const passwords = JSON.stringify(Object.fromEntries(members.map((user) => [user, password])));
    const rights = JSON.stringify([{ namespaceId: ns, config: 'rw', naming: 'rw' }]);
    await on.to.put('v3/console/ext/team', { name: `${ns}-leads`, join: JSON.stringify(members), passwords, rights, newNamespaces: `["${ns}"]` });
    await on.to.put('v3/admin/cs/draft/policy', { namespaceId: ns, approvers });
  }
  const page = await on.open({ allow: [...allow, /^409 DELETE .*ext\/(user|team)$/] });
  const dialog = page.getByRole('dialog', { name: /^Delete/ });
  const refusal = page.getByRole('dialog', { name: 'This access is still needed' });
  await page.goto(at('/teams'));
  await logIn(page);
  await page.getByRole('button', { name: 'New team' }).waitFor();
  for (const [kind, name, ns] of [['user', 'sue', 'solo'], ['team', 'solo-leads', 'solo'], ['team', 'duo-leads', 'duo'], ['user', 'tim'], ['team', 'spare-leads'], ['user', 'uma']]) {
    await visit(page, at(`${kind === 'user' ? '/access/users' : '/teams'}?q=${name}`));
    await page.getByRole('button', { name: `Delete ${kind} ${name}` }).click();
    if (kind === 'team') await dialog.getByText(`The team has ${name === 'duo-leads' ? '2 members' : '1 member'}.`).waitFor();
    await dialog.getByRole('button', { name: 'Delete' }).click();
    if (ns) {
      await refusal.getByText(`After this, nobody can approve change requests in ${ns}.`).waitFor();
      await refusal.getByRole('button', { name: 'Cancel' }).click();
      await dialog.getByRole('button', { name: 'Cancel' }).click();
    }
    await dialog.waitFor({ state: 'detached' });
  }
  await done(page);
});
