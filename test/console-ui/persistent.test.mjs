// Tests persistent services on a server that enforces authentication.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { api } from './seed.mjs';
import { done, logIn, password, stage } from './stage.mjs';

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    return api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
  },
});
const { skip, at } = on;

test('an empty persistent service names itself in its sample, and gets an instance with a health check', { skip }, async () => {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/, /^503 PUT/, /status of 503/] });
  const dialog = page.getByRole('dialog');
  const add = (within) => within.getByRole('button', { name: 'Add instance' }).click();
  const ledger = { serviceName: 'ledger', groupName: 'BOOKS' };
  const registered = async () => JSON.parse(await on.to.get('v3/console/ext/instances', { ...ledger, namespaceId: 'public', pageNo: 1, pageSize: 10 })).data.pageItems.map((one) => [one.ip, one.port, one.ephemeral]);
  await on.to.post('v3/admin/ns/service', { ...ledger, ephemeral: false });
  await page.goto(at('/ns/public/services/BOOKS/ledger'));
  await logIn(page);
  await page.getByRole('tabpanel').locator('a[href*="/samples"]').click();
  await page.locator('.cm-content').getByText(/ledger/).first().waitFor();
  assert.equal(await page.getByLabel('Group').inputValue(), 'BOOKS');
  await page.goBack();
  await add(page);
  await dialog.getByLabel('IP address or host name').fill('127.0.0.1:1');
  await dialog.getByRole('alert').getByText('without a port').waitFor();
  await dialog.getByLabel('IP address or host name').fill(' 127.0.0.1 ');
  await dialog.getByLabel('Instance port', { exact: true }).fill('1');
  await dialog.getByLabel('Check type').selectOption('HTTP');
  await dialog.getByLabel('Path').fill('/alive');
  await page.route('**/ns/service/cluster', (route) => route.fulfill({ status: 503, body: 'not now' }), { times: 1 });
  await add(dialog);
  await dialog.getByText('not now').waitFor();
  assert.deepEqual(await registered(), []);
  await add(dialog);
  await dialog.waitFor({ state: 'detached' });
  assert.deepEqual(await registered(), [['127.0.0.1', 1, false]]);
  await page.getByRole('button', { name: 'Clusters and health checks' }).click();
  await page.getByText('HTTP · /alive').waitFor();
  await add(page);
  await dialog.getByLabel('IP address or host name').fill('127.0.0.1');
  await dialog.getByLabel('Instance port', { exact: true }).fill('1');
  await add(dialog);
  await dialog.getByText('already has an instance at this address').waitFor();
  await done(page);
});

test('the service form and the list say that the first instance decides the type', { skip }, async () => {
  await on.to.register('undecided-not', '127.0.0.1', 1, { ephemeral: false });
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/] });
  const dialog = page.getByRole('dialog');
  await page.goto(at('/ns/public/services'));
  await logIn(page);
  await page.getByRole('button', { name: 'New service' }).first().click();
  await dialog.getByText('The first instance makes this service ephemeral or persistent.').waitFor();
  await dialog.getByRole('textbox').first().fill('undecided-yet');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await dialog.waitFor({ state: 'detached' });
  await page.goto(at('/ns/public/services?q=undecided'));
  await page.getByRole('row', { name: /undecided-not.*persistent/ }).waitFor();
  assert.doesNotMatch(await page.getByRole('row', { name: /undecided-yet/ }).textContent(), /persistent/);
  await done(page);
});
