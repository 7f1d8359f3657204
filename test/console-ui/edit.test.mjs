// Tests the config editor: validation, formatting, typing latency in large configs, and recovery of unsaved text.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openPage, settled, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { startServer } from './server.mjs';
import { done, stage, write } from './stage.mjs';
import { median, timed } from './wait.mjs';

const on = stage({ fill: async (server) => api(server.local) });
const { skip, at } = on;

const edit = (dataId) => at(`/ns/public/configs/DEFAULT_GROUP/${dataId}/edit`);
const sections = (count) => Array.from({ length: count }, (_, i) => `section-${i}:\n  name: n${i}\n  port: ${i}\n`).join('');

// Returns the element that shows the cursor's line and column.
const line = (page) => page.getByText(/^Line \d+, column \d+/);

test('a tab and an invalid escape are marked at their positions, with messages in both languages', { skip }, async () => {
  await on.to.publish('tabs.yaml', 'a: 1\n', { type: 'yaml' });
  await on.to.publish('escapes.properties', 'a=1\n', { type: 'properties' });
  const page = await on.open();
  const problems = page.getByRole('region', { name: 'Syntax problems' });
  await page.goto(edit('tabs.yaml'));
  await write(page, 'list:\n\t- b: 2\n');
  await problems.getByRole('button', { name: /^Error 2:1 Indent with spaces, not tabs/ }).click();
  await line(page).getByText('Line 2, column 1').waitFor();
  await page.locator('.cm-lintRange-error').first().waitFor();
  await page.locator('.cm-lint-marker-error').first().waitFor();
  await write(page, 'list:\n  - b: 2\n');
  await problems.waitFor({ state: 'detached' });
  await page.goto(edit('escapes.properties'));
  await page.getByRole('button', { name: 'Leave', exact: true }).click(); // the unsaved text is retained
  await page.locator('.cm-content').getByText('a=1').waitFor();
  await write(page, 'a=1\nb=x\\u12g4\n');
  await problems.getByRole('button', { name: /^Error 2:4 \\u must be followed by four hexadecimal digits/ }).waitFor();
  await page.locator('.cm-lintRange-error', { hasText: '\\u12g4' }).waitFor();
  await done(page);

  const chinese = await on.open({ settings: { language: 'zh' } });
  await chinese.goto(edit('tabs.yaml'));
  await write(chinese, 'list:\n\t- b: 2\nlist: 3\n');
  await chinese.getByRole('region', { name: '文本中的问题' }).getByText('缩进不能使用制表符，请用空格').first().waitFor();
  await done(chinese);
});

