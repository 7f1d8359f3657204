// Tests every form that edits an existing item. The files in forms/ export one row for each form:
//   prepare(to)         creates the item
//   open(page, at)      opens the form
//   edit(scope, page)   changes one field
//   other(to)           changes another field through the API
//   check(to)           asserts that the server has both changes
//   save                the name of the submit button; defaults to Save
//   writes              the number of requests that one submission sends; defaults to 1
//   scope(page)         locates the form; defaults to the dialog
//   saved(page)         waits for the end of the submission; by default, until the form has closed
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { api } from './seed.mjs';
import { root } from './server.mjs';
import { done, logIn, password, stage, write } from './stage.mjs';

const filesIn = (dir) => readdirSync(path.join(root, dir), { recursive: true }).map((name) => path.join(root, dir, name));
const tables = await Promise.all(filesIn('test/console-ui/forms').map((file) => import(file)));
const rows = Object.assign({}, ...tables.map((table) => table.rows));

async function createAdministrator(server) {
  const anonymous = api(server.local);
  await anonymous.post('v1/auth/users/admin', { password });
  return api(server.local, JSON.parse(await anonymous.post('v1/auth/login', { username: 'nacos', password })).accessToken);
}

const on = stage({ fill: createAdministrator });

test('every form that edits an item has a row', () => {
  const sources = filesIn('ui/src').filter((file) => /\.tsx?$/.test(file));
  const ids = sources.flatMap((file) => [...readFileSync(file, 'utf8').matchAll(/\bediting\(\s*'([^']+)'/g)].map((match) => match[1]));
  assert.deepEqual(Object.keys(rows).sort(), ids.sort());
});

// Requests that change nothing, although they are not GET requests.
const reads = /\/(dry-run|check|preview|preferences?)(\/|$)/;

let session;

// Opens a page of the administrator, who logs in only once.
async function openLoggedIn() {
  const page = await on.open({ allow: [/ERR_INTERNET_DISCONNECTED/], ...(session && { storageState: session }) });
  if (session) return page;
  await page.goto(on.at('/'));
  await logIn(page);
  await page.getByRole('navigation').first().waitFor();
  session = await page.context().storageState();
  page.wrong.length = 0; // the requests before the login are denied
  return page;
}

for (const [id, row] of Object.entries(rows)) {
  test(`the form "${id}" saves nothing offline, and then saves one change once`, { skip: on.skip }, async () => {
    const { scope = (page) => page.getByRole('dialog'), save = 'Save', writes = 1, saved = (page) => scope(page).waitFor({ state: 'detached' }) } = row;
    await row.prepare(on.to);
    const page = await openLoggedIn();
    const sent = [];
    page.on('response', (response) => {
      const { pathname } = new URL(response.url());
      if (response.request().method() !== 'GET' && !reads.test(pathname)) sent.push(pathname);
    });
    await row.open(page, on.at);
    await row.edit(scope(page), page);
    const button = scope(page).getByRole('button', { name: save, exact: true });
    await button.and(page.locator(':not([aria-disabled])')).waitFor();

    await page.context().setOffline(true);
    await page.locator('header').getByText('Offline', { exact: true }).waitFor({ state: 'attached' });
    await button.click();
    await page.getByText('Cannot reach the server.').first().waitFor();
    await page.context().setOffline(false);
    await page.locator('header').getByText('Offline', { exact: true }).waitFor({ state: 'detached' });
    await row.other(on.to);
    assert.deepEqual(sent, [], 'the offline submission was sent later');

    await button.dblclick();
    await saved(page);
    await row.check(on.to);
    assert.equal(sent.length, writes, sent.join(', '));
    await done(page);
  });
}

test('a field that two users have changed shows both values', { skip: on.skip }, async () => {
  const instance = { serviceName: 'contested', ip: '127.0.0.8', port: 80, ephemeral: false };
  await on.to.post('v1/ns/instance', instance);
  const page = await openLoggedIn();
  await page.goto(on.at('/ns/public/services/DEFAULT_GROUP/contested?tab=instances'));
  await page.getByRole('button', { name: 'Edit 127.0.0.8:80' }).click();
  const form = page.getByRole('dialog');
  await form.getByLabel('Weight').fill('2');
  await on.to.put('v1/ns/instance', { ...instance, weight: 5 });
  const weight = async () => JSON.parse(await on.to.get('v1/ns/instance', instance)).weight;
  await form.getByRole('button', { name: 'Save' }).click();
  await form.getByText('Another user changed this to “5”. Save again to replace it with “2”.').waitFor();
  assert.equal(await weight(), 5);
  await form.getByRole('button', { name: 'Save' }).click();
  await form.waitFor({ state: 'detached' });
  assert.equal(await weight(), 2);
  await done(page);
});

test('a save that was canceled offline is never sent, and a renamed metadata key replaces the old key', { skip: on.skip }, async () => {
  const instance = { serviceName: 'renamed', ip: '127.0.0.7', port: 80, ephemeral: false };
  await on.to.post('v1/ns/instance', { ...instance, metadata: 'gray=true' });
  const page = await openLoggedIn();
  const form = page.getByRole('dialog');
  const press = (name) => page.getByRole('button', { name, exact: true }).click();
  await page.goto(on.at('/ns/public/services/DEFAULT_GROUP/renamed?tab=instances'));
  await press('Edit 127.0.0.7:80');
  await form.getByLabel('Weight').fill('7');
  await page.context().setOffline(true);
  await press('Save');
  await page.getByText('Cannot reach the server.').first().waitFor();
  await press('Cancel');
  await form.waitFor({ state: 'detached' });
  await page.context().setOffline(false);
  await page.locator('header').getByText('Offline', { exact: true }).waitFor({ state: 'detached' });

  await press('Edit 127.0.0.7:80');
  await form.getByLabel('Key 1').fill('canary');
  await press('Save');
  await form.waitFor({ state: 'detached' });
  const { weight, metadata } = JSON.parse(await on.to.get('v1/ns/instance', instance));
  assert.deepEqual({ weight, metadata }, { weight: 1, metadata: { canary: 'true' } });
  await done(page);
});

const waitUntilStored = (page, text, want = true) => page.waitForFunction(([text, want]) => JSON.stringify(localStorage).includes(text) === want, [text, want]);

test('an edit that is undone leaves no unpublished edits', { skip: on.skip }, async () => {
  await on.to.publish('undone.txt', 'same');
  const page = await openLoggedIn();
  await page.goto(on.at('/ns/public/configs/DEFAULT_GROUP/undone.txt/edit'));
  await write(page, 'same!');
  await waitUntilStored(page, 'same!');
  await page.keyboard.press('Backspace');
  await waitUntilStored(page, 'draft.', false);
  await done(page);
});

test('after an expired login, unpublished edits are offered only to their user', { skip: on.skip }, async () => {
  await on.to.post('v1/auth/users', { username: 'next', password });
  await on.to.post('v1/auth/roles', { username: 'next', role: 'writers' });
  await on.to.post('v1/auth/permissions', { role: 'writers', resource: 'public:*:*', action: 'rw' });
  const page = await on.open({ allow: [/^40[13] /] });
  page.on('dialog', (prompt) => prompt.accept()); // the warning about unsaved text
  await page.goto(on.at('/ns/public/configs/new'));
  await logIn(page);
  await write(page, 'password=half-typed');
  await waitUntilStored(page, 'half-typed');
  for (const [user, offers] of [['next', 0], ['nacos', 1]]) {
    await page.context().clearCookies();
    await page.reload();
    await logIn(page, user);
    await page.getByLabel('Data ID').waitFor();
    assert.equal(await page.getByRole('button', { name: 'Resume editing' }).count(), offers, user);
  }
  await done(page);
});

test('the editor keeps its input if the code of the review cannot be loaded', { skip: on.skip }, async () => {
  await on.to.publish('offline.txt', 'old');
  const page = await openLoggedIn();
  await page.goto(on.at('/ns/public/configs/DEFAULT_GROUP/offline.txt/edit'));
  await write(page, 'typed');
  await page.route(/\/diff[^/]*\.js$/, async (route) => {
    await page.context().setOffline(true);
    await route.abort('internetdisconnected');
  });
  await page.getByRole('button', { name: 'Review and publish' }).click();
  await page.getByText('This view could not be loaded.').first().waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
  await page.locator('.cm-content').getByText('typed').waitFor();
  await page.context().close();
});

test('the editor reports a syntax check that cannot be loaded, and still publishes', { skip: on.skip }, async () => {
  await on.to.publish('unchecked.yaml', 'pool: 1\n', { type: 'yaml' });
  const page = await openLoggedIn();
  await page.route(/\/yaml\.js$/, async (route) => {
    await page.context().setOffline(true);
    await page.waitForFunction(() => !navigator.onLine);
    await route.abort('internetdisconnected');
  });
  await page.goto(on.at('/ns/public/configs/DEFAULT_GROUP/unchecked.yaml/edit'));
  await page.getByText('The syntax check could not be loaded.').first().waitFor();
  await page.unroute(/\/yaml\.js$/);
  await page.context().setOffline(false);
  await page.locator('header').getByText('Offline', { exact: true }).waitFor({ state: 'detached' });
  await write(page, 'pool: 2');
  await page.getByRole('button', { name: 'Review and publish' }).click();
  await page.getByRole('dialog').getByRole('button', { name: /^Publish/ }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'unchecked.yaml', group: 'DEFAULT_GROUP' }), 'pool: 2');
  await done(page);
});

