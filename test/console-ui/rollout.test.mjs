// Tests config rollouts: starting a canary, increasing its percentage, and promoting it.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { Agent, createServer, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { accessibility, settled } from './browser.mjs';
import { long } from './need.mjs';
import { api } from './seed.mjs';
import { done, logIn, password, stage, write } from './stage.mjs';
import { eventually } from './wait.mjs';

const [old, fresh] = ['pool: 20\npassword: hunter2\nhost: db\n', 'pool: 50\npassword: hunter2\nhost: db\n'];

// Starts a 1.x HTTP client with its own connection. It stores its content in received, by address.
async function follow(server, accessToken, ip, dataId = 'orders.yaml', received = new Map()) {
  const headers = { 'X-Forwarded-For': ip, accessToken, 'Long-Pulling-Timeout': '120000', 'Client-AppName': 'orders', 'User-Agent': 'Nacos-Java-Client:v1.4.6' };
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const ask = (method, path, query) =>
    new Promise((resolve, reject) => request(`${server.local}v1/cs/${path}?${new URLSearchParams(query)}`, { method, headers, agent }, (answer) => resolve(text(answer))).on('error', reject).end());
  for (;;) { // until the server stops
    received.set(ip, await ask('GET', 'configs', { dataId, group: 'DEFAULT_GROUP' }));
    const md5 = createHash('md5').update(received.get(ip)).digest('hex');
    await ask('POST', 'configs/listener', { 'Listening-Configs': `${dataId}\x02DEFAULT_GROUP\x02${md5}\x01` });
  }
}

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const { accessToken } = JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password }));
    const to = api(server.local, accessToken);
    await to.publish('orders.yaml', old, { type: 'yaml' });
    for (let i = 1; i <= 30; i++) follow(server, accessToken, `10.9.0.${i}`).catch(() => undefined);
    return { ...to, accessToken };
  },
});
const { skip, at } = on;
const path = '/ns/public/configs/DEFAULT_GROUP/orders.yaml';
const press = (within, name) => within.getByRole('button', { name, exact: true }).click();

async function inspect(page) {
  await page.mouse.move(0, 0);
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  assert.ok(!(await page.locator('body').innerText()).includes('hunter2'));
}

test('a percentage rollout is started from the review, increased, submitted for approval where required, and promoted', { skip }, async () => {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/], viewport: { width: 1280, height: 800 } });
  const dialog = page.getByRole('dialog');
  const reached = async () => Number(/\d+/.exec(await dialog.getByText(/^Affects \d+ of 30 clients/).innerText()));
  const shows = (count) => page.getByRole('group', { name: 'Client versions' }).getByText(new RegExp(`^New version .* ${count} listeners?$`)).waitFor();
  await page.goto(at(`${path}/edit`));
  await logIn(page);
  await page.locator('.cm-secret').waitFor();
  await write(page, fresh);
  await press(page, 'Review and publish');
  await dialog.getByText('Affects 30 of 30 clients').waitFor();
  await page.keyboard.press('Tab');
  assert.equal(await page.locator(':focus').innerText(), 'Publish to 30 clients');
  await dialog.getByRole('radio', { name: 'As a rollout' }).check();
  await dialog.getByText('Start rollout').waitFor();
  const first = await reached();
  await dialog.getByText('are unguarded, because they match no registered instance').waitFor();
  await inspect(page);
  await press(dialog, 'Publish to these clients');
  await shows(first);
  await page.getByRole('group', { name: 'New version', exact: true }).locator('.text-warn', { hasText: `Unguarded ${first}` }).waitFor();
  await page.getByText('New version: health unknown').waitFor();
  await inspect(page);

  await press(page, 'Adjust');
  await press(dialog, '50%');
  await dialog.getByText('50% of clients', { exact: true }).waitFor();
  await settled(page);
  const half = first + await reached();
  await inspect(page);
  await press(dialog, 'Publish to these clients');
  await shows(half);
  await page.getByRole('tab', { name: 'Content' }).click();
  await page.getByText(`50% of clients receive the new version. It currently reaches ${half} of 30 listeners.`).waitFor();
  await inspect(page);
  await page.getByRole('link', { name: 'View rollout' }).click();

  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'public', approvers: '' });
  await page.reload();
  await press(page, 'Adjust');
  assert.equal(await dialog.getByLabel('Percentage of clients').inputValue(), '50');
  await press(dialog, '100%');
  await dialog.getByText(`Affects ${30 - half} of 30 clients`).waitFor();
  await dialog.getByRole('button', { name: /^Submit for/ }).click();
  await page.getByRole('link', { name: 'Review', exact: true }).click();
  await page.getByText('100% of clients', { exact: true }).first().waitFor();
  await on.to.delete('v3/admin/cs/draft/policy', { namespaceId: 'public' });
  await page.goto(at(`${path}?tab=gray`));
  await page.reload();
  await shows(half);

  await press(page, 'Promote');
  await dialog.getByText(`Affects ${30 - half} of 30 clients`).waitFor();
  await dialog.locator('.cm-secret').first().waitFor();
  await inspect(page);
  await press(dialog, 'Promote');
  await page.getByText('No active rollouts').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'orders.yaml', group: 'DEFAULT_GROUP' }), fresh);
  await page.goto(at('/changes?name=orders.yaml'));
  await page.getByText('nacos promoted a rollout of orders.yaml', { exact: true }).waitFor();
  await done(page);
});

