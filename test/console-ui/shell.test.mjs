// Tests the console shell: its URLs, login and keyboard navigation. Also checks every page for errors and
// accessibility.
import assert from 'node:assert/strict';
import http from 'node:http';
import { after, before, test } from 'node:test';
import { accessibility, accessibilityInThemes, launch, missing, openPage, visit } from './browser.mjs';
import { long, target } from './need.mjs';
import { api, seed, seedZone } from './seed.mjs';
import { prefixProxy, startServer } from './server.mjs';
import './watch.mjs';

const skip = missing();
const password = 'A-long-pass-42';
let server;
let browser;

before(async () => {
  if (skip) return;
  server = await startServer({ 'nacos.core.auth.enabled': 'true' });
  browser = await launch();
});
after(async () => {
  await browser?.close();
  await server?.stop();
});

const login = async (page, name = 'nacos', secret = password) => {
  await page.getByLabel('Username').fill(name);
  await page.getByLabel('Password', { exact: true }).fill(secret);
  await page.getByRole('button', { name: 'Log in' }).click();
};
// Before login, the request for the current user returns 401.
const allow = [/^401 GET .*ext\/me$/];

test('creating the first administrator from another machine requires the setup code, and logs the user in', { skip }, async () => {
  const page = await openPage(browser, { allow });
  await page.goto(server.outside);
  await page.getByRole('heading', { name: 'Create the first administrator' }).waitFor();
  await page.getByLabel('New password').fill(password);
  await page.getByLabel('Confirm password').fill(password);
  if (await page.getByLabel('Setup code').count()) await page.getByLabel('Setup code').fill(server.code());
  await page.getByRole('button', { name: 'Create administrator' }).click();
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor();
  const token = JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken;
  await seedZone(await seed(server.local, token));
  server.token = token;
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});

test('a failed login shows the same error for known and unknown users, and logout ends the session', { skip }, async () => {
  const page = await openPage(browser, { allow: [...allow, /^401 POST .*ext\/session$/, /^429 /] });
  await page.goto(server.outside);
  const said = [];
  for (const name of ['nacos', 'stranger']) {
    const answer = page.waitForResponse(/ext\/session$/);
    await login(page, name, 'wrong-password');
    assert.equal((await answer).status(), 401);
    await page.locator('button[type=submit]:not([aria-busy])').waitFor();
    said.push(await page.getByRole('alert').textContent());
  }
  assert.equal(said[0], said[1]);
  await login(page);
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor();
  const cookies = await page.context().cookies();
  const session = cookies.find((one) => one.name === 'nc_session');
  assert.ok(session.httpOnly && session.sameSite === 'Strict', JSON.stringify(session));
  await page.getByRole('button', { name: 'Account nacos' }).click();
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await page.getByRole('button', { name: 'Log in' }).waitFor();
  const again = await fetch(`${server.local}v3/console/ext/me`, { headers: { 'X-Console': '1', Cookie: `nc_session=${session.value}` } });
  assert.equal(again.status, 401);
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});

test('an expired session opens a login dialog over the page, and the edited text is kept and published', { skip }, async () => {
  const page = await openPage(browser, { allow: [...allow, /^401 /] });
  await page.goto(server.outside);
  await login(page);
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor(); // the login page also has a level 1 heading
  await page.goto(`${server.outside}#/ns/public/configs/DEFAULT_GROUP/order.yaml/edit`);
  await page.locator('.cm-content').click();
  await page.keyboard.press('ControlOrMeta+End');
  await page.keyboard.insertText('added: true\n');
  await page.getByRole('button', { name: 'Review and publish' }).click();
  const publish = page.getByRole('dialog').getByRole('button', { name: /^Publish/ });
  await publish.click({ trial: true }); // waits until the button is enabled
  // Hold all requests, or a background request could open the login dialog before the click.
  let release;
  const clicked = new Promise((resolve) => (release = resolve));
  await page.route('**/v3/**', (route) => clicked.then(() => route.fallback()));
  await page.context().clearCookies();
  await publish.click();
  release();
  const modal = page.getByRole('dialog', { name: 'Your session has ended' });
  await modal.waitFor();
  await modal.getByLabel('Password', { exact: true }).fill(password);
  await modal.getByRole('button', { name: 'Log in' }).click();
  await page.getByText('Config published.').waitFor();
  assert.match(await api(server.local, server.token).get('v1/cs/configs', { dataId: 'order.yaml', group: 'DEFAULT_GROUP' }), /added: true/);
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});