test('the unpublished edits of new configs keep their names, and end with the logout', { skip: on.skip }, async () => {
  const page = await on.open({ allow: [/^40[13] /] });
  page.on('dialog', (prompt) => prompt.accept()); // the warning about unsaved text
  await page.goto(on.at('/ns/public/configs/new'));
  await logIn(page);
  for (const name of ['first', 'second']) {
    await page.getByLabel('Data ID').fill(`${name}.txt`);
    await write(page, `password=${name}-secret`);
    await waitUntilStored(page, `${name}-secret`);
    await page.reload();
  }
  await page.getByRole('button', { name: 'Resume editing' }).nth(1).waitFor();
  await page.getByText('first.txt').locator('xpath=../..').getByRole('button', { name: 'Resume editing' }).click();
  assert.equal(await page.getByLabel('Data ID').inputValue(), 'first.txt');
  await page.locator('.cm-content').getByText('first-secret').waitFor();
  await page.locator('header button:has(.lucide-user-round)').click();
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await page.getByRole('button', { name: 'Log in' }).waitFor();
  await waitUntilStored(page, '-secret', false);
  await done(page);
});

test('a logout removes the edits of the other tabs', { skip: on.skip }, async () => {
  const page = await on.open({ allow: [/^40[13] /] });
  await page.goto(on.at('/overview'));
  await logIn(page);
  await page.getByRole('navigation').first().waitFor();
  const other = await page.context().newPage();
  await other.goto(on.at('/ns/public/configs/new'));
  await write(other, 'password=in-another-tab');
  await waitUntilStored(other, 'in-another-tab');
  await page.locator('header button:has(.lucide-user-round)').click();
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await other.locator('.cm-content').waitFor({ state: 'detached' });
  await other.getByRole('button', { name: 'Log in' }).waitFor();
  assert.equal(await other.evaluate(() => JSON.stringify(localStorage).includes('in-another-tab')), false);
  await page.context().close();
});

test('a new metadata row gets the focus', { skip: on.skip }, async () => {
  const page = await openLoggedIn();
  await page.goto(on.at('/ns/public/services'));
  await page.getByRole('button', { name: 'New service' }).first().click();
  await page.getByRole('dialog').getByRole('button', { name: 'Add', exact: true }).press('Enter');
  await page.keyboard.type('zone');
  assert.equal(await page.getByLabel('Key 1').inputValue(), 'zone');
  await done(page);
});

test('revoking a permission counts the users of the role', { skip: on.skip }, async () => {
  for (const [username, role] of [['ann', 'readers'], ['ben', 'readers'], ['cai', 'readers-too']]) {
    await on.to.post('v1/auth/users', { username, password });
    await on.to.post('v1/auth/roles', { username, role });
  }
  await on.to.post('v1/auth/permissions', { role: 'readers', resource: 'public:*:*', action: 'r' });
  const page = await openLoggedIn();
  await page.goto(on.at('/access/permissions'));
  await page.getByRole('row', { name: /readers/ }).getByRole('button').click();
  await page.getByText('2 users have the role.').waitFor();
  await done(page);
});
