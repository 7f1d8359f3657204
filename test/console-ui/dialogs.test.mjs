// Checks every dialog and overlay for errors and axe-core violations, and tests that closing a dialog restores the
// focus.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { accessibilityInThemes, launch, missing, openPage, settled, visit } from './browser.mjs';
import { dialogs, leave } from './dialogs.mjs';
import { keepAlive } from './life.mjs';
import { seed, seedZone } from './seed.mjs';
import { startServer } from './server.mjs';
import './watch.mjs';

const skip = missing();
let server;
let browser;
let to;
let rest;

before(async () => {
  if (skip) return;
  server = await startServer();
  to = await seed(server.local);
  await seedZone(to);
  rest = keepAlive(server.local, '', [1, 2, 3].map((i) => ({ serviceName: 'order-service', ip: `10.0.0.${i}`, port: 8080, cluster: 'DEFAULT' })));
  await to.publish('only-here.json', '{}', { tenant: 'staging', type: 'json' });
  browser = await launch();
});
after(async () => {
  rest?.();
  await browser?.close();
  await server?.stop();
});

// A form, a diff and an overlay list. These dialogs are checked in every theme, even in a short run.
const colourful = ['instance-edit', 'edit-review', 'palette'];

test('every dialog opens without errors or axe-core violations', { skip }, async () => {
  const page = await openPage(browser, { allow: [/^404 GET .*ext\/config$/, /^409 POST .*publish\/dry-run$/] }); // edit-merge provokes the conflict
  const found = [];
  for (const [name, { at, before: prepare, open }] of Object.entries(dialogs)) {
    await prepare?.(to);
    await visit(page, `${server.outside}#${at}`);
    await open(page, to);
    await settled(page);
    // An open menu is rendered outside the page's landmarks, so ignore the region rule for it.
    found.push(...(await accessibilityInThemes(page, colourful.includes(name))).filter((one) => !/ region: div\[data-radix-popper/.test(one)).map((one) => `${name}: ${one}`));
    await leave(page, dialogs[name]);
    found.push(...page.wrong.splice(0).map((one) => `${name}: ${one}`));
  }
  assert.deepEqual(found, []);
  await page.context().close();
});

test('Escape closes a dialog and restores the focus', { skip }, async () => {
  const page = await openPage(browser, { reducedMotion: 'no-preference' });
  await page.goto(`${server.outside}#/namespaces`);
  const create = page.getByRole('button', { name: 'New namespace' });
  await create.focus();
  await page.keyboard.press('Enter');
  const inside = () => document.activeElement.closest('[role=dialog]') !== null;
  await page.waitForFunction(inside);
  for (let i = 0; i < 8; i++) { // one full focus cycle
    await page.keyboard.press('Tab');
    assert.ok(await page.evaluate(inside), 'the focus left the dialog');
  }
  await page.keyboard.press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.waitForFunction(() => document.activeElement?.textContent === 'New namespace');
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});