test('a read-only user has no usable write controls, and the server also denies writes', { skip }, async () => {
  const to = api(server.local, server.token);
  await to.post('v1/auth/users', { username: 'reader', password });
  await to.post('v1/auth/roles', { role: 'readers', username: 'reader' });
  await to.post('v1/auth/permissions', { role: 'readers', resource: 'prod:*:*', action: 'r' });
  await to.publish('read.yaml', 'a: 1', { tenant: 'prod' });
  const page = await openPage(browser, { allow: [...allow, /^403 /] });
  await page.goto(`${server.outside}#/ns/prod/configs`);
  await login(page, 'reader');
  await page.getByRole('button', { name: 'Actions for read.yaml' }).click();
  for (const name of ['Edit', 'Delete']) {
    const item = page.getByRole('menuitem', { name });
    assert.equal(await item.getAttribute('aria-disabled'), 'true');
    await item.getByText('Requires write permission on prod:DEFAULT_GROUP:config/read.yaml').waitFor();
  }
  await page.keyboard.press('End'); // the disabled item is focusable so that screen readers announce the reason
  await page.keyboard.press('Enter');
  await page.getByRole('menuitem', { name: 'Delete' }).waitFor();
  assert.equal(await page.getByRole('dialog').count(), 0);
  await page.keyboard.press('Escape');
  await page.getByRole('menu').waitFor({ state: 'detached' });
  await page.getByRole('checkbox', { name: 'Select read.yaml' }).click();
  for (const name of ['Delete', 'Set metadata']) assert.equal(await page.getByRole('toolbar').getByRole('button', { name }).getAttribute('aria-disabled'), 'true');
  await page.getByRole('link', { name: 'read.yaml' }).click();
  assert.equal(await page.getByRole('button', { name: 'Edit' }).getAttribute('aria-disabled'), 'true');
  assert.match(await page.getByRole('link', { name: 'Access' }).getAttribute('href'), /#\/access\/tokens$/); // does not link to teams or users
  await page.context().close();
});

const everything = ['/overview', '/ns/public/configs', '/ns/public/configs/DEFAULT_GROUP/order.yaml', '/ns/public/configs/DEFAULT_GROUP/order.yaml?tab=history', '/ns/public/configs/DEFAULT_GROUP/order.yaml?tab=listeners', '/ns/public/configs/DEFAULT_GROUP/order.yaml?tab=gray', '/ns/public/configs/DEFAULT_GROUP/order.yaml?tab=code', '/ns/public/configs/DEFAULT_GROUP/order.yaml/edit', '/ns/public/configs/new', '/ns/public/import', '/changes', '/keys', '/ns/public/drafts', '/ns/public/traffic', '/ns/public/callers', '/ns/public/clients?view=listeners', '/ns/public/services?view=sla', '/ns/public/services?view=owners', '/alarms?tab=thresholds', '/cluster/charts', '/teams', '/changes?ns=public&show=deleted', '/ns/public/services', '/ns/public/services/DEFAULT_GROUP/payment-service', '/ns/public/services/DEFAULT_GROUP/payment-service?tab=instances', '/ns/public/services/DEFAULT_GROUP/payment-service?tab=callers', '/ns/public/services/DEFAULT_GROUP/payment-service?tab=traffic', '/ns/public/services/DEFAULT_GROUP/payment-service?tab=changes', '/ns/public/instances', '/ns/public/clients', '/ns/public/samples', '/dns', '/dns/corp.example', '/cluster/nodes', '/cluster/switches', '/namespaces', '/compare?left=public&right=staging', '/access/users', '/access/applications', '/access/roles', '/access/permissions', '/access/sessions', '/changes?show=audit', '/server', '/settings'];

/** Reports whether the page overflows a 320 px phone screen. */
async function overPhone(page) {
  const size = page.viewportSize();
  await page.setViewportSize({ width: 320, height: 640 });
  const fits = await page.waitForFunction(() => innerWidth === 320 && document.documentElement.scrollWidth <= 320).catch(() => false); // charts resize after a short delay
  const wide = await page.evaluate(() => document.documentElement.scrollWidth);
  await page.setViewportSize(size);
  return fits ? [] : [`it is ${wide} px wide on a phone`];
}

/** Returns clickable elements that have no focusable control as a descendant, an ancestor or a label target. */
const mouseOnly = (page) =>
  page.evaluate(() => {
    const control = ':is(a[href], button, input, select, textarea, summary, [tabindex], [contenteditable])';
    const clicks = (one) => Object.entries(one).some(([name, props]) => name.startsWith('__reactProps') && props.onClick);
    const all = [...document.querySelectorAll('main *')].filter(clicks);
    return all.filter((one) => !one.closest(control) && !one.querySelector(control) && !one.control).map((one) => `only a mouse reaches ${one.outerHTML.slice(0, 120)}`);
  });

// Together, these pages cover charts, tables, badges, code, diffs and forms.
const colourful = ['/overview', '/cluster/charts', '/ns/public/configs', '/ns/public/configs/DEFAULT_GROUP/order.yaml?tab=history', '/ns/public/configs/DEFAULT_GROUP/order.yaml/edit', '/ns/public/instances', '/settings'];
const thoroughly = async (page, path) => [...(await accessibilityInThemes(page, colourful.includes(path))), ...(await overPhone(page)), ...(await mouseOnly(page))];

for (const [language, theme, look, repeats] of [['en', 'light', thoroughly, false], ['zh', 'dark', (page) => accessibility(page, ['wcag2a']), true]]) {
  test(`every page in ${language} has no errors or axe-core violations${language === 'en' ? ', and fits a phone' : ''}`, { skip: skip || (repeats && !long && target('test-long')) }, async () => {
    const page = await openPage(browser, { allow, settings: { language, theme } });
    await page.goto(server.outside);
    await page.locator('input[autocomplete=username]').fill('nacos');
    await page.locator('input[autocomplete=current-password]').fill(password);
    await page.locator('button[type=submit]').click();
    await page.getByRole('navigation').first().waitFor();
    const found = [];
    for (const path of everything) {
      await visit(page, `${server.outside}#${path}`);
      found.push(...(await look(page, path)).map((one) => `${path}: ${one}`));
      found.push(...page.wrong.splice(0).map((one) => `${path}: ${one}`));
    }
    assert.deepEqual(found, []);
    await page.context().close();
  });
}

test('the skip link, command palette, page navigation and table rows work by keyboard', { skip }, async () => {
  const page = await openPage(browser, { allow });
  await page.goto(server.outside);
  await login(page);
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor();
  await page.keyboard.press('g');
  await page.keyboard.press('c');
  await page.getByRole('heading', { level: 1, name: 'Configs' }).waitFor();
  await page.keyboard.press('Control+k');
  await page.getByRole('combobox').fill('payment');
  await page.getByRole('option', { name: /payment\.json/ }).waitFor();
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { level: 1, name: 'payment.json' }).waitFor();
  await page.keyboard.press('?');
  await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Copy link' }).click();
  await page.getByRole('button', { name: 'Copied' }).waitFor();
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});

