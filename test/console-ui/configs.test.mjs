// Tests searching, editing, concurrent edits, history and import of configs.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { long } from './need.mjs';
import { api } from './seed.mjs';
import { done, stage, write } from './stage.mjs';
import { median, timed } from './wait.mjs';

const on = stage();
const { skip, at } = on;
const order = '/ns/public/configs/DEFAULT_GROUP/order.yaml';

test('configs with unusual names open and survive a reload', { skip }, async () => {
  const page = await on.open();
  for (const name of ['a:b', 'x_y-z.1', 'a.b-c:d_e']) {
    await on.to.publish(name, 'content of it');
    await page.goto(at(`/ns/public/configs?q=${encodeURIComponent(name)}`));
    await page.getByRole('link', { name, exact: true }).click();
    await page.getByRole('heading', { level: 1, name }).waitFor();
    await page.reload();
    await page.getByRole('heading', { level: 1, name }).waitFor();
  }
  await done(page);
});

test('the filter, sort order and page are stored in the URL, and the back button restores them', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/public/configs'));
  await page.getByLabel('Find by name, group, application, tag').fill('order');
  await page.waitForURL(/q=order/);
  await page.getByRole('link', { name: 'order.yaml', exact: true }).click();
  await page.getByRole('heading', { level: 1, name: 'order.yaml' }).waitFor();
  await page.goBack();
  await page.getByRole('heading', { level: 1, name: 'Configs' }).waitFor();
  assert.match(page.url(), /q=order/);
  assert.equal(await page.getByLabel('Find by name, group, application, tag').inputValue(), 'order');
  await done(page);
});

test('configs can be filtered by every field; each filter is stored in the URL, survives a reload and can be cleared', { skip }, async () => {
  const tenant = 'dev';
  await on.to.publish('sought.yaml', 'deep: down-here\n', { tenant, group: 'SOUGHT_GROUP', type: 'yaml', appName: 'seeker-app', config_tags: 'sought-tag', desc: 'what is sought' });
  await on.to.publish('other.txt', 'nothing', { tenant, type: 'text', appName: 'other-app', config_tags: 'other-tag', desc: 'something else' });
  const page = await on.open();
  const sought = page.getByRole('link', { name: 'sought.yaml', exact: true });
  const other = page.getByRole('link', { name: 'other.txt', exact: true });
  await page.goto(at(`/ns/${tenant}/configs`));
  for (const [label, value, parameter, choose] of [
    ['Group', 'SOUGHT_GROUP', 'group', true], ['Type', 'yaml', 'type', true], ['Application', 'seeker-app', 'app', true], ['Tags', 'sought-tag', 'tags', true],
    ['Data ID contains', 'sough', 'id'], ['Description contains', 'is sought', 'desc'],
  ]) {
    await other.waitFor();
    await page.getByRole('button', { name: 'Filter' }).click();
    const field = page.getByRole('dialog').getByLabel(label, { exact: true });
    if (choose) await field.selectOption(value);
    else await field.fill(value);
    await page.waitForFunction((name) => new URLSearchParams(location.hash.split('?')[1]).get(name), parameter);
    await other.waitFor({ state: 'detached' });
    await sought.waitFor();
    await page.reload();
    await sought.waitFor();
    assert.equal(await other.count(), 0, label);
    await page.getByRole('button', { name: new RegExp(`^Remove filter .*: ${value}`) }).click();
    await other.waitFor();
  }
  await done(page);
});

test('sorting applies to all rows, not only to the current page', { skip }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'sorted', namespaceName: 'Sorted' });
  for (let i = 0; i < 25; i++) await on.to.publish(`s-${String(i).padStart(2, '0')}`, 'x'.repeat(i === 24 ? 5000 : 10 + i), { tenant: 'sorted', type: 'text' });
  const page = await on.open();
  await page.goto(at('/ns/sorted/configs?size=20'));
  await page.getByRole('link', { name: 's-00' }).waitFor();
  assert.equal(await page.getByRole('link', { name: 's-24' }).count(), 0);
  await page.goto(at('/ns/sorted/configs?size=20&sort=size&order=desc'));
  await page.getByRole('link', { name: 's-24' }).waitFor();
  assert.match(await page.getByRole('main').locator('tbody tr').first().innerText(), /s-24/);
  await done(page);
});

