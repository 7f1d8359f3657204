// Tests which config version each client has, using real 2.x SDK clients, one of which is paused.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibilityInThemes, settled } from './browser.mjs';
import { programs } from './sdk.mjs';
import { done, stage, write } from './stage.mjs';

const on = stage();
const { skip, at } = on;
const start = programs(on);

/** Returns an application's row in the Clients table. */
const rowOf = (page, app) => page.getByRole('table', { name: 'Clients', exact: true }).getByRole('row', { name: new RegExp(app) });

test('a publish reaches the running listeners, and a paused listener is outdated until it resumes', { skip }, async () => {
  await on.to.publish('rollout.yaml', 'a: 1\n', { type: 'yaml' });
  const [first, second, frozen] = await Promise.all(['first', 'second', 'frozen'].map((name) => start(name, 'listen rollout.yaml')));
  await Promise.all([first, second, frozen].map((one) => one.until((told) => told.content === 'a: 1\n')));
  const page = await on.open();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/rollout.yaml?tab=listeners'));
  await page.getByText('3 of 3 clients up to date').waitFor();
  // Processes that share an IP address each get their own row.
  // In a cluster, the address of the client's node follows.
  const addresses = await Promise.all(['first', 'second', 'frozen'].map((name) => rowOf(page, name).getByText(/^127\.0\.0\.1:\d+/).first().textContent()));
  assert.equal(new Set(addresses.map((one) => /^127\.0\.0\.1:\d+/.exec(one)[0])).size, 3, addresses.join());
  for (const name of ['first', 'second', 'frozen']) await rowOf(page, name).getByText('gRPC').waitFor();

  const stopped = Date.now();
  frozen.signal('SIGSTOP');
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/rollout.yaml/edit'));
  await write(page, 'a: 2\n');
  await page.keyboard.press('ControlOrMeta+s');
  await page.getByRole('dialog').getByRole('button', { name: 'Publish to 3 clients' }).click();
  await Promise.all([first, second].map((one) => one.until((told) => told.content === 'a: 2\n')));
  await page.getByText('2 of 3 clients up to date').waitFor();
  for (const name of ['first', 'second']) await rowOf(page, name).getByText('Current').waitFor();
  const late = rowOf(page, 'frozen');
  await late.getByText('Outdated').waitFor();
  const held = late.getByRole('cell', { name: /^h\d+.*View diff$/ });
  assert.ok(Date.parse(await held.locator('time').getAttribute('datetime')) <= stopped);
  const since = await late.locator('time').first().getAttribute('datetime');
  assert.ok(Date.parse(since) >= stopped - 1000 && Date.parse(since) <= Date.now(), `behind since ${since}`);
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  await page.getByRole('checkbox', { name: 'Outdated only' }).click();
  await page.waitForURL(/only=behind/);
  await rowOf(page, 'first').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Push again to 1 client', exact: true }).click();
  await page.getByText(/1 client notified again/).waitFor();
  await page.getByText('2 of 3 clients up to date').waitFor(); // the paused client cannot receive the push

  const badge = page.getByText('1 client outdated', { exact: true });
  await badge.waitFor();
  const list = await page.context().newPage();
  await list.goto(at('/ns/public/configs'));
  const listed = list.getByRole('row', { name: /rollout\.yaml/ });
  await listed.getByText('2/3').waitFor();

  // No event reports that the client has caught up, yet every count follows.
  frozen.signal('SIGCONT');
  await frozen.until((told) => told.content === 'a: 2\n');
  await page.getByText('3 of 3 clients up to date').waitFor();
  await page.getByText('No outdated clients').first().waitFor();
  await badge.waitFor({ state: 'detached' });
  await listed.getByText('3/3').waitFor();
  await done(page);
});