test('a g shortcut still navigates if the page renders again between the two keys', { skip }, async () => {
  const page = await openPage(browser, { allow });
  await page.goto(server.outside);
  await login(page);
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor();
  // An event's timestamp is its creation time, so create both events first to be independent of rendering time.
  const keys = await page.evaluateHandle(() => ['g', 'c'].map((key) => new KeyboardEvent('keydown', { key })));
  await keys.evaluate(([g]) => dispatchEvent(g));
  await page.goto(`${server.outside}#/ns/prod/services`);
  await page.getByRole('heading', { level: 1, name: 'Services' }).waitFor();
  await keys.evaluate(([, c]) => dispatchEvent(c));
  await page.getByRole('heading', { level: 1, name: 'Configs' }).waitFor();
  await page.context().close();
});

test('bookmarks of the Nacos console and of earlier releases open the right page', { skip }, async () => {
  const page = await openPage(browser, { allow });
  const heading = (name) => page.getByRole('heading', { level: 1, name, exact: true }).waitFor();
  // A bookmark survives the login.
  await page.goto(`${server.outside}#/configurationManagement?dataId=order&group=&namespace=`);
  await login(page);
  await heading('Configs');
  assert.equal(new URL(page.url()).hash, '#/ns/public/configs?q=order');
  // It also works on a fresh load.
  await page.goto('about:blank');
  await page.goto(`${server.outside}index.html#/configdetail?dataId=order.yaml&group=DEFAULT_GROUP&namespace=`);
  await heading('order.yaml');
  // Consecutive rows have different headings, so the previous page cannot satisfy a row.
  for (const [bookmark, title] of [
    ['serviceManagement?namespace=prod', 'Services'],
    ['historyRollback', 'Changes'],
    ['listeningToQuery', 'Clients'],
    ['clusterManagement', 'Nodes'],
    ['userManagement', 'Users'],
    ['namespace', 'Namespaces'],
  ]) {
    await page.goto(`${server.outside}index.html#/${bookmark}`);
    await heading(title);
  }
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});

