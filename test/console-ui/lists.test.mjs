// Tests config lists: selection across pages, bulk actions, and expandable rows.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibilityInThemes, visit } from './browser.mjs';
import { done, stage } from './stage.mjs';

const many = 60; // configs in the namespace bulk: three pages of 20
const on = stage({
  fill: async (server) => {
    const { seed } = await import('./seed.mjs');
    const to = await seed(server.local);
    await to.post('v1/console/namespaces', { customNamespaceId: 'bulk', namespaceName: 'Bulk' });
    for (let i = 0; i < many; i++) {
      const text = Array.from({ length: 30 }, (_, line) => `line-${line}: ${i}`).join('\n');
      await to.publish(`item-${String(i).padStart(2, '0')}.yaml`, text, { tenant: 'bulk', type: 'yaml', group: i % 3 ? 'EVEN' : 'ODD', appName: i % 2 ? 'shop' : 'till', config_tags: 'one,two' });
    }
    return to;
  },
});
const { skip, at } = on;
const toolbar = (page) => page.getByRole('toolbar');
const plan = (page, name) => page.getByRole('dialog', { name });

/** Runs act, and returns the file names in the ZIP file that the page downloads. */
async function saved(page, act) {
  const download = page.waitForEvent('download');
  await act();
  const chunks = [];
  for await (const part of await (await download).createReadStream()) chunks.push(part);
  return [...new Set(Buffer.concat(chunks).toString('latin1').match(/(?:EVEN|ODD)\/item-\d\d\.yaml/g))].length;
}

test('all matching configs are selected across pages, exported, changed in one bulk action, and reverted', { skip }, async () => {
  const page = await on.open();
  await visit(page, at('/ns/bulk/configs?group=EVEN&size=20'));
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await toolbar(page).getByText('20 selected').waitFor();
  await toolbar(page).getByRole('button', { name: 'Select all 40 matches' }).click();
  await toolbar(page).getByText('All 40 selected').waitFor();
  assert.equal(await saved(page, () => toolbar(page).getByRole('button', { name: 'Export' }).click()), 40);
  await toolbar(page).getByRole('button', { name: 'Set metadata' }).click();
  const form = plan(page, 'Set metadata for 40 configs');
  assert.equal(await form.getByRole('button', { name: 'Preview' }).getAttribute('aria-disabled'), 'true'); // no change has been entered yet
  await form.getByLabel('Type').selectOption('properties');
  await form.getByLabel('Tags', { exact: true }).selectOption('Add tags');
  await form.getByLabel('Tags (comma-separated)').fill('three');
  await form.getByRole('checkbox', { name: 'Replace application' }).click();
  await form.getByRole('button', { name: 'Preview' }).click();
  await form.getByRole('listitem').filter({ hasText: /item-01\.yaml.*yaml → properties.*shop.*three/ }).waitFor();
  assert.equal(await form.getByRole('listitem').count(), 40);
  assert.deepEqual(await accessibilityInThemes(page), []);
  await form.getByRole('button', { name: 'Apply', exact: true }).click();
  await plan(page, 'Finished').getByText('40 applied.').waitFor();
  const labels = async (name) => {
    const { data } = JSON.parse(await on.to.get('v3/console/ext/config', { namespaceId: 'bulk', groupName: 'EVEN', dataId: name }));
    return [data.type, data.appName, data.configTags, data.content.split('\n').length];
  };
  assert.deepEqual(await labels('item-59.yaml'), ['properties', '', 'one,two,three', 30]);
  await plan(page, 'Finished').getByRole('button', { name: 'Undo 40' }).click();
  await plan(page, 'Undo these changes?').getByRole('button', { name: 'Undo', exact: true }).click();
  await page.getByText('40 changes undone.').waitFor();
  assert.deepEqual(await labels('item-59.yaml'), ['yaml', 'shop', 'one,two', 30]);
  await plan(page, 'Finished').locator('footer').getByRole('button', { name: 'Close' }).click();
  await toolbar(page).waitFor({ state: 'detached' });
  await done(page);
});

