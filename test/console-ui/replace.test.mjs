// Tests finding and replacing a leaked password, and copying individual keys between namespaces.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibilityInThemes, settled } from './browser.mjs';
import { api } from './seed.mjs';
import { done, logIn, password, stage } from './stage.mjs';

const [leaked, fresh] = ['hunter2-leaked', 'n3w: #"pw'];
const texts = {
  'orders.yaml': `# orders\ndb:\n  url: mysql://app:${leaked}@db/orders\n  password: ${leaked}\n`,
  'billing.properties': `db.password = ${leaked}\npool=5\n`,
};
const tokenOf = async (server, username) => JSON.parse(await api(server.local).post('v1/auth/users/login', { username, password })).accessToken;
const on = stage({
  settings: { 'pharos.console.mask': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const to = api(server.local, await tokenOf(server, 'nacos'));
    for (const tenant of ['dev', 'staging', 'prod']) {
      await to.post('v1/console/namespaces', { customNamespaceId: tenant, namespaceName: tenant });
      for (const [dataId, content] of Object.entries(texts)) await to.publish(dataId, content, { tenant, type: dataId.split('.')[1] });
    }
    await to.post('v3/console/ext/config/publish', { namespaceId: 'staging', groupName: 'DEFAULT_GROUP', dataId: 'orders.yaml', content: texts['orders.yaml'].replace('@db', '@db2'), expect: 'absent', betaIps: '10.9.9.9' });
    await to.publish('shop.yaml', 'port: 81\npool:\n  size: 9\n  idle: 2\ndebug: true\n', { tenant: 'dev', type: 'yaml' });
    await to.publish('shop.yaml', '# ours\npool:\n  size: 5 # enough\nport: 80\nzone: a\n', { tenant: 'prod', type: 'yaml' });
    await to.put('v3/admin/cs/draft/policy', { namespaceId: 'prod', approvers: '' });
    await to.post('v1/auth/users', { username: 'bob', password });
    await to.post('v1/auth/roles', { username: 'bob', role: 'ops' });
    await to.post('v1/auth/permissions', { role: 'ops', resource: 'prod:*:*', action: 'rw' });
    return to;
  },
});
const { skip, at } = on;
const allow = [/^401 GET .*ext\/me$/];

const press = (within, name) => within.getByRole('button', { name, exact: true }).click();
const read = (tenant, dataId) => on.to.get('v1/cs/configs', { tenant, dataId, group: 'DEFAULT_GROUP' });
const approve = async (link) => api(on.server.local, await tokenOf(on.server, 'bob')).post('v3/admin/cs/draft/approve', { draftId: link.split('/').at(-1) });

async function inspect(page) {
  await page.mouse.move(0, 0);
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  assert.ok(await page.evaluate(() => [document.documentElement, document.querySelector('main')].every((one) => one.scrollWidth <= one.clientWidth)));
  assert.doesNotMatch(await page.locator('body').innerText(), /hunter2|n3w/);
}

test('a key is found through the page URL, in Chinese on a phone', { skip }, async () => {
  const page = await on.open({ allow, settings: { language: 'zh', theme: 'dark' }, viewport: { width: 390, height: 800 } });
  await page.goto(at('/keys?q=db.password'));
  await page.getByLabel('用户名').fill('nacos');
  await page.getByLabel('密码', { exact: true }).fill(password);
  await press(page, '登录');
  await page.getByText('在 3 个命名空间的 6 个配置中找到 7 处').waitFor();
  await page.getByRole('checkbox', { name: /^staging orders.yaml\s+db.password/ }).click();
  await inspect(page);
  await page.getByLabel('所选配置项的新值').fill('x');
  await page.keyboard.press('Enter');
  await page.getByText('正在进行的灰度中的客户端不会收到本次变更').waitFor();
  await inspect(page);
  await done(page);
});

