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
import { done, logIn, password, stage } from './stage.mjs';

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