test('returning to a list restores its page, scroll position and selection', { skip }, async () => {
  const page = await on.open({ viewport: { width: 1280, height: 600 } });
  await visit(page, at('/ns/bulk/configs?size=20'));
  await page.getByRole('checkbox', { name: 'Select item-03.yaml' }).click();
  await page.getByRole('button', { name: 'Next page' }).click();
  await page.getByRole('checkbox', { name: 'Select item-22.yaml' }).click();
  await toolbar(page).getByText('2 selected (1 on other pages)').waitFor();
  const last = page.getByRole('link', { name: 'item-39.yaml' });
  await last.scrollIntoViewIfNeeded();
  await page.waitForFunction(() => scrollY > 0);
  const was = await page.evaluate(() => scrollY);
  await last.click();
  await page.getByRole('heading', { level: 1, name: 'item-39.yaml' }).waitFor();
  await page.goBack();
  await last.waitFor();
  await toolbar(page).getByText('2 selected (1 on other pages)').waitFor();
  assert.equal(await page.getByRole('checkbox', { name: 'Select item-22.yaml' }).getAttribute('aria-checked'), 'true');
  await page.waitForFunction((y) => Math.abs(scrollY - y) < 2, was);
  await page.getByRole('button', { name: 'Previous page' }).click();
  await page.getByRole('checkbox', { name: 'Select item-03.yaml', checked: true }).waitFor();
  await page.getByLabel('Find by name, group, application, tag').fill('item-0'); // changing the filter clears the selection
  await page.getByRole('link', { name: 'item-39.yaml' }).waitFor({ state: 'detached' });
  await page.getByText('of 10', { exact: false }).waitFor();
  await toolbar(page).waitFor({ state: 'detached' });
  await done(page);
});

test('expanding a row by mouse or keyboard shows the first lines of the config, with secrets masked', { skip }, async () => {
  await on.to.publish('vault.yaml', 'user: app\npassword: correct-horse\n', { tenant: 'bulk', type: 'yaml', group: 'VAULT' });
  const page = await on.open();
  let asked = 0;
  page.on('request', (request) => { if (/\/ext\/config\?/.test(request.url())) asked++; });
  await visit(page, at('/ns/bulk/configs?size=20'));
  assert.equal(asked, 0); // content is fetched only for expanded rows
  const opener = page.getByRole('button', { name: 'Expand item-02.yaml' });
  await opener.click();
  const shown = page.getByLabel('Content of item-02.yaml');
  await shown.getByText('line-19: 2').waitFor();
  await page.getByText('Showing the first 20 of 30 lines.').waitFor();
  assert.equal(await shown.getByText('line-20').count(), 0);
  assert.equal(await opener.getAttribute('aria-expanded'), 'true');
  assert.deepEqual((await accessibilityInThemes(page)).filter((one) => !/target-size/.test(one)), []);
  await opener.click();
  await shown.waitFor({ state: 'detached' });
  const row = page.getByRole('row', { name: /item-04\.yaml/ });
  await row.focus();
  await page.keyboard.press('ArrowRight');
  await page.getByLabel('Content of item-04.yaml').getByText('line-0: 4').waitFor();
  await page.keyboard.press('ArrowDown'); // skips the expanded content and moves to the next config
  await page.waitForFunction(() => document.activeElement?.matches('tr') && /item-05\.yaml/.test(document.activeElement.textContent));
  await page.keyboard.press('ArrowUp');
  await page.keyboard.press('ArrowLeft');
  await page.getByLabel('Content of item-04.yaml').waitFor({ state: 'detached' });
  await visit(page, at('/ns/bulk/configs?group=VAULT'));
  await page.getByRole('button', { name: 'Expand vault.yaml' }).click();
  await page.getByLabel('Content of vault.yaml').getByText('user').waitFor();
  assert.equal(await page.getByText('correct-horse').count(), 0);
  await on.to.delete('v1/cs/configs', { dataId: 'vault.yaml', group: 'VAULT', tenant: 'bulk' });
  await done(page);
});

test('a row in a long list expands, and the rows below it are positioned correctly', { skip }, async () => {
  for (let i = 0; i < 120; i++) await on.to.publish(`long-${String(i).padStart(3, '0')}`, `n: ${i}`, { tenant: 'dev', type: 'yaml' });
  const page = await on.open();
  await visit(page, at('/ns/dev/configs?q=long-&size=500'));
  await page.getByRole('button', { name: 'Expand long-003' }).click();
  await page.getByLabel('Content of long-003').getByText('n: 3').waitFor();
  const list = page.getByRole('region', { name: 'Configs' });
  await list.evaluate((one) => one.scrollTo(0, one.scrollHeight));
  await page.getByRole('link', { name: 'long-119' }).waitFor();
  await list.evaluate((one) => one.scrollTo(0, 0));
  await page.getByLabel('Content of long-003').getByText('n: 3').waitFor();
  await done(page);
});

test('facet counts add up to the list total, and selecting a facet shows that many rows', { skip }, async () => {
  const page = await on.open();
  await visit(page, at('/ns/bulk/configs?size=20'));
  await page.getByRole('button', { name: 'Filter' }).click();
  const counts = async (label) => {
    const texts = await page.getByRole('dialog').getByLabel(label, { exact: true }).locator('option').allInnerTexts();
    return Object.fromEntries(texts.map((text) => /^(.*) \((\d+)\)$/.exec(text)).filter(Boolean).map(([, name, count]) => [name, Number(count)]));
  };
  assert.deepEqual(await counts('Group'), { EVEN: 40, ODD: 20 });
  assert.deepEqual(await counts('Application'), { shop: 30, till: 30 });
  assert.deepEqual(await counts('Type'), { yaml: many });
  assert.deepEqual(await counts('Tags'), { one: many, two: many });
  await page.getByRole('dialog').getByLabel('Group', { exact: true }).selectOption('ODD');
  await page.getByText('of 20', { exact: false }).waitFor();
  assert.deepEqual(await counts('Application'), { shop: 10, till: 10 });
  await page.keyboard.press('Escape');
  assert.equal(await saved(page, () => page.getByRole('button', { name: 'Export 20 matches' }).click()), 20);
  await done(page);
});