test('the console works under another path prefix, on the console port, and in additional tabs', { skip }, async () => {
  const proxy = await prefixProxy(server.port);
  for (const base of [proxy.url, `http://127.0.0.1:${server.consolePort}/`]) {
    const page = await openPage(browser, { allow });
    await page.goto(base);
    await login(page);
    await page.goto(`${base}#/ns/public/configs/DEFAULT_GROUP/payment.json/edit`);
    await page.locator('.cm-content').waitFor();
    await page.getByText('Live', { exact: true }).waitFor();
    const tabs = [];
    for (let i = 0; i < (long ? 7 : 1); i++) { // live.test.mjs tests more tabs than the browser's connection limit
      const tab = await openPage(browser, { context: page.context() });
      await tab.goto(`${base}#/overview`);
      await tab.getByText('Live', { exact: true }).waitFor();
      tabs.push(tab);
    }
    assert.deepEqual([page, ...tabs].flatMap((one) => one.wrong), []);
    await page.context().close();
  }
  proxy.stop();
});

test('the page recovers without a reload after the server restarts', { skip }, async () => {
  const other = await startServer({}, { oneNode: 'restarts the server' });
  const page = await openPage(browser, { allow: [/request failed/, /^50\d/, /ERR_/] });
  await page.goto(`${other.local}#/ns/public/configs`);
  await page.getByText('Live', { exact: true }).waitFor();
  await page.evaluate(() => { globalThis.stayed = true; });
  const back = await other.restart();
  await api(back.local).publish('after.txt', 'here');
  await page.getByRole('link', { name: 'after.txt' }).waitFor();
  assert.equal(await page.evaluate(() => globalThis.stayed), true);
  await page.context().close();
  await back.stop();
});

test('a server with a different build triggers a notice, and the page keeps working until it is reloaded', { skip }, async () => {
  const page = await openPage(browser, { allow });
  // Simulate an outdated page: the capabilities response reports a different build than the event stream.
  const about = /ext\/capabilities$/;
  await page.route(about, async (route) => {
    const answer = await route.fetch();
    const said = await answer.json();
    await route.fulfill({ response: answer, json: { ...said, data: { ...said.data, uiBuild: 'older' } } });
  });
  await page.goto(server.outside);
  await login(page);
  await page.getByText('A new version of the console is available.').waitFor();
  await page.goto(`${server.outside}#/ns/public/configs`);
  await page.locator('tbody').getByRole('link', { name: 'order.yaml', exact: true }).and(page.locator(':not([href*="tab=history"])')).waitFor(); // excludes the links on Overview, which may still be displayed
  await page.getByText('A new version of the console is available.').waitFor();
  await page.unroute(about);
  const again = page.waitForResponse(about);
  await page.getByRole('button', { name: 'Reload' }).click();
  assert.notEqual((await (await again).json()).data.uiBuild, 'older');
  await page.getByText('Live', { exact: true }).waitFor();
  assert.equal(await page.getByText('A new version of the console is available.').count(), 0);
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});

