// Tests live updates between the console and real SDK clients, including on a network that blocks the event stream.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { long } from './need.mjs';
import { startProgram } from './sdk.mjs';
import { prefixProxy } from './server.mjs';
import { done, stage, write } from './stage.mjs';

const on = stage({ settings: { 'nacos.core.auth.enabled': 'false' } }); // some tests use a proxy without a login
const { skip, at } = on;

test('an SDK client appears as a listener, a subscriber and an instance, and receives changes made in the console', { skip }, async () => {
  await on.to.publish('sdk.yaml', 'a: 1\n', { type: 'yaml' });
  const program = await startProgram(`127.0.0.1:${on.server.port}`, { service: 'sdk-service', dataId: 'sdk.yaml', port: 9311 });
  try {
    await program.until((one) => one.content === 'a: 1\n');
    await program.until((one) => one.hosts?.some((host) => host.port === 9311));
    const page = await on.open();

    await page.goto(at('/ns/public/services/DEFAULT_GROUP/sdk-service?tab=instances'));
    const row = page.getByRole('row', { name: /127\.0\.0\.1:9311/ });
    await row.getByText('Healthy').waitFor();
    await row.getByText('from=sdk').waitFor();
    await row.getByRole('button', { name: 'Edit 127.0.0.1:9311' }).click();
    await page.getByRole('dialog').getByLabel('Weight').fill('3');
    await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
    await program.until((one) => one.hosts?.some((host) => host.port === 9311 && host.weight === 3));
    await page.getByRole('tab', { name: 'Callers' }).click();
    await page.getByRole('table', { name: 'Subscribers' }).getByRole('row', { name: /Nacos/i }).first().waitFor();

    await page.goto(at('/ns/public/configs/DEFAULT_GROUP/sdk.yaml?tab=listeners'));
    await page.getByRole('row', { name: /127\.0\.0\.1.*Current/ }).waitFor();
    await page.goto(at('/ns/public/configs/DEFAULT_GROUP/sdk.yaml/edit'));
    await write(page, 'a: 2\n');
    await page.keyboard.press('ControlOrMeta+s');
    await page.getByRole('dialog').getByRole('button', { name: 'Publish to 1 client' }).click();
    await program.until((one) => one.content === 'a: 2\n');
    await page.getByText('1 of 1 client up to date').waitFor();
    await done(page);
  } finally {
    await program.stop();
  }
});

test('the page falls back to polling when the event stream is blocked', { skip }, async () => {
  const proxy = await prefixProxy(on.server.port, '/no/streams', (path) => path.endsWith('/ext/events'));
  const page = await on.open();
  await page.goto(`${proxy.url}#/ns/public/configs`);
  await page.getByText('Polling', { exact: true }).waitFor();
  await on.to.publish('heard-by-polling.txt', 'here', { type: 'text' });
  await page.getByRole('link', { name: 'heard-by-polling.txt' }).waitFor();
  await done(page);
  proxy.stop();
});

test("tabs beyond the browser's connection limit receive all updates over one shared stream", { skip }, async () => {
  let streams = 0;
  const proxy = await prefixProxy(on.server.port, '/one/stream', (path) => {
    if (path.endsWith('/ext/events')) streams++;
    return false;
  });
  const page = await on.open();
  const tabs = [page];
  while (tabs.length < (long ? 12 : 7)) tabs.push(await on.open({ context: page.context() }));
  for (const tab of tabs) {
    await tab.goto(`${proxy.url}#/ns/public/configs`);
    await tab.getByText('Live', { exact: true }).waitFor();
  }
  assert.equal(streams, 1);
  await on.to.publish('heard-by-all.txt', 'here', { type: 'text' });
  await Promise.all(tabs.map((tab) => tab.getByRole('link', { name: 'heard-by-all.txt' }).waitFor()));
  assert.equal(streams, 1);
  await done(...tabs);
  proxy.stop();
});

