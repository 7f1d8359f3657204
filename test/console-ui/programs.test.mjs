// Tests that client activity appears immediately in the console, and that operator changes reach the clients. It uses
// real 2.x SDK clients and an otherwise empty server.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { settled } from './browser.mjs';
import { api } from './seed.mjs';
import { programs } from './sdk.mjs';
import { done, stage } from './stage.mjs';

const on = stage({ fill: async (server) => api(server.local) });
const { skip, at } = on;
const start = programs(on);

test('an unhealthy instance and a killed client appear in tiles, problems and charts without a reload', { skip }, async () => {
  const patient = await start('patient', 'register patient:7102');
  const victim = await start('victim', 'register victim:7101');
  const page = await on.open();
  await page.goto(at('/overview'));
  const tile = (text) => page.getByRole('link', { name: text });
  await tile(/^Instances 2\s*all healthy/).waitFor();
  await tile(/^Services 2/).waitFor();
  await page.evaluate(() => { globalThis.stayed = true; });

  await patient.take('sick patient:7102');
  await tile(/^Instances 2\s*1 unhealthy/).waitFor();
  const problem = page.getByRole('list', { name: 'Alarms' }).getByRole('listitem').filter({ hasText: /^Error\s*patient/ });
  await problem.getByRole('link', { name: 'patient' }).waitFor();
  await page.getByRole('status').filter({ hasText: 'Failing' }).waitFor();
  victim.signal('SIGKILL'); // closing the connection deregisters its instances
  await tile(/^Instances 1\s*1 unhealthy/).waitFor();

  // The chart shows the same values in its legend and its table view.
  await page.goto(at('/cluster/charts'));
  const chart = page.locator('section', { has: page.getByRole('heading', { name: 'Instances', exact: true }) });
  await chart.locator('span', { hasText: /^total1$/ }).first().waitFor();
  await chart.locator('span', { hasText: /^unhealthy1$/ }).first().waitFor();
  await chart.getByRole('button', { name: 'Show Instances as a table' }).click();
  await chart.getByRole('row').first().waitFor();
  const said = await chart.evaluate((card) => [card.querySelectorAll('b'), card.querySelectorAll('tbody tr:first-child td')].map((all) => [...all].map((one) => one.textContent)));
  assert.deepEqual(said[0], said[1]);
  await page.goto(at('/overview'));
  await problem.waitFor();
  await patient.take('deregister patient:7102');
  await tile(/^Instances 0/).waitFor();
  await on.to.delete('v1/ns/service', { serviceName: 'patient' }); // A service that has lost its instances is down until it is deleted.
  await problem.waitFor({ state: 'detached' });
  assert.equal(await page.evaluate(() => globalThis.stayed), true);
  await done(page);
});

test('weight and enabled state changes reach a subscriber, which appears in the subscriber list and the topology', { skip }, async () => {
  const provider = await start('provider', 'register weighed:7103');
  const watcher = await start('watcher', 'subscribe weighed');
  await watcher.until((told) => told.hosts?.some((host) => host.port === 7103));
  const page = await on.open();
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/weighed?tab=instances'));
  const row = page.getByRole('row', { name: /127\.0\.0\.1:7103/ });
  await row.getByText('Healthy').waitFor();
  await row.getByRole('button', { name: 'Edit 127.0.0.1:7103' }).click();
  await page.getByRole('dialog').getByLabel('Weight').fill('4.5');
  await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
  await watcher.until((told) => told.hosts?.some((host) => host.port === 7103 && host.weight === 4.5));
  await row.getByText('4.5').waitFor();
  await on.to.put('v3/admin/governance/intention', { serviceName: 'weighed' });
  await page.reload();
  await page.getByRole('tab', { name: 'Callers' }).click();
  await page.getByRole('row', { name: /subscription.*Would be denied/ }).waitFor();
  await page.getByRole('table', { name: 'Subscribers' }).getByRole('row', { name: /Nacos-Go-Client/ }).waitFor();
  await page.goto(at('/ns/public/topology?days=now'));
  await page.locator('[data-edge$=" service:DEFAULT_GROUP@@weighed"]').waitFor({ state: 'attached' });
  await watcher.stop();
  await page.locator('[data-edge$=" service:DEFAULT_GROUP@@weighed"]').waitFor({ state: 'detached' });
  await provider.take('deregister weighed:7103');
  await done(page);
});

test('a service below its protection threshold shows a notice, and removing a live instance warns that it will re-register', { skip }, async () => {
  const one = await start('one', 'register guarded:7104');
  await on.to.put('v1/ns/service', { serviceName: 'guarded', groupName: 'DEFAULT_GROUP', protectThreshold: 0.8 });
  const page = await on.open();
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/guarded?tab=instances'));
  await page.getByRole('row', { name: /127\.0\.0\.1:7104/ }).getByText('Healthy').waitFor();
  assert.equal(await page.getByText('protected', { exact: true }).count(), 0);
  await one.take('sick guarded:7104');
  await page.getByText('protected', { exact: true }).waitFor();
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await page.getByRole('toolbar').getByRole('button', { name: 'Deregister' }).click();
  await page.getByRole('dialog').getByText('Removed, but returns if its client is still running').waitFor();
  await page.keyboard.press('Escape');
  await page.goto(at('/ns/public/services?state=protected'));
  await page.getByRole('link', { name: 'guarded' }).waitFor();
  await done(page);
});

test('instances of several services are found by host or by metadata across pages, and disabled together', { skip }, async () => {
  for (const name of ['host-a', 'host-b']) await on.to.register(name, '10.8.0.3', 80, { ephemeral: false });
  await on.to.register('host-a', '10.8.0.4', 80, { ephemeral: false });
  for (let i = 1; i <= 60; i++) await on.to.register('host-c', `10.8.1.${i}`, 80, { ephemeral: false, metadata: JSON.stringify({ zone: i === 60 ? 'far' : 'near' }) });
  const page = await on.open();
  await page.goto(at('/ns/public/instances?q=10.8.0.3'));
  await page.getByText('10.8.0.3:80', { exact: true }).nth(1).waitFor();
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await page.getByRole('toolbar').getByRole('button', { name: 'Disable', exact: true }).click();
  const dialog = page.getByRole('dialog', { name: /2 instances|Finished/ });
  for (const name of ['host-a', 'host-b']) await dialog.getByRole('row', { name: new RegExp(`10\\.8\\.0\\.3:80.*${name}.*Enabled → Disabled`) }).waitFor();
  await dialog.getByRole('button', { name: 'Disable', exact: true }).click();
  await page.getByText('2 instances updated.').waitFor();
  await dialog.getByRole('button', { name: 'Close' }).last().click(); // the first Close button is the X icon
  await dialog.waitFor({ state: 'detached' });
  const enabled = async (serviceName) => JSON.parse(await on.to.get('v1/ns/instance/list', { serviceName })).hosts.map((one) => one.enabled && one.ip).filter(Boolean);
  assert.deepEqual([await enabled('host-a'), await enabled('host-b')], [['10.8.0.4'], []]);

  await page.goto(at('/ns/public/instances?q=10.8.&size=20&sort=ip'));
  await page.getByText('of 63').waitFor();
  await page.getByLabel('Metadata, key=value').fill('zone=far');
  await page.waitForURL(/meta=zone/);
  await page.getByText('10.8.1.60:80', { exact: true }).waitFor();
  await page.getByText('10.8.0.4:80', { exact: true }).waitFor({ state: 'detached' });
  await settled(page);
  assert.equal(await page.getByRole('main').locator('tbody tr').count(), 1);
  await done(page);
});
