// Tests that the Clients page explains each reason why a client did not receive a new value.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import dgram from 'node:dgram';
import { after, test } from 'node:test';
import { accessibilityInThemes, settled } from './browser.mjs';
import { programs } from './sdk.mjs';
import { api } from './seed.mjs';
import { done, stage } from './stage.mjs';

const on = stage({ fill: (server) => api(server.local) });
const { skip, at } = on;
const start = programs(on);
const polls = new AbortController();
after(() => polls.abort());

/** Long-polls as a 1.x client that has its own IP address and the given content. */
function poll(app, ip, tenant, dataId, content) {
  const md5 = content ? createHash('md5').update(content).digest('hex') : '';
  fetch(`${on.server.local}v1/cs/configs/listener`, {
    method: 'POST',
    headers: { 'Long-Pulling-Timeout': '120000', 'X-Forwarded-For': ip, 'Client-AppName': app },
    body: new URLSearchParams({ 'Listening-Configs': `${[dataId, 'DEFAULT_GROUP', md5, ...(tenant ? [tenant] : [])].join('\u0002')}\u0001` }),
    signal: polls.signal,
  }).then((answer) => answer.text()).then((changed) => changed || poll(app, ip, tenant, dataId, content), () => undefined);
}

const clean = async (page) => {
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
};

/** Presses a row's Why button, and returns the dialog. */
async function ask(page, row, answer) {
  await page.getByRole('row', { name: row }).getByRole('button', { name: /^Why/ }).press('Enter');
  const dialog = page.getByRole('dialog', { name: 'Why?' });
  await dialog.getByText(answer).waitFor();
  return dialog;
}

test('the dialog explains a wrong namespace, a wrong name, a stuck client, a canary client and a client that does not listen', { skip }, async () => {
  await on.to.publish('cart.yaml', 'a: 1');
  const stuck = await start('stuck', 'listen cart.yaml', 'register cart:7001');
  await stuck.until((told) => told.content === 'a: 1');
  const page = await on.open();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/cart.yaml?tab=listeners'));
  await page.getByText('1 of 1 client up to date').waitFor();
  stuck.signal('SIGSTOP');
  await on.to.publish('cart.yaml', 'a: 2');
  await fetch(`${on.server.local}v1/cs/configs`, { method: 'POST', headers: { betaIps: '10.9.0.3' }, body: new URLSearchParams({ dataId: 'cart.yaml', group: 'DEFAULT_GROUP', content: 'a: 3' }) });
  poll('lost', '10.9.0.1', 'production', 'cart.yaml');
  poll('typo', '10.9.0.2', '', 'cart.yml');
  poll('canary', '10.9.0.3', '', 'cart.yaml', 'a: 3');
  await fetch(`${on.server.local}v1/cs/configs?dataId=cart.yaml&group=DEFAULT_GROUP`, { headers: { 'X-Forwarded-For': '10.9.0.4', 'Client-AppName': 'report' } });

  await page.goto(at('/ns/public/clients'));
  const pushed = await ask(page, /^stuck.*Outdated/, 'was notified by');
  await pushed.getByRole('button', { name: 'Push again' }).click();
  await page.getByText(/1 client notified again/).waitFor();
  await clean(page);
  await pushed.getByRole('link', { name: 'View client' }).click();
  await page.getByRole('heading', { level: 1, name: /^stuck · [\d.]+$/ }).waitFor();
  assert.equal(await page.getByRole('row', { name: /cart\.yaml/ }).count(), 1);
  await clean(page);
  stuck.signal('SIGCONT');
  await page.goBack();
  for (const [row, answer] of [[/^typo.*Config not found/, 'different suffix'], [/^canary.*In a rollout/, 'This client is in a rollout and receives'], [/^report.*Not listening/, /^This client read the config .* but does not listen for changes\.$/]]) {
    await (await ask(page, row, answer)).press('Escape');
  }
  await clean(page);

  await page.getByRole('link', { name: 'Listeners' }).click();
  const lost = await ask(page, /^lost.*Config not found/, 'This client uses the namespace production, which does not exist.');
  await lost.getByRole('link', { name: 'Open public › DEFAULT_GROUP › cart.yaml' }).click();
  await page.getByRole('listitem').filter({ hasText: /^report10\.9\.0\.4Not listening/ }).waitFor();
  await page.getByRole('link', { name: '2 clients request a similar name' }).click();
  await page.getByRole('table', { name: 'Similar names' }).getByRole('row', { name: /^lost.*production/ }).waitFor();
  await page.getByRole('table', { name: 'Clients that read without listening' }).getByRole('link', { name: 'report' }).waitFor();
  await clean(page);

  poll('excluded', '10.9.0.5', '', 'cart.yaml', 'a: 2');
  await ask(page, /10\.9\.0\.5/, 'the rollout does not target it');
  await done(page);
});