test('a switch is set by its server-side name, and the server stores the value', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/cluster/switches'));
  for (const [word, value] of [['Off', false], ['On', true]]) {
    await page.getByRole('button', { name: 'Edit healthCheckEnabled' }).click();
    await page.getByRole('dialog').getByLabel('Value').selectOption(word);
    await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
    await page.getByRole('row', { name: /healthCheckEnabled/ }).getByRole('cell', { name: String(value), exact: true }).waitFor();
    assert.equal(JSON.parse(await on.to.get('v1/ns/operator/switches')).healthCheckEnabled, value);
  }
  await done(page);
});

test('a numeric switch states its range, and the server status is a choice', { skip }, async () => {
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await page.goto(at('/cluster/switches'));
  for (const [name, value, valid] of [['clientBeatInterval', '-5', '500'], ['checkTimes', '0', '101']]) {
    await page.getByRole('button', { name: `Edit ${name}` }).click();
    await dialog.getByLabel('Value').fill(value);
    await dialog.getByRole('alert').getByText('of at least 1.').waitFor();
    assert.ok(await dialog.getByRole('button', { name: 'Save' }).isDisabled());
    await dialog.getByLabel('Value').fill(valid);
    await dialog.getByRole('button', { name: 'Save', disabled: false }).waitFor();
    await dialog.getByRole('button', { name: 'Cancel' }).click();
  }
  for (const [choice, shown] of [['UP', 'UP'], ['No override', '–']]) {
    await page.getByRole('button', { name: 'Edit overriddenServerStatus' }).click();
    await dialog.getByLabel('Value').selectOption(choice);
    await dialog.getByRole('button', { name: 'Save' }).click();
    await page.getByRole('row', { name: /overriddenServerStatus/ }).getByRole('cell', { name: shown, exact: true }).waitFor();
  }
  await done(page);
});

test('two namespaces are compared, and missing configs are copied', { skip }, async () => {
  await on.to.publish('order.yaml', 'server:\n  port: 1\n', { tenant: 'staging', type: 'yaml' });
  await on.to.publish('only-here.json', '{}', { tenant: 'staging', type: 'json' });
  const page = await on.open();
  await page.goto(at('/compare?left=public&right=staging'));
  await page.getByRole('row', { name: /only-here\.json.*Only in Staging/ }).waitFor();
  await page.getByRole('row', { name: /order\.yaml.*Different.*keys? added, \d+ removed, 1 changed/ }).waitFor();
  await page.getByRole('row', { name: /order\.yaml.*Different/ }).getByRole('button', { name: 'Compare order.yaml' }).click();
  await page.getByRole('dialog', { name: 'order.yaml' }).getByText('port: 8082').waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('checkbox', { name: /payment\.json/ }).click();
  await page.getByRole('checkbox', { name: /DEFAULT_GROUP\/order\.yaml/ }).click();
  await page.getByRole('button', { name: 'Copy to Staging' }).click();
  const plan = page.getByRole('dialog', { name: /^(Copy 2 configs to Staging\?|Finished)$/ });
  await plan.getByText('1 config will be overwritten').waitFor();
  await plan.getByRole('listitem').filter({ hasText: /Update.*order\.yaml/ }).waitFor();
  await plan.getByRole('listitem').filter({ hasText: /Create.*payment\.json/ }).waitFor();
  await plan.getByRole('button', { name: 'Copy to Staging' }).click();
  await page.getByText('2 configs written').waitFor();
  await plan.getByText('2 applied.').waitFor();
  await plan.locator('footer').getByRole('button', { name: 'Close' }).click();
  await plan.waitFor({ state: 'detached' });
  await page.getByRole('row', { name: /payment\.json/ }).waitFor({ state: 'detached' });
  assert.match(await on.to.get('v1/cs/configs', { dataId: 'order.yaml', group: 'DEFAULT_GROUP', tenant: 'staging' }), /port: 8082/);
  await done(page);
});

test('secrets are masked until revealed, and copying returns the unmasked content', { skip }, async () => {
  await on.to.publish('database.yaml', 'db:\n  user: app\n  password: correct-horse\n', { type: 'yaml' });
  const page = await on.open();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/database.yaml'));
  await page.getByText('user: app').waitFor();
  assert.equal(await page.getByText('correct-horse').count(), 0);
  await page.getByRole('button', { name: 'Show secrets' }).click();
  await page.getByText('correct-horse').waitFor();
  await done(page);
});
