// Single sign-on with a real Dex, configured as docs/reference/sso-providers.md describes.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { launch, openPage } from '../console-ui/browser.mjs';
import { api } from '../console-ui/seed.mjs';
import { binary, dnsPort, root, startServer } from '../console-ui/server.mjs';
import { done, password } from '../console-ui/stage.mjs';
import { eventually } from '../console-ui/wait.mjs';

const run = promisify(execFile);
let server, dex, browser, home;

const user = (name, groups) => ({ email: `${name}@example.com`, username: name, preferredUsername: name, userID: `id-${name}`, groups });

async function startDex(config) {
  const child = spawn(path.join(root, '.bin/dex'), { stdio: ['pipe', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  process.once('exit', () => child.kill());
  child.stdin.end(JSON.stringify(config));
  assert.ok(await Promise.race([once(child.stdout, 'data'), exited.then(() => false)]), 'Dex exited during startup');
  return { stop: () => (child.kill(), exited) };
}

async function start({ secret, issuerPath }) {
  home = mkdtempSync(path.join(os.tmpdir(), 'pharos-dex-'));
  const address = `127.0.0.1:${await dnsPort()}`; // any free port
  const issuer = `http://${address}${issuerPath}`;
  const oidc = 'nacos.core.auth.plugin.oidc.';
  server = await startServer({
    'nacos.core.auth.enabled': 'true',
    'nacos.core.auth.system.type': 'oidc',
    [`${oidc}issuer-uri`]: issuer,
    [`${oidc}client-id`]: 'pharos',
    ...(secret && { [`${oidc}client-secret`]: secret }),
    [`${oidc}scope`]: 'openid profile email groups',
  });
  dex = await startDex({
    address,
    issuer,
    password,
    users: [user('ann', ['nacos-admin']), user('bob', ['devs'])],
    staticClients: [{ id: 'pharos', name: 'Pharos', secret, public: !secret, redirectURIs: [`${server.outside}v1/auth/oidc/callback`, '/device/callback'] }],
  });
  browser = await launch();

  await api(server.local).post('v1/auth/users/admin', { password });
  const admin = api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
  for (const id of ['shop', 'bank']) {
    await admin.post('v1/console/namespaces', { customNamespaceId: id, namespaceName: id });
    await admin.publish(`${id}.txt`, `content of ${id}`, { tenant: id });
  }
  await admin.post('v1/auth/roles', { role: 'shop', username: 'GROUP_devs' });
  await admin.post('v1/auth/permissions', { role: 'shop', resource: 'shop:*:*', action: 'rw' });
}

async function stop() {
  await Promise.all([browser?.close(), dex?.stop(), server?.stop()]);
  rmSync(home, { recursive: true, force: true });
}

const open = (...expected) => openPage(browser, { allow: [/^401 GET .*ext\/me$/, /favicon/, /Cross-Origin-Opener-Policy/, ...expected] });
const ssoButton = (page) => page.getByRole('button', { name: /single sign-on/ });
const account = (page, name) => page.getByRole('button', { name: `Account OIDC_${name}` });
const me = (page) => page.evaluate(async () => (await (await fetch('v3/console/ext/me', { headers: { 'X-Console': '1' } })).json()).data);

async function submitPassword(page, name) {
  await page.locator('#login').fill(`${name}@example.com`);
  await page.locator('#password').fill(password);
  await page.locator('#submit-login').click();
}

async function logIn(name) {
  const page = await open();
  await page.goto(server.outside);
  await ssoButton(page).click();
  await submitPassword(page, name);
  await account(page, name).waitFor();
  return page;
}

const clients = {
  'public client': { issuerPath: '/dex' },
  // For a client with a secret, Dex redirects to /device/callback without the issuer's path.
  'client with a secret': { issuerPath: '', secret: 'client secret/+1' },
};

for (const [name, client] of Object.entries(clients)) {
  describe(name, () => {
    before(() => start(client));
    after(stop);

    test('a member of nacos-admin is an administrator, and can log out although Dex has no logout endpoint', async () => {
      const page = await logIn('ann');
      assert.equal((await me(page)).admin, true);
      await account(page, 'ann').click();
      await page.getByRole('menuitem', { name: 'Log out' }).click();
      await ssoButton(page).waitFor();
      await done(page);
    });

    test('a user gets the roles of their Dex group', async () => {
      const page = await logIn('bob');
      const bob = await me(page);
      assert.deepEqual([bob.admin, bob.roles, Object.keys(bob.namespaces)], [false, ['shop'], ['shop']]);
      await done(page);
    });

    test('pharos login gets a token with the roles of the group', async (t) => {
      const env = { ...process.env, XDG_CONFIG_HOME: home };
      const login = spawn(binary(), ['login', '--server', server.local], { env, stdio: ['ignore', 'inherit', 'pipe'] });
      const exited = once(login, 'close');
      t.after(() => login.kill());
      let output = '';
      login.stderr.on('data', (part) => (output += part));
      await eventually('the verification URL', () => output.includes('\n'));
      assert.match(output, /^Open /);
      const page = await open();
      await page.goto(output.split(' ')[1]);
      await page.getByRole('button', { name: 'Submit' }).click();
      await submitPassword(page, 'bob');
      await page.waitForURL(/device\/callback/);
      assert.match(await page.locator('body').innerText(), /Login Successful/);
      assert.deepEqual(await exited, [0, null], output);
      assert.match(output, /logged in as "OIDC_bob"/);
      assert.match((await run(binary(), ['config', 'get', 'shop.txt', '--namespace', 'shop'], { env })).stdout, /content of shop/);
      await assert.rejects(run(binary(), ['config', 'get', 'bank.txt', '--namespace', 'bank'], { env }), { code: 5 });
    });

    test('an open login page drops its password form once the policy allows only single sign-on', async () => {
      const stale = await open(/^403 POST .*ext\/session$/);
      await stale.goto(server.outside);
      await stale.getByLabel('Username').fill('nacos');
      const field = stale.getByLabel('Password', { exact: true });
      await field.fill(password);
      const admin = await logIn('ann');
      const turnOn = async () => (await fetch('v3/console/ext/login-policy?ssoOnly=true', { method: 'PUT', headers: { 'X-Console': '1' } })).status;
      assert.equal(await admin.evaluate(turnOn), 200);
      await field.press('Enter');
      await stale.getByRole('alert').getByText('only single sign-on').waitFor();
      await field.waitFor({ state: 'detached' });
      await ssoButton(stale).waitFor();
      await done(stale, admin);
    });

    test('the login policy dialog rejects passwords in the API, and accepts them again', async () => {
      const page = await logIn('ann');
      const mark = async () => (await fetch('v3/console/ext/login-policy?people=["nacos"]', { method: 'PUT', headers: { 'X-Console': '1' } })).status;
      assert.equal(await page.evaluate(mark), 200);
      await page.goto(`${server.outside}#/access/users`);
      for (const expected of [/passwords only from applications/, /accessToken/]) {
        await page.reload();
        await page.getByRole('button', { name: 'Login policy' }).click();
        const dialog = page.getByRole('dialog', { name: 'Login policy' });
        await dialog.getByText('Reject passwords everywhere').click();
        await dialog.getByRole('button', { name: 'Save' }).click();
        await page.getByText('Login policy saved').waitFor();
        assert.match(await api(server.local).post('v1/auth/login', { username: 'nacos', password }).catch(String), expected);
      }
      await done(page);
    });
  });
}