test('a health path reveals a failure of the new version, which the lists and Promote then show', { skip }, async (t) => {
  const received = new Map();
  const management = createServer(({ url, socket }, response) => response.writeHead(url !== '/health' ? 404 : received.get(socket.localAddress) === fresh ? 503 : 200).end());
  await once(management.listen(0, '0.0.0.0'), 'listening');
  t.after(() => management.close().closeAllConnections());
  const port = String(management.address().port);
  await on.to.publish('cart.yaml', old, { type: 'yaml' });
  for (const version of ['2', '3', '4']) {
    const metadata = JSON.stringify({ version, 'preserved.heart.beat.timeout': '900000', 'preserved.ip.delete.timeout': '900000' });
    await on.to.register('cart', `127.0.0.${version}`, port, { metadata });
    follow(on.server, on.to.accessToken, `127.0.0.${version}`, 'cart.yaml', received).catch(() => undefined);
  }
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/] });
  const dialog = page.getByRole('dialog');
  const shows = (name, health) => page.getByRole('group', { name, exact: true }).getByText(health).waitFor();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/cart.yaml?tab=listeners'));
  await logIn(page);
  await shows('Current version', 'Healthy 3');
  await page.getByRole('link', { name: 'Edit', exact: true }).click();
  await page.locator('.cm-secret').waitFor();
  await write(page, fresh);
  await press(page, 'Review and publish');
  await dialog.getByRole('radio', { name: 'As a rollout' }).check();
  await dialog.getByLabel('If the new version fails').selectOption('Pause automatically');
  await dialog.getByLabel('Health path').fill('typo');
  await dialog.getByRole('alert').getByText('Enter a path such as').waitFor();
  await dialog.getByLabel('Health path').fill('/typo');
  await dialog.getByText('The health path /typo already fails').waitFor();
  await dialog.getByLabel('Health path').fill('/health');
  await dialog.getByLabel('Port', { exact: true }).fill(port);
  await dialog.getByText('3/3', { exact: true }).waitFor();
  await press(dialog, 'Publish to these clients');
  await shows('New version', /Health path fails .*503/);
  await shows('Current version', 'Healthy 2');
  await page.getByText(`the guard pauses the rollout. It polls /health on port ${port}.`).waitFor();
  if (long) await page.getByText('The guard paused the rollout because').waitFor();
  await inspect(page);

  await page.goto(at('/ns/public/traffic'));
  await page.getByText(/^(New version failing|Paused)$/).waitFor();
  await press(page, 'Promote');
  await dialog.getByText(/^The new version has failed on 127\.0\.0\.\d\./).waitFor();
  await press(dialog, 'Cancel');
  await press(page, 'Adjust'); // changes only the guard
  await dialog.getByLabel('If the new version fails').selectOption('Do nothing');
  await press(dialog, 'Publish to these clients');
  await page.getByRole('link', { name: 'cart.yaml' }).click();
  await page.getByText('This rollout has no guard').waitFor();
  await press(page, 'Roll back');
  await press(dialog, 'Roll back');
  await page.getByText('No active rollouts').waitFor();

  await page.goto(at('/ns/public/services/DEFAULT_GROUP/cart?tab=traffic')); // a service rollout has the same guard
  await page.getByRole('group', { name: 'Traffic distribution' }).waitFor();
  await press(page, 'Start a rollout');
  await dialog.getByLabel('Health path').fill('/health');
  await dialog.getByText('3/3', { exact: true }).waitFor();
  await press(dialog, 'Start');
  await page.getByText('the guard rolls back the rollout. It polls /health.').waitFor();
  await done(page);
});