test('the format button reformats valid content and leaves invalid content unchanged', { skip }, async () => {
  await on.to.publish('layout.json', '{"b":[1,2],"a":{"c":true}}', { type: 'json' });
  const page = await on.open();
  await page.goto(edit('layout.json'));
  await page.locator('.cm-content').getByText('{"b":[1,2]').waitFor();
  await page.getByRole('button', { name: 'Format', exact: true }).click();
  await page.locator('.cm-line').nth(6).waitFor();
  await page.getByRole('button', { name: 'Review and publish' }).click();
  await page.getByRole('dialog').getByRole('button', { name: /^Publish/ }).click();
  await page.getByText('Config published.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'layout.json', group: 'DEFAULT_GROUP' }), '{\n  "b": [\n    1,\n    2\n  ],\n  "a": {\n    "c": true\n  }\n}\n');
  await page.keyboard.press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await visit(page, edit('layout.json'));
  await page.locator('.cm-line').nth(6).waitFor();
  await write(page, '{"b": ');
  await page.getByRole('button', { name: 'Format', exact: true }).click();
  await page.getByText('Cannot format this content. Check it for syntax errors.').waitFor();
  assert.equal(await page.locator('.cm-content').innerText(), '{"b": ');
  await done(page);
});

test('the review lists the changed values, wraps long lines, and reports a merge that moves a key', { skip }, async () => {
  const profile = '---\nspring.config.activate.on-profile: test\n';
  const url = (zone) => `url: jdbc:mysql://db.example.com:3306/orders?useUnicode=true&characterEncoding=utf8&useSSL=false&serverTimezone=${zone}\n`;
  const original = `id:   1234567890123456789\npassword:   09182736\n${url('UTC')}${profile}a: 1\nb: 1\n`;
  await on.to.publish('values.yaml', original, { type: 'yaml' });
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await page.goto(edit('values.yaml'));
  await page.locator('.cm-content').getByText('b: 1').waitFor();
  await page.getByRole('button', { name: 'Format', exact: true }).click();
  await page.getByRole('button', { name: 'Review and publish' }).click();
  await dialog.getByText('No effective value changes.').waitFor();
  await dialog.getByRole('button', { name: 'Back to editor' }).click();

  await write(page, `${original.replace('0918', '918').replace('UTC', 'GMT')}mock: true\n`);
  await page.getByRole('button', { name: 'Review and publish' }).click();
  const values = dialog.getByRole('group', { name: 'Changed values' });
  assert.match(await values.innerText(), /^3 values change\s+password\s+Secret changed\s+url.*UTC.*GMT\s+mock\s+profile test\s+Added\s*true$/s);
  assert.ok(await dialog.locator('.cm-scroller').last().evaluate((one) => one.scrollWidth <= one.clientWidth), 'the diff scrolls horizontally');
  await dialog.getByRole('button', { name: 'Back to editor' }).click();

  await write(page, `${original}mock: true\n`);
  await on.to.publish('values.yaml', original.replace(profile, ''), { type: 'yaml' });
  await page.getByText('Another user published a new version').waitFor();
  await page.getByRole('button', { name: 'Review and publish' }).click();
  await dialog.getByText('conflict in these keys: mock, mock (test).').waitFor();
  assert.equal(await dialog.getByRole('button', { name: 'Use merged content' }).getAttribute('aria-disabled'), 'true');
  await done(page);
});

test('invalid content in a rollout must be accepted explicitly', { skip }, async () => {
  await on.to.publish('canary.yaml', 'retry: 1\n', { type: 'yaml' });
  await on.to.publish('canary.yaml', 'retry: 2\n', { type: 'yaml', tag: 'blue' });
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/canary.yaml?tab=gray'));
  await page.getByRole('button', { name: 'Edit content' }).click();
  await dialog.locator('.cm-line', { hasText: 'retry: 2' }).first().click();
  await page.keyboard.press('End');
  await page.keyboard.type(': x');
  await dialog.getByText('Clients may fail to read this content. Line 1').waitFor();
  const publish = dialog.getByRole('button').last();
  assert.equal(await publish.getAttribute('aria-disabled'), 'true');
  await dialog.getByLabel('Publish despite errors').click();
  await publish.click();
  await dialog.waitFor({ state: 'detached' });
  await done(page);
});

const keys = timed ? 60 : 10;

/** Returns the median time from a keystroke to the frame that shows it, in milliseconds. */
async function typing(page) {
  await page.locator('.cm-content').click({ position: { x: 60, y: 8 } });
  await page.evaluate(() => {
    globalThis.took = [];
    addEventListener('keydown', () => {
      const from = performance.now();
      requestAnimationFrame(() => {
        const { port1, port2 } = new MessageChannel();
        port1.onmessage = () => globalThis.took.push(performance.now() - from); // runs after the frame is rendered
        port2.postMessage(0);
      });
    }, true);
  });
  for (let i = 0; i < keys; i++) await page.keyboard.press('x');
  await page.waitForFunction((count) => globalThis.took.length >= count, keys);
  return median(await page.evaluate(() => globalThis.took));
}

test('speed: a 1 MB config renders few lines, and no keystroke is lost', { skip }, async (t) => {
  const size = 1024 * 1024;
  await on.to.publish('large.yaml', `# begin\n${sections(30_000)}`.slice(0, size), { type: 'yaml' });
  await on.to.publish('small.yaml', '# begin\na: 1\n', { type: 'yaml' });
  const page = await on.open();
  await page.goto(edit('small.yaml'));
  await page.locator('.cm-content').getByText('a: 1').waitFor();
  const small = await typing(page);
  await page.goto(edit('large.yaml'));
  await page.getByRole('button', { name: 'Leave', exact: true }).click();
  await page.locator('.cm-content').getByText('section-0:').waitFor();
  await page.getByText('disabled for content over 1 MB').waitFor();
  await settled(page);
  const large = await typing(page);
  t.diagnostic(`the middle one of ${keys} keys: ${large.toFixed(1)} ms in 1 MB, ${small.toFixed(1)} ms in a short text`);
  if (timed) assert.ok(large < Math.max(50, 4 * small), `${large} ms, and ${small} ms in a short text`);
  await page.locator('.cm-line').first().getByText('x'.repeat(keys)).waitFor();
  const drawn = await page.locator('.cm-line').count();
  assert.ok(drawn < 500, `${drawn} lines drawn`);
  await done(page);
});

test('unsaved text is offered for recovery after a browser restart, and only in that browser', { skip }, async () => {
  await on.to.publish('closed.yaml', 'a: 1\n', { type: 'yaml' });
  const page = await on.open();
  await page.goto(edit('closed.yaml'));
  await page.locator('.cm-content').getByText('a: 1').waitFor();
  await write(page, 'a: not yet published\n');
  await page.waitForFunction(() => Object.keys(localStorage).some((key) => key.includes('draft') && localStorage[key].includes('not yet published')));
  const profile = await page.context().storageState(); // the browser's persistent storage
  await done(page);
  const context = await on.browser.newContext({ locale: 'en-GB', storageState: profile });
  const again = await openPage(on.browser, { context });
  await again.goto(edit('closed.yaml'));
  await again.getByText(/You have unpublished edits from/).waitFor();
  await again.locator('.cm-content').getByText('a: 1').waitFor();
  await again.getByRole('button', { name: 'Resume editing' }).click();
  await again.locator('.cm-content').getByText('a: not yet published').waitFor();
  await again.getByRole('button', { name: 'Review and publish' }).click();
  await again.getByRole('dialog').getByRole('button', { name: /^Publish/ }).click();
  await again.getByText('Config published.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'closed.yaml', group: 'DEFAULT_GROUP' }), 'a: not yet published\n');
  await done(again);
  const other = await on.open();
  await other.goto(edit('closed.yaml'));
  await other.locator('.cm-content').getByText('not yet published').waitFor();
  assert.equal(await other.getByText(/You have unpublished edits from/).count(), 0);
  await done(other);
});

test('a resumed draft keeps the content and the fields that another user published in the meantime', { skip }, async () => {
  const name = { dataId: 'rotated.yaml', group: 'DEFAULT_GROUP' };
  const text = (pool, host) => `pool: ${pool}\na: 1\nb: 2\nhost: ${host}\n`;
  await on.to.publish(name.dataId, text(5, 'old'), { type: 'yaml', desc: 'before' });
  const page = await on.open();
  await page.goto(edit(name.dataId));
  await page.locator('.cm-content').getByText('host: old').waitFor();
  await write(page, text(9, 'old'));
  await page.waitForFunction(() => Object.keys(localStorage).some((key) => key.includes('draft') && localStorage[key].includes('pool: 9')));
  const profile = await page.context().storageState();
  await done(page);
  await on.to.publish(name.dataId, text(5, 'new'), { type: 'yaml', desc: 'after' });

  const again = await openPage(on.browser, { context: await on.browser.newContext({ locale: 'en-GB', storageState: profile }) });
  await again.goto(edit(name.dataId));
  await again.getByRole('button', { name: 'Resume editing' }).click();
  await again.getByRole('button', { name: 'Review and publish' }).click();
  await again.getByRole('dialog').getByRole('button', { name: 'Use merged content' }).click();
  await again.getByRole('dialog').getByRole('button', { name: /^Publish/ }).click();
  await again.getByText('Config published.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', name), text(9, 'new'));
  assert.equal(JSON.parse(await on.to.get('v1/cs/configs', { ...name, show: 'all' })).desc, 'after');
  await done(again);
});

test('after a publish, the editor does not block navigation, even before it has rendered again', { skip }, async () => {
  await on.to.publish('left.yaml', 'a: 1\n', { type: 'yaml' });
  const page = await on.open();
  await page.goto(edit('left.yaml'));
  await page.locator('.cm-content').getByText('a: 1').waitFor();
  await write(page, 'a: 2\n');
  await page.keyboard.press('ControlOrMeta+s');
  await page.evaluate(() => { // navigate again as soon as the editor opens the Listeners tab
    const leave = () => queueMicrotask(() => (location.hash = location.hash.replace('tab=listeners', 'tab=history')));
    navigation.addEventListener('currententrychange', leave, { once: true });
  });
  await page.getByRole('dialog').getByRole('button', { name: 'Publish' }).click();
  assert.equal(await page.getByRole('tab', { selected: true }).innerText(), 'Changes');
  await done(page);
});

const press = (within, name) => within.getByRole('button', { name }).click();

test('a new config states the rule for its data ID, and XML is not called invalid by Format', { skip }, async () => {
  const page = await on.open();
  await visit(page, at('/ns/public/configs/new'));
  await write(page, '<configuration><root level="INFO"/></configuration>');
  for (const dataId of ['a/b.yaml', '中文配置.yaml']) {
    await page.getByLabel('Data ID').fill(dataId);
    await page.getByRole('alert').getByText('Use only the letters A–Z and a–z, digits, and _ - . :').waitFor();
    assert.ok(await page.getByRole('button', { name: 'Review and publish' }).isDisabled());
  }
  await page.getByLabel('Data ID').fill(' logback.xml ');
  await press(page, 'Format');
  await page.getByText('Formatting is not available for XML.').waitFor();
  await page.getByLabel('Tags (a, b)').fill('red, blue');
  await press(page, 'Review and publish');
  await press(page.getByRole('dialog'), /^Publish/);
  await page.getByText('Config published.').waitFor();
  const { pageItems } = JSON.parse(await on.to.get('v3/console/ext/configs', { namespaceId: 'public', tags: 'blue' })).data;
  assert.deepEqual(pageItems.map((one) => [one.dataId, one.tags.sort()]), [['logback.xml', ['blue', 'red']]]);
  await done(page);
});

for (const live of [false, true]) {
  test(`a publish whose response is lost is not blamed on another user, with live updates ${live ? 'on' : 'off'}`, { skip }, async () => {
    const dataId = `lost-${live}.yaml`;
    await on.to.publish(dataId, 'a: 1\n', { type: 'yaml' });
    const page = await on.open({ settings: { live }, allow: [/request failed: POST .*publish/, /^409 POST .*publish(\/dry-run)?$/] });
    await visit(page, edit(dataId));
    await page.route('**/config/publish', (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await write(page, 'a: 2\npassword: hunter2\n');
    await page.getByLabel('Tags (a, b)').fill('one, two');
    await press(page, 'Review and publish');
    await press(page.getByRole('dialog'), /^Publish/);
    if (!live) {
      await page.getByText('Cannot reach the server.').waitFor();
      await press(page.getByRole('dialog'), /^Publish/);
    }
    await page.getByText('Config published.').waitFor();
    await page.getByRole('tab', { name: /^Listeners/, selected: true }).waitFor();
    await done(page);
  });
}

test('a description that another user has changed is shown with both values', { skip }, async () => {
  await on.to.publish('described.yaml', 'a: 1\n', { type: 'yaml', desc: 'old' });
  const page = await on.open();
  await visit(page, edit('described.yaml'));
  await page.getByLabel('Description').fill('mine');
  await on.to.publish('described.yaml', 'a: 1\n', { type: 'yaml', desc: 'theirs' });
  await press(page, 'Review and publish');
  await press(page.getByRole('dialog'), /^Publish/);
  await page.getByRole('alert').getByText('Another user changed this to “theirs”. Save again to replace it with “mine”.').waitFor();
  await press(page, 'Review and publish');
  await press(page.getByRole('dialog'), /^Publish/);
  await page.getByText('Config published.').waitFor();
  assert.equal(JSON.parse(await on.to.get('v3/console/ext/config', { groupName: 'DEFAULT_GROUP', dataId: 'described.yaml' })).data.desc, 'mine');
  await done(page);
});

test('a server without the parameter check gets Chinese names from the console', { skip }, async (t) => {
  const server = await startServer({ 'nacos.core.param.check.enabled': 'false' });
  t.after(() => server.stop());
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await visit(page, `${server.outside}#/ns/public/configs/new`);
  await write(page, 'a: 1\n');
  await page.getByLabel('Data ID').fill('a/b.yaml');
  await page.getByRole('alert').getByText('Use only letters, digits, and _ - . :').waitFor();
  await page.getByLabel('Data ID').fill('中文配置.yaml');
  await press(page, 'Review and publish');
  await press(dialog, /^Publish/);
  await page.getByText('Config published.').waitFor();
  await visit(page, `${server.outside}#/ns/public/services`);
  await page.getByRole('button', { name: 'New service' }).first().click();
  await dialog.getByRole('textbox').first().fill('订单服务');
  await press(dialog, 'Create');
  await page.getByRole('heading', { name: '订单服务' }).waitFor();
  await done(page);
});