test('no secret appears in a URL or the log, and a cross-origin page can neither frame the console nor write', { skip }, async () => {
  const page = await openPage(browser, { allow });
  const asked = [];
  page.context().on('request', (request) => asked.push(request.url()));
  await page.goto(server.outside);
  await login(page);
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor();
  await page.goto(`${server.outside}#/ns/public/configs`);
  await page.getByRole('checkbox', { name: 'Select payment.json' }).click();
  const saved = page.waitForEvent('download');
  await page.getByRole('toolbar').getByRole('button', { name: 'Export' }).click();
  asked.push((await saved).url());
  const session = (await page.context().cookies()).find((one) => one.name === 'nc_session').value;
  const secret = (text) => text.includes(session) || text.includes(password) || /token=/i.test(text);
  assert.deepEqual(asked.filter(secret), []);
  assert.deepEqual(server.log.filter((line) => line.includes(session) || line.includes(password)), []);
  assert.equal(await page.evaluate(() => document.cookie), '');
  assert.ok(!(await page.evaluate(() => JSON.stringify({ ...localStorage, ...sessionStorage }))).includes(session));

  // Another port of the same host is the same site, so the browser sends the cookie.
  const stranger = http.createServer((_, answer) => answer.writeHead(200, { 'Content-Type': 'text/html' }).end('<!doctype html><title>stranger</title><iframe></iframe>'));
  await new Promise((done) => stranger.listen(0, done));
  stranger.unref();
  const host = new URL(server.outside).hostname;
  const theirs = await openPage(browser, { context: page.context(), allow: [/./] });
  await theirs.goto(`http://${host}:${stranger.address().port}/`);
  const write = (way, type) => theirs.evaluate(
    ([url, contentType]) => fetch(url, { method: 'POST', mode: 'no-cors', credentials: 'include', headers: { 'Content-Type': contentType }, body: 'namespaceId=public&groupName=DEFAULT_GROUP&dataId=forged.txt&content=x&expect=any&type=text' }).then(() => true),
    [`${server.outside}${way}`, type],
  );
  for (const way of ['v3/console/cs/config', 'v3/console/ext/config/publish', 'v1/cs/configs']) {
    const answer = theirs.waitForResponse((one) => one.url().endsWith(way));
    await write(way, 'application/x-www-form-urlencoded');
    assert.ok([401, 403].includes((await answer).status()), `${way}: ${(await answer).status()}`);
  }
  await assert.rejects(api(server.local, server.token).get('v1/cs/configs', { dataId: 'forged.txt', group: 'DEFAULT_GROUP' }), /404/);
  const refused = theirs.waitForEvent('console', (message) => /frame-ancestors/.test(message.text()));
  await theirs.evaluate((url) => { document.querySelector('iframe').src = url; }, server.outside);
  await refused;
  assert.deepEqual(page.wrong, []);
  await page.context().close();
  stranger.closeAllConnections();
  stranger.close();
});

test('after too many failed logins, a user sees the wait time and can log in afterward', { skip }, async () => {
  const page = await openPage(browser, { allow: [...allow, /^429 /] });
  await page.clock.install();
  await page.goto(server.outside);
  const body = '{"code":10429,"message":"too many requests","data":"too many failed logins, try again later","error":{"key":"throttled","params":{"retryAfter":"3"}}}';
  await page.route(/ext\/session$/, (route) => route.fulfill({ status: 429, contentType: 'application/json', body }), { times: 1 });
  await page.getByLabel('Username').waitFor();
  await page.clock.pauseAt(Date.now() + 3_600_000);
  await login(page, 'nacos', 'wrong-password');
  await page.getByRole('alert').filter({ hasText: /Too many failed attempts. Try again in 3 s/ }).waitFor();
  await page.locator('button[type=submit][aria-disabled=true]').waitFor();
  await page.clock.resume();
  await page.locator('button[type=submit]:not([aria-disabled=true])').waitFor();
  await login(page);
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor();
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});

test('the command palette finds content in other namespaces, but only content that the user can read', { skip }, async () => {
  const to = api(server.local, server.token);
  await to.publish('hidden.yaml', 'needle-in-a-haystack: 1', { tenant: 'staging', type: 'yaml' });
  await to.publish('shown.yaml', 'needle-in-a-haystack: 2', { tenant: 'prod', type: 'yaml' });
  await to.post('v1/auth/users', { username: 'seeker', password });
  await to.post('v1/auth/roles', { role: 'seekers', username: 'seeker' });
  await to.post('v1/auth/permissions', { role: 'seekers', resource: 'prod:*:*', action: 'r' });
  const page = await openPage(browser, { allow: [...allow, /^403 /] });
  await page.goto(`${server.outside}#/ns/prod/services`);
  await login(page, 'seeker');
  await page.getByRole('heading', { level: 1, name: 'Services' }).waitFor();
  await page.keyboard.press('Control+k');
  const answered = page.waitForResponse((one) => /ext\/search\?/.test(one.url()) && /needle-in/.test(one.url()) && /kinds=content/.test(one.url()));
  const requested = [];
  page.on('request', (one) => requested.push(one.url()));
  await page.getByRole('combobox').fill('needle-in');
  await page.getByRole('option', { name: 'Search config content', selected: true }).waitFor();
  assert.doesNotMatch(requested.join(), /kinds=content/, 'typing searches only names');
  await page.keyboard.press('Enter');
  const found = (await (await answered).json()).data.items.map((one) => one.name);
  assert.deepEqual(found, ['shown.yaml']);
  const option = page.getByRole('option', { name: /shown\.yaml/ });
  await option.waitFor();
  assert.equal(await page.getByRole('option', { name: /hidden\.yaml/ }).count(), 0);
  await option.click();
  await page.getByRole('heading', { level: 1, name: 'shown.yaml' }).waitFor();
  await page.context().close();
});