test('an automatic rollout is paused and resumed, and its failed canary is repaired after the rollback', { skip }, async (t) => {
  const received = new Map();
  let broken;
  const management = createServer(({ socket }, response) => response.writeHead(socket.localAddress === broken ? 503 : 200).end());
  await once(management.listen(0, '0.0.0.0'), 'listening');
  t.after(() => management.close().closeAllConnections());
  const port = String(management.address().port);
  const ips = ['127.0.0.5', '127.0.0.6'];
  await on.to.publish('pay.yaml', old, { type: 'yaml' });
  for (const ip of ips) {
    await on.to.register('pay', ip, 8080, { metadata: JSON.stringify({ 'management.port': port, 'preserved.heart.beat.timeout': '900000', 'preserved.ip.delete.timeout': '900000' }) });
    follow(on.server, on.to.accessToken, ip, 'pay.yaml', received).catch(() => undefined);
  }
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/] });
  const dialog = page.getByRole('dialog');
  const stageIs = (state) => page.locator('[aria-current=step]').getByText(state).waitFor();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/pay.yaml/edit'));
  await logIn(page);
  await page.locator('.cm-secret').waitFor();
  await write(page, fresh);
  await press(page, 'Review and publish');
  await dialog.getByRole('radio', { name: 'As an automatic rollout' }).check();
  await dialog.getByLabel('Duration').selectOption('1 h');
  await dialog.getByText(`:${port}/actuator/health`).waitFor();
  await dialog.getByText('2/2', { exact: true }).waitFor();
  await press(dialog, 'Start automatic rollout');
  await press(page, 'Pause');
  await page.getByText('The automatic rollout is paused. A user requested the pause.').waitFor();
  await press(page, 'Resume');
  await dialog.getByLabel('If the new version fails').selectOption('Pause automatically');
  await dialog.getByLabel('Health path').fill('/ready');
  await press(dialog, 'Resume');
  await page.getByText(`It polls /ready on port ${port}.`).waitFor();
  await stageIs('Observing');

  broken = ips.find((ip) => received.get(ip) === fresh);
  await page.getByText('New version: failing').waitFor();
  await press(page, 'Promote');
  const anyway = dialog.getByRole('checkbox', { name: 'Send the failing version to more clients anyway' });
  for (const accepted of [true, false]) {
    await anyway.setChecked(accepted);
    await dialog.getByRole('button', { name: 'Promote', disabled: !accepted }).waitFor();
  }
  await press(dialog, 'Cancel');
  await press(page, 'Roll back');
  await press(dialog, 'Roll back');
  await press(page, 'Repair');
  await eventually('both clients receive the old values in other bytes', () => ips.every((ip) => received.get(ip) === `${old}\n`));
  await stageIs('Rolled back');
  const unrecovered = page.getByText(`The canaries at ${broken} have not recovered`);
  await unrecovered.waitFor();
  await inspect(page);
  await press(page, 'Stop waiting');
  await unrecovered.waitFor({ state: 'detached' });
  await done(page);
});

