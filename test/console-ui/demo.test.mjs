// Follows the story of docs/quickstart.md on `pharos dev --demo`, with the default choices of every dialog.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { long } from './need.mjs';
import { api } from './seed.mjs';
import { root, startDemo } from './server.mjs';
import { done, stage, write } from './stage.mjs';
import { eventually } from './wait.mjs';

const on = stage({ start: startDemo, local: true, fill: (server) => api(server.local) });
const quickStart = readFileSync(`${root}/docs/quickstart.md`, 'utf8');

/** Clicks a control, which the quick start must call by the same name. */
function select(within, role, name) {
  assert.match(quickStart, new RegExp(`(\\*\\*|› )${name}(\\*\\*| ›)`));
  return within.getByRole(role, { name, exact: true }).click();
}

const open = (page, name) => select(page.getByRole('navigation').first(), 'link', name);
const content = () => on.to.get('v1/cs/configs', { dataId: 'orders.yaml', group: 'DEFAULT_GROUP' });

/** Waits until callers of orders receive healthy instances of exactly these versions. */
const serving = (...versions) => eventually(`orders is served by [${versions}]`, async () => {
  const { hosts } = JSON.parse(await on.to.get('v1/ns/instance/list', { serviceName: 'orders' }));
  return String(hosts.filter((one) => one.healthy).map((one) => one.metadata.version).sort()) === String(versions);
});

async function confirm(page, name) {
  await select(page.getByRole('dialog'), 'button', name);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

async function reviewBadValue(page) {
  await open(page, 'Configs');
  await select(page.getByRole('row').filter({ hasText: 'public' }), 'link', 'orders.yaml');
  await select(page, 'link', 'Edit');
  await write(page, (await content()).replace('pool: 20', 'pool: 0'));
  await select(page, 'button', 'Review and publish');
}

async function expectHealthy(page) {
  await open(page, 'Overview');
  await page.getByText('All nodes and services are healthy.').waitFor();
  await serving('1.9', '1.9', '1.9', '2.0');
}

test('a bad value is found on Overview, undone, and retried as a rollout that is rolled back automatically', { skip: on.skip }, async () => {
  const { tiles } = JSON.parse(await on.to.get('v3/console/ext/overview')).data;
  assert.match(quickStart, new RegExp(`${tiles.services.total} services and ${tiles.instances.healthy} instances`));
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await page.goto(on.server.local);
  await page.getByText(/^Sample data/).waitFor();
  await expectHealthy(page);

  await reviewBadValue(page);
  await confirm(page, 'Publish to 4 clients');
  await page.getByText('4 instances that use this config have failed.').waitFor();
  await open(page, 'Overview');
  const incident = page.getByRole('listitem').filter({ hasText: /Service down.*Possible cause: .*orders\.yaml/ });
  await incident.getByText('4 callers affected').waitFor(); // the subscribers in gateway and cart
  await incident.getByRole('link', { name: /^Undo/ }).click();
  await confirm(page, 'Undo');
  await expectHealthy(page);

  await reviewBadValue(page);
  await select(dialog, 'radio', 'As an automatic rollout');
  await dialog.getByText('Affects 1 of 4 clients').waitFor();
  await confirm(page, 'Start automatic rollout');
  await page.getByText(/The guard rolled back the rollout because the new version failed on 127\.0\.1\.\d \(.+\)\. /).waitFor();
  await page.getByRole('group', { name: 'Current version' }).getByText('Healthy 4').waitFor();
  await page.getByRole('link', { name: 'View changes' }).first().click();
  await page.getByRole('button', { name: /· The guard .*The new version failed on/ }).waitFor();
  await serving('1.9', '1.9', '1.9', '2.0');
  await open(page, 'Overview');
  await page.getByRole('link', { name: /^The guard rolled back a rollout of orders\.yaml/ }).first().waitFor();
  if (long) await expectHealthy(page); // the alarm lasts a minute
  await done(page);
});