test('restoring a deleted config over an existing config shows a diff first', { skip }, async () => {
  const name = { dataId: 'twice.txt', group: 'DEFAULT_GROUP', tenant: 'staging' };
  await on.to.publish(name.dataId, 'the first text', { tenant: name.tenant, type: 'text' });
  await on.to.delete('v1/cs/configs', name);
  const page = await on.open({ allow: [/^409 POST .*config\/restore$/] });
  await visit(page, at('/changes?ns=staging&show=deleted'));
  await page.getByRole('button', { name: 'Restore…' }).first().click();
  const dialog = page.getByRole('dialog', { name: 'twice.txt' });
  await dialog.getByText('the first text').waitFor();
  await on.to.publish(name.dataId, 'another text', { tenant: name.tenant, type: 'text' });
  await dialog.getByRole('button', { name: 'Restore' }).click();
  await dialog.getByText('A config with this name now exists').waitFor();
  await dialog.getByText('another text').first().waitFor();
  assert.equal(await on.to.get('v1/cs/configs', name), 'another text');
  assert.deepEqual(await accessibilityInThemes(page), []);
  await on.to.publish(name.dataId, 'a third text', { tenant: name.tenant, type: 'text' }); // a concurrent write while the diff is open
  await dialog.getByRole('button', { name: 'Replace existing config' }).click();
  await dialog.getByText('a third text').first().waitFor();
  assert.equal(await on.to.get('v1/cs/configs', name), 'a third text');
  await dialog.getByRole('button', { name: 'Replace existing config' }).click();
  await page.getByText('twice.txt restored.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', name), 'the first text');
  await done(page);
});

test('an expired preview is reported, regenerated and then applied', { skip }, async () => {
  const { to } = on;
  for (const name of ['old-1', 'old-2']) await to.publish(name, 'text', { tenant: 'staging', type: 'text' });
  const page = await on.open();
  await page.clock.install();
  await visit(page, at('/ns/staging/configs?q=old-'));
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await toolbar(page).getByRole('button', { name: 'Delete' }).click();
  const dialog = plan(page, 'Delete 2 configs?');
  await dialog.getByRole('listitem').filter({ hasText: /Delete.*old-2/ }).waitFor();
  await page.clock.fastForward('10:01');
  await dialog.getByRole('alert').getByText('This preview has expired').waitFor();
  assert.equal(await dialog.getByRole('button', { name: 'Delete', exact: true }).getAttribute('aria-disabled'), 'true');
  await to.publish('old-1', 'another text', { tenant: 'staging', type: 'text' });
  await dialog.getByRole('button', { name: 'Refresh preview' }).click();
  await dialog.getByRole('listitem').filter({ hasText: /old-1.*Changed since you loaded it/ }).waitFor();
  await dialog.getByRole('alert').waitFor({ state: 'detached' });
  await dialog.getByRole('button', { name: 'Delete', exact: true }).click();
  await plan(page, 'Finished').getByText('2 applied.').waitFor();
  await done(page);
});

test('copying to the clipboard works over plain HTTP', { skip }, async () => {
  const page = await on.open();
  await visit(page, at('/ns/bulk/configs/EVEN/item-01.yaml'));
  assert.equal(await page.evaluate(() => navigator.clipboard === undefined), true, 'the browser takes the address for safe');
  await page.getByRole('button', { name: 'Copy content' }).click();
  await visit(page, at('/ns/public/samples')); // the clipboard keeps its content after navigation
  const pasted = async () => {
    await page.evaluate(() => document.body.appendChild(document.createElement('textarea')).focus());
    await page.keyboard.press('ControlOrMeta+v');
    return page.evaluate(() => { const field = document.querySelector('body > textarea'); field.remove(); return field.value; });
  };
  assert.match(await pasted(), /^line-0: 1\nline-1: 1\n/);
  const told = await page.getByRole('main').locator('.cm-content').first().innerText();
  await page.getByRole('main').getByRole('button', { name: 'Copy', exact: true }).first().click();
  const squeezed = (text) => text.replace(/\s+/g, '').slice(0, 30);
  assert.equal(squeezed(await pasted()), squeezed(told));
  await done(page);
});
