// Tests that the config editor loses no secret and no edit. Clicks and keys have the delays of a person.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { accessibility, settled } from './browser.mjs';
import { api } from './seed.mjs';
import { startServer } from './server.mjs';
import { done, logIn, password, stage } from './stage.mjs';

const mask = '___MASKED___';
const vault = (secret = 'correct-horse', pool = 5) => `db:\n  password: ${secret}\n  pool: ${pool}\n`;

const on = stage({
  settings: { 'nacos.core.auth.enabled': 'true', 'pharos.console.mask': 'true' },
  fill: async (server) => {
    await api(server.local).post('v1/auth/users/admin', { password });
    const to = api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
    await to.post('v1/auth/users', { username: 'writer', password });
    await to.post('v1/auth/roles', { username: 'writer', role: 'writers' });
    await to.post('v1/auth/permissions', { role: 'writers', resource: 'public:*:*', action: 'rw' });
    return to;
  },
});
const { skip, at } = on;

const human = { delay: 90 };
const editPath = (dataId) => `/ns/public/configs/DEFAULT_GROUP/${dataId}/edit`;
const named = (dataId) => ({ dataId, group: 'DEFAULT_GROUP' });
const stored = (dataId, to = on.to) => to.get('v1/cs/configs', named(dataId));
const publish = (dataId, content, to = on.to) => to.publish(dataId, content, { type: 'yaml' });
const press = (within, name) => within.getByRole('button', { name, exact: true }).click(human);
const type = (page, text) => page.keyboard.type(text, { delay: 60 });
const shown = (page, hasText) => page.locator('.cm-line', { hasText }).first();
const missing = /^404 GET .*ext\/config$/;

async function enter(path, user, options = {}) {
  const page = await on.open({ ...options, allow: [/^401 GET .*ext\/me$/, ...(options.allow ?? [])] });
  page.on('dialog', (prompt) => prompt.accept()); // the warning about unpublished edits
  await page.goto(at(path));
  await logIn(page, user);
  return page;
}

/** Publishes a config and opens its editor. */
async function edit(dataId, content, user = 'writer', options = {}) {
  await publish(dataId, content);
  const page = await enter(editPath(dataId), user, options);
  await page.locator('.cm-content').waitFor();
  return page;
}

/** Types at the end of a line. */
async function append(page, line, text) {
  await shown(page, line).click(human);
  await page.keyboard.press('End', human);
  await type(page, text);
}

async function typeOverMask(page, text) {
  await page.locator('.cm-mask').click(human);
  await type(page, text);
}

async function confirm(page) {
  const review = page.getByRole('dialog', { name: 'Review and publish' });
  await review.getByRole('button', { name: 'Publish', exact: true, disabled: false }).click(human);
  await review.waitFor({ state: 'hidden' }); // the message of an earlier publish can still be visible
  await page.getByText('Config published.').last().waitFor();
}

async function reviewAndPublish(page) {
  await press(page, 'Review and publish');
  await confirm(page);
}

test('typing after a click or a double click on a hidden password replaces it', { skip }, async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  const to = api(server.local);
  for (const [click, before, after] of [['click', vault(), vault('n3w-one')], ['dblclick', vault(), vault('n3w-one')], ['dblclick', vault('"x"'), vault('"n3w-one"')]]) {
    await publish('dots.yaml', before, to);
    const page = await on.open();
    await page.goto(`${server.outside}#${editPath('dots.yaml')}`);
    await page.locator('.cm-secret')[click](human);
    await type(page, 'n3w-one');
    await reviewAndPublish(page);
    assert.equal(await stored('dots.yaml', to), after, click);
    await done(page);
  }
});