test('a canary for one client is approved by its diff from the main version, and is aborted without approval', { skip }, async () => {
  await on.to.publish('orders.yaml', old, { type: 'yaml' });
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'public', approvers: '' });
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/, /^400 POST .*(gray\/preview|publish\/dry-run)$/] });
  const dialog = page.getByRole('dialog');
  const showsThreeLines = (within) => Promise.all(['+3', '−3'].map((count) => within.getByText(count, { exact: true }).waitFor()));
  await page.goto(at(`${path}/edit`));
  await logIn(page);
  await page.locator('.cm-secret').waitFor();
  await write(page, 'pool: 40\npassword: hunter3\nhost: db2\n');
  await press(page, 'Review and publish');
  await dialog.getByRole('radio', { name: 'As a rollout' }).check();
  await dialog.getByRole('checkbox', { name: 'Number' }).check();
  await dialog.getByLabel('Number of clients').fill('31');
  await dialog.locator('input[aria-invalid] + [role=alert]').getByText('Enter a number no greater than 30.').waitFor();
  await dialog.getByLabel('Number of clients').fill('1');
  await dialog.getByText('Affects 1 of 30 clients').waitFor();
  await press(dialog, 'Submit for approval');
  await page.getByRole('button', { name: 'Withdraw' }).waitFor();
  await page.getByText('Start rollout').waitFor();
  await showsThreeLines(page);

  await on.to.post('v1/auth/users', { username: 'bob', password });
  await on.to.post('v1/auth/roles', { username: 'bob', role: 'dev' });
  await on.to.post('v1/auth/permissions', { role: 'dev', resource: 'public:*:*', action: 'rw' });
  const bob = api(on.server.local, JSON.parse(await api(on.server.local).post('v1/auth/users/login', { username: 'bob', password })).accessToken);
  await bob.post('v3/admin/cs/draft/approve', { draftId: page.url().split('/').at(-1) });
  await page.goto(at(`${path}?tab=gray`));
  await page.getByText('It currently reaches 1 of 30 listeners.').waitFor();
  await press(page, 'Adjust'); // a change to only the guard, such as a resume, also requires approval
  await dialog.getByLabel('If the new version fails').selectOption('Pause automatically');
  await dialog.getByText('Requires approval', { exact: true }).waitFor();
  await press(dialog, 'Cancel');
  await press(page, 'Roll back');
  await dialog.getByText(/^Affects 1 of/).waitFor();
  assert.equal(await dialog.getByText(/approval/i).count(), 0);
  await press(dialog, 'Roll back');
  await page.getByText('No active rollouts').waitFor();
  await page.goto(at('/changes?name=orders.yaml'));
  await page.getByText('nacos rolled back a rollout of orders.yaml', { exact: true }).click();
  await showsThreeLines(page);
  await done(page);
});

test('selecting specific clients replaces the default percentage, but not a percentage that the user chose', { skip }, async () => {
  await on.to.put('v3/admin/cs/draft/policy', { namespaceId: 'public', approvers: '' }).then(() => on.to.delete('v3/admin/cs/draft/policy', { namespaceId: 'public' })); // an earlier test may have left a policy
  await on.to.publish('narrow.yaml', 'a: 1\n', { type: 'yaml' });
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/] });
  const dialog = page.getByRole('dialog');
  const kind = (name) => dialog.getByRole('checkbox', { name });
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/narrow.yaml/edit'));
  await logIn(page);
  await write(page, 'a: 2\n');
  const review = async () => {
    await press(page, 'Review and publish');
    await dialog.getByRole('radio', { name: 'As a rollout' }).check();
  };
  await review();
  await press(dialog, '25%');
  await kind('Specific clients').check();
  assert.ok(await kind('Percentage').isChecked());
  await press(dialog, 'Close');

  await review();
  assert.ok(await kind('Percentage').isChecked());
  await kind('Specific clients').check();
  await dialog.getByLabel('Client addresses').fill('10.9.0.1');
  await press(dialog, 'Publish to these clients');
  await dialog.waitFor({ state: 'detached' });
  const { gray } = JSON.parse(await on.to.get('v3/console/ext/config', { groupName: 'DEFAULT_GROUP', dataId: 'narrow.yaml' })).data;
  assert.deepEqual(gray[0].addresses, ['10.9.0.1']);
  await done(page);
});