test('a disabled instance is enabled from the dialog, and a denied caller links to the intention', { skip }, async () => {
  const metadata = JSON.stringify({ 'preserved.heart.beat.timeout': '3600000', 'preserved.ip.delete.timeout': '3600000' });
  await on.to.register('stock', '10.9.1.10', 80, { metadata, enabled: false });
  await on.to.register('stock', '10.9.1.9', 80, { metadata });
  const page = await on.open();
  await page.goto(at('/ns/public/instances?q=stock'));
  const dialog = await ask(page, /10\.9\.1\.10:80 DEFAULT stock DEFAULT_GROUP Disabled Why/, '10.9.1.10:80 is not receiving traffic.');
  await dialog.getByRole('button', { name: 'Enable' }).click();
  await dialog.getByText('is disabled').waitFor({ state: 'detached' });
  await on.to.put('v3/admin/governance/intention', { serviceName: 'stock', mode: 'enforce', allow: 'address:10.9.2.1' });
  await dialog.getByLabel('Check a specific caller’s address').fill('10.9.2.2');
  await page.keyboard.press('Enter');
  await dialog.getByText('An intention denies this client').waitFor();
  await dialog.getByRole('link', { name: 'View intention' }).waitFor();
  await clean(page);
  await dialog.press('Escape');
  assert.deepEqual(await page.getByRole('table').getByText(/^10\.9\.1\.\d+:80$/).allTextContents(), ['10.9.1.9:80', '10.9.1.10:80']);
  await done(page);
});

test('a plain HTTP caller that asks for the wrong group is listed, with a link to the right group', { skip }, async () => {
  await on.to.register('ledger', '10.9.1.1', 80, { groupName: 'FINANCE', metadata: 'preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000' });
  await on.to.get('v1/ns/instance/list', { serviceName: 'ledger', app: 'invoicer', clientIP: '10.9.1.2' });
  await on.to.get('v1/ns/instance/list', { serviceName: 'nowhere', app: 'prober', clientIP: '10.9.1.3' });
  const page = await on.open();
  await page.goto(at('/ns/public/clients'));
  const dialog = await ask(page, /^invoicer.*No instances/, 'A service of this name has instances elsewhere.');
  assert.equal(await page.getByText('prober').count(), 0);
  await dialog.getByRole('link', { name: /FINANCE › ledger/ }).click();
  await page.getByRole('row', { name: /10\.9\.1\.1:80/ }).waitFor();
  await done(page);
});

test('a subscriber of the wrong group gets a link to the right group', { skip }, async (t) => {
  const socket = dgram.createSocket('udp4');
  const clientIP = '127.0.0.9'; // a client is named after a service at its address, and the first test has one at 127.0.0.1
  await new Promise((bound) => socket.bind(0, clientIP, bound));
  t.after(() => socket.close());
  await on.to.register('payroll', '10.9.1.4', 80, { groupName: 'STAFF', metadata: 'preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000' });
  const query = new URLSearchParams({ serviceName: 'payroll', app: 'paymaster', clientIP, udpPort: socket.address().port });
  const subscribe = () => fetch(`${on.server.local}v1/ns/instance/list?${query}`, { headers: { 'User-Agent': 'Nacos-Java-Client:v1.4.1' } });
  await subscribe();
  const renewal = setInterval(subscribe, 5000);
  t.after(() => clearInterval(renewal));
  const page = await on.open();
  await page.goto(at('/ns/public/clients'));
  const dialog = await ask(page, /^paymaster.*No instances/, 'A service of this name has instances elsewhere.');
  await dialog.getByRole('link', { name: /STAFF › payroll/ }).click();
  await page.getByRole('row', { name: /10\.9\.1\.4:80/ }).waitFor();
  await done(page);
});