test('the readers of a leaked password are listed, and the password is replaced everywhere', { skip }, async () => {
  await read('prod', 'orders.yaml');
  const page = await on.open({ allow });
  const addresses = [];
  page.on('request', (request) => addresses.push(request.url(), page.url()));
  await page.goto(at('/keys'));
  await logIn(page);
  await page.getByLabel('Value contains').fill(leaked);
  await page.keyboard.press('Enter');
  await page.getByText('11 matches in 6 configs across 3 namespaces').waitFor();
  await page.getByRole('list', { name: 'Used by' }).getByRole('listitem').filter({ hasText: /^nacos.*127\.0\.0\.1/ }).waitFor();
  await page.getByLabel('Replace with').fill(fresh);
  await inspect(page);
  await press(page, 'Review 11 changes');
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Requires approval').waitFor();
  await inspect(page);
  await press(dialog, 'Replace and submit');
  await page.getByText('3 versions published').waitFor();
  await page.getByText('3 matches in 2 configs across 1 namespace').waitFor();
  await page.locator(':focus', { hasText: 'Waiting for approval' }).waitFor();
  await inspect(page);
  assert.equal(await read('prod', 'orders.yaml'), texts['orders.yaml']);
  await approve(await page.getByRole('link', { name: 'Open change request' }).getAttribute('href'));
  await on.to.post('v3/console/ext/config/gray/promote', { namespaceId: 'staging', groupName: 'DEFAULT_GROUP', dataId: 'orders.yaml', name: 'beta', expect: 'any' });
  assert.equal(await read('staging', 'orders.yaml'), '# orders\ndb:\n  url: mysql://app:n3w%3A%20%23%22pw@db2/orders\n  password: "n3w: #\\"pw"\n');
  assert.equal(await read('prod', 'billing.properties'), `db.password = ${fresh}\npool=5\n`);
  await press(page, 'Find');
  await page.getByText('No matches in the configs').waitFor();
  const records = await Promise.all(['audit', 'timeline'].map((what) => on.to.get(`v3/console/ext/${what}`, { pageNo: 1, pageSize: 200, limit: 200 })));
  assert.match(records[0], /keys\/replace/);
  assert.doesNotMatch([...addresses, ...records].join(), /hunter2|n3w/);
  await done(page);
});

test('one of two whole-word occurrences is replaced, and the editor keeps CRLF', { skip }, async () => {
  await on.to.publish('nodes.yaml', 'a: 1\r\nnodes: 10.0.0.1:1,10.0.0.12:2,10.0.0.1:3\r\n', { tenant: 'dev', type: 'yaml' });
  const page = await on.open({ allow });
  await page.goto(at('/keys'));
  await logIn(page);
  await page.getByLabel('Value contains').fill('10.0.0.1');
  await page.keyboard.press('Enter');
  await page.getByRole('checkbox', { name: /match 1 of 2/ }).click();
  await page.getByLabel('Replace with').fill('10.0.5.7');
  await inspect(page);
  await press(page, 'Review 1 change');
  await page.getByRole('dialog').getByRole('button', { name: /^Replace/ }).click();
  await page.getByText('1 version published').waitFor();
  await page.goto(at('/ns/dev/configs/DEFAULT_GROUP/nodes.yaml/edit'));
  await page.locator('.cm-content[contenteditable=true]').click();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('b: 2\n');
  await page.keyboard.press('Control+s');
  await page.getByRole('dialog').getByRole('button', { name: /^Publish/ }).click();
  await page.waitForURL((url) => !url.hash.includes('/edit'));
  assert.equal(await read('dev', 'nodes.yaml'), 'a: 1\r\nnodes: 10.0.0.1:1,10.0.0.12:2,10.0.5.7:3\r\nb: 2\r\n');
  await done(page);
});

test('selected keys are copied through a change request, and the other keys in the target are unchanged', { skip }, async () => {
  const page = await on.open({ allow });
  await page.goto(at('/compare?left=dev&right=prod'));
  await logIn(page);
  await press(page, 'Compare shop.yaml');
  await page.getByText('prod now → if copied from dev').waitFor();
  for (const name of ['pool.size', 'pool.idle']) await page.getByRole('checkbox', { name }).click();
  await inspect(page);
  await press(page, 'Copy 2 keys to prod');
  const dialog = page.getByRole('dialog', { name: 'Copy 2 keys to prod?' });
  await dialog.getByText('idle: 2').waitFor();
  await inspect(page);
  await press(dialog, 'Submit for approval');
  await page.waitForURL(/drafts\/\w+$/);
  await approve(page.url());
  assert.equal(await read('prod', 'shop.yaml'), '# ours\npool:\n  size: 9 # enough\n  idle: 2\nport: 80\nzone: a\n');
  await done(page);
});