test('a user who may not reveal secrets edits other lines, also in a secret block, and types over a mask', { skip }, async () => {
  const content = (secret, timeout) => `sa-token:\n  timeout: ${timeout}\n  jwt-secret-key: ${secret}\n`;
  const page = await edit('block.yaml', content('correct-horse', 30));
  await append(page, 'timeout: 30', '0');
  await press(page, 'Review and publish');
  await page.getByRole('dialog').locator('.cm-changedLine', { hasText: 'timeout: 300' }).waitFor();
  assert.doesNotMatch(await page.content(), /correct-horse|\(new\)/);
  await confirm(page);
  assert.equal(await stored('block.yaml'), content('correct-horse', 300));

  await page.getByRole('link', { name: 'Edit', exact: true }).click(human);
  await typeOverMask(page, 'staple');
  await reviewAndPublish(page);
  assert.equal(await stored('block.yaml'), content('staple', 300));
  await done(page);
});

test('a mask is deleted as a whole, and a mask under another key is rejected with its line', { skip }, async () => {
  const page = await edit('moved.yaml', vault(), 'writer', { allow: [/^400 POST .*dry-run$/] });
  await append(page, 'password', '');
  await page.keyboard.press('Backspace', human);
  assert.equal((await shown(page, 'password').innerText()).trim(), 'password:');
  await type(page, 'x');
  await append(page, 'pool', `\nopen: ${mask}`);
  await press(page, 'Review and publish');
  await page.getByRole('dialog').getByText('The mask in line 4 of moved.yaml matches no unique secret').first().waitFor();
  await done(page);
});

for (const live of [true, false]) {
  test(`a merge keeps a concurrent password change, and shows it, with live updates ${live ? 'on' : 'off'}`, { skip }, async () => {
    const dataId = `rotated-${live}.yaml`;
    const page = await edit(dataId, vault(), 'writer', { settings: { live }, allow: [/^409 POST .*dry-run$/] });
    await append(page, 'pool: 5', '0');
    await publish(dataId, vault('rotated-horse'));
    await press(page, live ? 'View and merge' : 'Review and publish');
    const merge = page.getByRole('dialog', { name: 'Merge changes' });
    await merge.getByRole('group', { name: 'Their changes' }).locator('.cm-changedLine', { hasText: `${mask}(new)` }).waitFor();
    assert.doesNotMatch(await page.content(), /-horse|identical/i);
    await press(merge, 'Use merged content');
    await confirm(page);
    assert.equal(await stored(dataId), vault('rotated-horse', 50));
    await done(page);
  });
}

test('a retyped password conflicts with a concurrent password change', { skip }, async () => {
  const page = await edit('retyped.yaml', vault());
  await typeOverMask(page, 'correct-horse');
  await append(page, 'pool: 5', '0');
  await publish('retyped.yaml', vault('rotated-horse'));
  await press(page, 'View and merge');
  const merge = page.getByRole('dialog', { name: 'Merge changes' });
  await merge.getByText('1 conflict found.').waitFor();
  assert.ok(await merge.getByRole('button', { name: 'Use merged content' }).isDisabled());
  await merge.getByRole('radio', { name: /^Published.*\(new\)/ }).click(human);
  await press(merge, 'Use merged content');
  await confirm(page);
  assert.equal(await stored('retyped.yaml'), vault('rotated-horse', 50));
  await done(page);
});

test('edits are kept when the secrets are revealed', { skip }, async () => {
  const page = await edit('revealed.yaml', `${vault()}token: first-token\n`, 'nacos');
  await append(page, 'pool: 5', '0');
  await shown(page, 'token').locator('.cm-mask').dblclick(human);
  await type(page, 'second');
  await press(page, 'Reveal to edit');
  await append(page, 'password: correct-horse', '2');
  await reviewAndPublish(page);
  assert.equal(await stored('revealed.yaml'), `${vault('correct-horse2', 50)}token: second\n`);
  await done(page);
});