test('the change history is filtered by name and user, and links to the version', { skip }, async () => {
  await on.to.publish('story.txt', 'one', { type: 'text', src_user: 'li' });
  await on.to.publish('story.txt', 'two', { type: 'text' });
  const page = await on.open();
  await page.goto(at('/changes?ns=public&name=story.txt'));
  const entries = page.getByRole('main').getByRole('listitem').filter({ hasText: 'story.txt' });
  await entries.nth(1).waitFor();
  assert.equal(await entries.count(), 2);
  await entries.getByText(/created the config/).click();
  await entries.getByRole('link').click();
  await page.waitForURL(/tab=history&v=\d+|v=\d+&tab=history/);
  const chosen = page.locator('[role=tabpanel] button[aria-pressed=true]');
  await chosen.filter({ hasText: 'Created' }).waitFor();
  await page.reload();
  await chosen.filter({ hasText: 'Created' }).waitFor();
  await page.goto(at('/changes?name=no-such-story'));
  await page.getByRole('button', { name: 'Clear filters' }).waitFor();
  await done(page);
});

test('a duplicate key is marked on its line, and a review step precedes publishing', { skip }, async () => {
  const page = await on.open();
  await page.goto(at(`${order}/edit`));
  await write(page, 'server:\n  port: 1\n  port: 2\n');
  await page.getByRole('region', { name: 'Syntax problems' }).getByText('3:3').waitFor();
  await page.getByRole('button', { name: 'Review and publish' }).click();
  const dialog = page.getByRole('dialog', { name: 'Review and publish' });
  await dialog.getByText('Clients may fail to read this content. Line 3').waitFor();
  assert.equal(await dialog.getByRole('button', { name: /^Publish/ }).getAttribute('aria-disabled'), 'true');
  await dialog.getByRole('button', { name: 'Back to editor' }).click();
  await write(page, 'server:\n  port: 9000\n');
  await page.getByRole('region', { name: 'Syntax problems' }).waitFor({ state: 'detached' });
  await page.keyboard.press('ControlOrMeta+s');
  await dialog.getByRole('button', { name: /^Publish/ }).click();
  await page.getByText('Config published.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'order.yaml', group: 'DEFAULT_GROUP' }), 'server:\n  port: 9000\n');
  await done(page);
});

for (const live of [true, false]) {
  test(`after a concurrent edit ${live ? 'reported by a live update' : 'reported by the server'}, separate changes are merged and the user resolves conflicts`, { skip }, async () => {
    await on.to.publish('merge.yaml', 'a: 1\nb: 1\nc: 1\nd: 1\n', { type: 'yaml' });
    const page = await on.open({ settings: { live }, allow: live ? [] : [/^409 POST .*publish\/dry-run$/] });
    await page.goto(at('/ns/public/configs/DEFAULT_GROUP/merge.yaml/edit'));
    await write(page, 'a: mine\nb: 1\nc: 1\nd: mine\n');
    await on.to.publish('merge.yaml', 'a: 1\nb: theirs\nc: 1\nd: theirs\n', { type: 'yaml' });
    const review = page.getByRole('dialog', { name: 'Review and publish' });
    const merge = page.getByRole('dialog', { name: 'Merge changes' });
    if (live) await page.getByRole('button', { name: 'View and merge' }).waitFor();
    await page.getByRole('button', { name: 'Review and publish' }).click();
    await merge.waitFor();
    assert.equal(await merge.getByRole('radiogroup', { name: /^Conflict/ }).count(), 1);
    await merge.getByRole('radio', { name: /^Yours/ }).click();
    for (const [name, hasText] of [['Their changes', 'b: theirs'], ['Your changes', 'a: mine']]) await merge.getByRole('group', { name }).locator('.cm-changedLine', { hasText }).waitFor();
    await merge.getByRole('button', { name: 'Use merged content' }).click();
    await review.getByRole('button', { name: /^Publish/ }).click();
    await page.getByText('Config published.').waitFor();
    assert.equal(await on.to.get('v1/cs/configs', { dataId: 'merge.yaml', group: 'DEFAULT_GROUP' }), 'a: mine\nb: theirs\nc: 1\nd: mine\n');
    await done(page);
  });
}

test('unpublished text survives closing the window', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/payment.json/edit'));
  await write(page, '{"currency": "CNY"}');
  await page.waitForFunction(() => Object.keys(localStorage).some((key) => key.includes('/draft.')));
  const again = await on.open({ context: page.context() });
  await again.goto(at('/ns/public/configs/DEFAULT_GROUP/payment.json/edit'));
  await again.getByRole('button', { name: 'Resume editing' }).click();
  await again.getByText('CNY').waitFor();
  await done(page, again);
});