test('the config list for all namespaces supports selection, and passes its search to find and replace', { skip }, async () => {
  const page = await on.open({ allow });
  await page.goto(at('/ns/public/configs?in=all&content=pool%3A'));
  await logIn(page);
  const boxes = page.getByRole('checkbox', { name: /shop\.yaml/ });
  const remove = page.getByRole('toolbar').getByRole('button', { name: 'Delete' });
  await boxes.first().click();
  assert.ok(await remove.isEnabled());
  await boxes.last().click();
  assert.ok(await remove.isDisabled());
  await page.getByRole('link', { name: 'Find and replace in all namespaces' }).click();
  await page.getByText('2 matches in 2 configs across 2 namespaces').waitFor();
  assert.match(page.url(), /#\/keys$/);
  await done(page);
});

test('a config is compared with a suggested or searched config, and e focuses its editor', { skip }, async () => {
  await on.to.publish('app-dev.yml', 'password: first-line\nsize: 1\n', { tenant: 'dev', type: 'yaml' });
  await on.to.publish('app-prod.yml', 'password: other-line\nsize: 9\n', { tenant: 'staging', group: 'G', type: 'yaml' });
  const page = await on.open({ allow });
  await page.goto(at('/ns/dev/configs/DEFAULT_GROUP/app-dev.yml'));
  await logIn(page);
  await press(page, 'Compare with…');
  await page.getByLabel('Search by data ID or group').fill('billing');
  await press(page, 'billing.properties dev · DEFAULT_GROUP');
  await page.getByText('Compared as text only.').waitFor();
  await press(page, 'Choose another config');
  await inspect(page);
  await press(page, 'app-prod.yml staging · G');
  await page.getByRole('checkbox', { name: 'size' }).click();
  assert.doesNotMatch(await page.getByRole('dialog').innerText(), /-line/);
  await press(page, 'Copy 1 key to dev / DEFAULT_GROUP / app-dev.yml');
  await press(page, 'Copy to dev / DEFAULT_GROUP / app-dev.yml');
  await page.getByRole('main').getByText('size: 9').waitFor();
  assert.equal(await read('dev', 'app-dev.yml'), 'password: first-line\nsize: 9\n');

  await page.goto(at('/ns/dev/configs/DEFAULT_GROUP/shop.yaml'));
  await page.getByText('port: 81').waitFor();
  await page.keyboard.press('e');
  await page.locator('.cm-content:focus').waitFor();
  await done(page);
});

test('a search ignores a pasted space and mentions letter case, and a space in the new value gets a warning', { skip }, async () => {
  await on.to.publish('hosts.yaml', 'host: db1.corp.local\n', { tenant: 'dev', type: 'yaml' });
  const page = await on.open({ allow });
  await page.goto(at('/keys'));
  await logIn(page);
  await page.getByLabel('Value contains').fill('DB1.CORP.LOCAL');
  await press(page, 'Find');
  await page.getByText(/^Searched .* The search for a value is case-sensitive/).waitFor();
  await page.getByLabel('Value contains').fill('db1.corp.local ');
  await press(page, 'Find');
  await page.getByRole('status').getByText('The search for a value is case-sensitive').waitFor();
  await page.getByLabel('Replace with').fill('db2.corp.local ');
  const warning = 'The new value starts or ends with a space';
  await page.getByText(warning).waitFor();
  await press(page, 'Review 1 change');
  await page.getByRole('dialog').getByText(warning).waitFor();
  await done(page);
});

test('a replacement is not limited like a change request', { skip }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'many', namespaceName: 'many' });
  for (let i = 0; i < 230; i++) await on.to.publish(`app${i}.yaml`, 'broker: old\n', { tenant: 'many', type: 'yaml' });
  const page = await on.open({ allow });
  await page.goto(at('/keys?q=broker'));
  await logIn(page);
  await page.getByRole('checkbox', { name: /^Select all \(230\)/ }).first().click();
  await page.getByLabel('New value for the selected keys').fill('new');
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').getByText('230 changes').first().waitFor();
  await done(page);
});