test('an export with masks says so and how to use it, and a complete export starts immediately', { skip }, async () => {
  await publish('exported.yaml', vault());
  const page = await enter('/ns/public/configs', 'writer');
  await press(page, 'Export all');
  const dialog = page.getByRole('dialog', { name: 'This export will have masks' });
  await dialog.getByText('pharos config apply').waitFor();
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  const [download] = await Promise.all([page.waitForEvent('download'), press(dialog, 'Export with masks')]);
  assert.ok((await readFile(await download.path())).includes('DEFAULT_GROUP/exported.yaml'));
  await done(page);

  const admin = await enter('/ns/public/configs', 'nacos');
  await Promise.all([admin.waitForEvent('download'), press(admin, 'Export all')]);
  await done(admin);
});

const draftCount = (page, count) => page.waitForFunction((count) => Object.keys(localStorage).filter((key) => key.includes('/draft.')).length === count, count);

test('typing and deleting a character does not discard the edits of an earlier visit', { skip }, async () => {
  const page = await edit('earlier.yaml', vault());
  await append(page, 'pool: 5', '0');
  await page.reload();
  await page.getByRole('button', { name: 'Resume editing' }).waitFor();
  await append(page, 'pool: 5', 'x');
  await draftCount(page, 2);
  await page.keyboard.press('Backspace', human);
  await draftCount(page, 1);
  await page.reload();
  await press(page, 'Resume editing');
  await reviewAndPublish(page);
  assert.equal(await stored('earlier.yaml'), vault('correct-horse', 50));
  await done(page);
});

test('the edits of a 1.1 MB config are saved, and the editor says when the storage is full', { skip }, async () => {
  const page = await edit('large.txt', `first\n${`${'word '.repeat(21)}line\n`.repeat(10_000)}`);
  await append(page, 'first', '!');
  await press(page, 'Cancel');
  await page.getByRole('dialog').getByText('Your edits are saved in this browser').waitFor();
  await press(page, 'Leave');
  await page.getByRole('link', { name: 'Edit', exact: true }).click(human);
  await press(page, 'Resume editing');
  await shown(page, 'first!').waitFor();

  await page.evaluate(() => {
    for (let size = 1 << 22, i = 0; size >= 1; i++) {
      try {
        localStorage.setItem(`filler${i}`, 'x'.repeat(size));
      } catch {
        size >>= 1;
      }
    }
  });
  await append(page, 'first!', ' and some more words');
  await press(page, 'Cancel');
  await page.getByRole('dialog').getByText('This browser cannot save your edits').waitFor();
  await done(page);
});

test('a config that is deleted during an edit is announced, and its edits recreate it after a reload', { skip }, async () => {
  const page = await edit('deleted.yaml', vault(), 'writer', { allow: [missing] });
  await append(page, 'pool: 5', '0');
  await on.to.delete('v1/cs/configs', named('deleted.yaml'));
  await page.getByText('This config was deleted while you were editing.').waitFor();
  await page.reload();
  await press(page, 'Resume editing');
  await page.getByText('Its secrets were deleted with it.').waitFor();
  await typeOverMask(page, 'staple');
  await reviewAndPublish(page);
  assert.equal(await stored('deleted.yaml'), vault('staple', 50));
  assert.equal(JSON.parse(await on.to.get('v1/cs/configs', { ...named('deleted.yaml'), show: 'all' })).type, 'yaml');
  await done(page);
});

test('without live updates, the review reports a deletion instead of a conflict', { skip }, async () => {
  const page = await edit('unseen.yaml', 'pool: 5\n', 'writer', { settings: { live: false }, allow: [missing, /^409 POST .*dry-run$/] });
  await append(page, 'pool: 5', '0');
  await on.to.delete('v1/cs/configs', named('unseen.yaml'));
  await press(page, 'Review and publish');
  await page.getByRole('dialog').getByText('This config was deleted while you were editing.').waitFor();
  await confirm(page);
  assert.equal(await stored('unseen.yaml'), 'pool: 50\n');
  await done(page);
});