test('a config is created, reverted to an old version, deleted and restored', { skip }, async () => {
  const page = await on.open({ allow: [/^404 GET .*ext\/config$/] });
  await page.goto(at('/ns/staging/configs/new'));
  await page.getByLabel('Data ID').fill('life.json');
  await write(page, '{"n": 1}');
  await page.getByRole('button', { name: 'Review and publish' }).click();
  await page.getByRole('dialog').getByRole('button', { name: /^Publish/ }).click();
  await page.getByRole('heading', { level: 1, name: 'life.json' }).waitFor();
  await on.to.publish('life.json', '{"n": 2}', { tenant: 'staging', type: 'json' });
  await page.goto(at('/ns/staging/configs/DEFAULT_GROUP/life.json?tab=history'));
  await page.getByRole('button', { name: /Created/ }).click();
  await page.getByRole('button', { name: 'Restore this version' }).click();
  await page.getByRole('dialog').getByRole('button', { name: /^Restore/ }).click();
  await page.getByText(/Restored the version from/).waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'life.json', group: 'DEFAULT_GROUP', tenant: 'staging' }), '{"n": 1}');
  await page.getByRole('tab', { name: 'Content' }).click();
  await page.locator('.cm-content', { hasText: '{"n": 1}' }).waitFor(); // confirm the displayed version before deleting it
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Delete' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await page.getByText('1 config deleted.').waitFor();
  await page.goto(at('/changes?ns=staging&show=deleted'));
  await page.getByRole('button', { name: 'Restore…' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Restore' }).click();
  await page.getByRole('heading', { level: 1, name: 'life.json' }).waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'life.json', group: 'DEFAULT_GROUP', tenant: 'staging' }), '{"n": 1}');
  await done(page);
});

test('a rollout reaches only the selected address, and is promoted in one step', { skip }, async () => {
  await on.to.publish('gray.txt', 'for all', { type: 'text' });
  const page = await on.open();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/gray.txt?tab=gray'));
  await page.getByRole('button', { name: 'Start a rollout' }).click();
  await page.getByRole('checkbox', { name: 'Percentage' }).uncheck();
  await page.getByRole('checkbox', { name: 'Specific clients' }).check();
  await page.getByLabel('Client addresses').fill('10.9.9.9');
  await write(page, 'for some');
  await page.getByRole('button', { name: 'Publish to these clients' }).click();
  await page.getByText('Rollout started.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'gray.txt', group: 'DEFAULT_GROUP' }), 'for all');
  await page.getByRole('button', { name: 'Promote' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Promote' }).click();
  await page.getByText('Rollout promoted to all clients.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'gray.txt', group: 'DEFAULT_GROUP' }), 'for some');
  await done(page);
});

test('a publish during a rollout reports the clients that it misses, and promoting the rollout cannot overwrite it', { skip }, async () => {
  const config = { dataId: 'overtaken.txt', groupName: 'DEFAULT_GROUP' };
  const path = '/ns/public/configs/DEFAULT_GROUP/overtaken.txt';
  for (const tenant of ['', 'dev']) await on.to.publish(config.dataId, 'a=1', { type: 'text', tenant });
  const page = await on.open();
  await page.request.post(`${on.server.local}v1/cs/configs`, { headers: { betaIps: '127.0.0.1' }, form: { dataId: config.dataId, group: config.groupName, content: 'a=canary-line' }, failOnStatusCode: true });
  const md5 = createHash('md5').update('a=canary-line').digest('hex');
  const poll = new AbortController();
  const body = new URLSearchParams({ 'Listening-Configs': `${config.dataId}\x02${config.groupName}\x02${md5}\x01` });
  fetch(`${on.server.local}v1/cs/configs/listener`, { method: 'POST', headers: { 'Long-Pulling-Timeout': '120000' }, body, signal: poll.signal }).catch(() => undefined);

  await page.goto(at('/compare?left=public&right=dev'));
  await page.getByRole('row', { name: /overtaken\.txt.*Rollout in public: beta.*rollouts only/ }).waitFor();
  await page.keyboard.press('ControlOrMeta+k');
  await page.getByRole('dialog').getByRole('combobox').fill('canary-line');
  await page.getByRole('option', { name: 'Search config content' }).click();
  await page.getByRole('option', { name: /› rollout/ }).click();
  await page.waitForURL(/overtaken\.txt\?tab=gray/);

  await page.goto(at(`${path}/edit`));
  await page.reload();
  await write(page, 'a=1\nb=2');
  await page.keyboard.press('ControlOrMeta+s');
  const dialog = page.getByRole('dialog');
  await dialog.getByText('1 client in the active rollout (127.0.0.1) will not receive this change').waitFor();
  await dialog.getByText('Affects 0 of 1 client').waitFor();
  await dialog.getByRole('button', { name: 'Publish', exact: true }).click();
  await page.getByRole('tab', { name: /Rollout/ }).click();
  await page.getByText('Apply the same change to the new version, or roll back').waitFor();
  await page.getByRole('button', { name: 'Promote' }).click();
  await dialog.getByText('would revert that change').waitFor();
  assert.ok(await dialog.getByRole('button', { name: 'Promote' }).isDisabled());
  poll.abort();
  await done(page);
});

test('Overview reports a namespace that was never created, and links to its creation form', { skip }, async () => {
  await on.to.publish('stray.txt', 'x', { tenant: 'stray' });
  const page = await on.open();
  await page.goto(at('/overview'));
  const problem = page.getByRole('list', { name: 'Alarms' }).getByRole('listitem').filter({ hasText: 'stray' });
  await problem.getByRole('link', { name: 'Create namespace' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Create', exact: true }).click();
  await page.getByRole('link', { name: 'stray', exact: true }).click();
  await page.getByRole('link', { name: 'stray.txt', exact: true }).waitFor();
  await done(page);
});

test('configs are exported, and the import preview shows the planned changes', { skip }, async () => {
  const zip = Buffer.from(await (await fetch(`${on.server.local}v1/cs/configs?exportV2=true&tenant=&group=GATEWAY&dataId=&appName=&ids=`)).arrayBuffer());
  await on.to.publish('routes.xml', '<routes/>', { group: 'GATEWAY', type: 'xml' });
  const page = await on.open();
  await page.goto(at('/ns/public/import'));
  await page.locator('input[type=file]').setInputFiles({ name: 'export.zip', mimeType: 'application/zip', buffer: zip });
  const row = page.getByRole('row', { name: /routes\.xml/ });
  await row.getByText('Different').waitFor();
  await row.getByText('Skip').waitFor();
  await page.getByLabel('If a config exists').selectOption('OVERWRITE');
  await page.getByRole('group', { name: 'Preview' }).getByText('routes.xml').first().waitFor();
  assert.equal(await row.count(), 0); // each config is listed once
  await page.getByRole('button', { name: 'Import 1 config' }).click();
  await page.getByText(/1 config written/).waitFor();
  assert.match(await on.to.get('v1/cs/configs', { dataId: 'routes.xml', group: 'GATEWAY' }), /route id="1"/);
  await done(page);
});

test('an import accepts a corrected file of the same name, and imports and clones require accepting syntax errors', { skip }, async () => {
  await on.to.publish('broken.yaml', 'retry: x: 1\n', { group: 'BROKEN', type: 'yaml' });
  const zip = await on.to.file('v1/cs/configs', { exportV2: true, tenant: '', group: 'BROKEN', dataId: '', appName: '', ids: '' });
  const page = await on.open({ allow: [/^400 POST .*import\/preview/] });
  const accept = async (name) => {
    const button = page.getByRole('button', { name, exact: true });
    await page.getByRole('group', { name: 'Preview' }).getByText('retry: x: 1').waitFor();
    assert.ok(await button.isDisabled());
    await page.getByRole('checkbox').click();
    await button.click();
  };
  await page.goto(at('/ns/dev/import'));
  const input = page.locator('input[type=file]');
  await input.setInputFiles({ name: 'export.zip', mimeType: 'application/zip', buffer: Buffer.from('no archive') });
  await page.getByRole('alert').getByText(/archive/).waitFor();
  assert.equal(await input.inputValue(), ''); // a browser reports no change for the file that is already selected
  await input.setInputFiles({ name: 'export.zip', mimeType: 'application/zip', buffer: zip });
  await accept('Import 1 config');
  await page.getByRole('link', { name: 'broken.yaml' }).click();
  await page.getByRole('button', { name: 'Compare with…' }).waitFor();
  await page.keyboard.press('.');
  await page.getByRole('menuitem', { name: 'Clone' }).click();
  await page.getByLabel('Target namespace').selectOption('prod');
  await page.getByRole('button', { name: 'Preview' }).click();
  await accept('Clone');
  await page.getByText('1 applied.').waitFor();
  await done(page);
});

test('markup in config names and fields is rendered as text', { skip }, async () => {
  await on.to.publish('evil.txt', '<script>document.title="owned"</script>', { desc: '"><img src=x onerror=alert(1)>', config_tags: '<b>tag</b>', appName: 'javascript:alert(1)' });
  const page = await on.open();
  page.on('dialog', () => page.wrong.push('a dialog opened'));
  await page.goto(at('/ns/public/configs?q=evil'));
  await page.getByRole('link', { name: 'evil.txt' }).click();
  await page.getByText('onerror=alert(1)').first().waitFor();
  assert.notEqual(await page.title(), 'owned');
  await done(page);
});

test('speed: a table of thousands of configs appears quickly and renders few rows', { skip }, async () => {
  const count = timed || long ? 12_000 : 1100;
  const written = count.toLocaleString('en');
  const zips = api(on.server.local);
  await zips.post('v1/console/namespaces', { customNamespaceId: 'many', namespaceName: 'many' });
  await zips.publish('few.txt', 'in a short list');
  const work = Array.from({ length: count }, (_, i) => i);
  await Promise.all(Array.from({ length: 16 }, async () => {
    for (let i = work.pop(); i !== undefined; i = work.pop()) await zips.publish(`config-${String(i).padStart(5, '0')}`, `n: ${i}`, { tenant: 'many', type: 'yaml' });
  }));
  const page = await on.open();
  const shown = async (path, name) => {
    await page.goto(at('/overview'));
    await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor();
    const began = Date.now();
    await page.goto(at(path));
    await page.locator('tbody').getByRole('link', { name }).waitFor(); // Overview has similar links
    return Date.now() - began;
  };
  const rounds = [];
  for (let i = 0; i < (timed ? 3 : 1); i++) rounds.push([await shown('/ns/public/configs', 'few.txt'), await shown('/ns/many/configs?size=500', 'config-00000')]);
  const [few, many] = [0, 1].map((i) => median(rounds.map((round) => round[i])));
  const drawn = await page.locator('tbody tr').count();
  console.log(`first rows of ${written} after ${many} ms, of few after ${few} ms, ${drawn} rows drawn`);
  assert.ok(drawn > 10 && drawn < 80, `${drawn} rows drawn`);
  if (timed) assert.ok(many < Math.max(1000, 5 * few), `${many} ms, and ${few} ms for a short list`);
  await page.getByText(`of ${written}`).waitFor();
  await done(page);
});

test('Clone shows the rule of a new name at its field, and keeps the input after a failed preview', { skip }, async () => {
  for (const dataId of ['twin-1.yaml', 'twin-2.yaml']) await on.to.publish(dataId, 'a: 1\n');
  const page = await on.open({ allow: [/request failed: POST .*bulk\/plan/] });
  const dialog = page.getByRole('dialog');
  const button = (name) => dialog.getByRole('button', { name, exact: true });
  await page.goto(at('/ns/public/configs?q=twin-'));
  await page.getByRole('link', { name: 'twin-2.yaml' }).waitFor();
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await page.getByRole('toolbar').getByRole('button', { name: 'Clone' }).click();
  await dialog.getByLabel('Target namespace').selectOption('staging');
  for (const [name, rule] of [['x y.yaml', /^Use only the letters/], ['twin-1.yaml', /same data ID and group/]]) {
    await dialog.getByLabel('Data ID 2').fill(name);
    await dialog.getByRole('alert').getByText(rule).waitFor();
    assert.ok(await button('Preview').isDisabled());
  }
  await dialog.getByLabel('Data ID 2').fill('renamed.yaml ');
  await page.route('**/bulk/plan', (route) => route.abort(), { times: 1 });
  await button('Preview').click();
  await dialog.getByText('Cannot reach the server.').waitFor();
  await button('Preview').click();
  await button('Back').click();
  await button('Preview').click();
  await button('Clone').click();
  await page.getByText('2 applied.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { tenant: 'staging', group: 'DEFAULT_GROUP', dataId: 'renamed.yaml' }), 'a: 1\n');
  await done(page);
});
