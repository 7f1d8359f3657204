// Tests that registered instances appear in the console, and that operator changes reach the clients.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { visit } from './browser.mjs';
import { keepAlive } from './life.mjs';
import { done, stage } from './stage.mjs';

const on = stage();
const { skip, at } = on;
const instances = async (serviceName) => JSON.parse(await on.to.get('v1/ns/instance/list', { serviceName })).hosts;
// Without heartbeats, an instance would expire after 30 s, in the middle of a slow test.
const lasting = { metadata: 'preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000' };

test('instances appear and disappear without a reload as they register and deregister', { skip }, async () => {
  await on.to.register('order-service', '10.0.0.1', 8080, lasting);
  const page = await on.open();
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/order-service?tab=instances'));
  await page.getByText('10.0.0.1:8080', { exact: true }).waitFor();
  await on.to.register('order-service', '10.0.7.7', 7777, lasting);
  await page.getByText('10.0.7.7:7777', { exact: true }).waitFor();
  await on.to.delete('v1/ns/instance', { serviceName: 'order-service', ip: '10.0.7.7', port: 7777 });
  await page.getByText('10.0.7.7:7777', { exact: true }).waitFor({ state: 'detached' });
  await done(page);
});

test("an instance's weight, enabled state and metadata are edited, and show who set them", { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/payment-service?tab=instances'));
  const row = page.getByRole('row', { name: /10\.0\.1\.1:9000/ });
  await row.getByRole('button', { name: 'Edit 10.0.1.1:9000' }).click();
  const dialog = page.getByRole('dialog', { name: '10.0.1.1:9000' });
  await dialog.getByLabel('Weight').fill('7.5');
  await dialog.getByRole('button', { name: 'Add' }).click();
  await dialog.getByLabel('Key 1').fill('zone');
  await dialog.getByLabel('Value 1').fill('b');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText('Saved.', { exact: true }).waitFor();
  await row.getByText('7.5').waitFor();
  const [seen] = await instances('payment-service');
  assert.equal(seen.weight, 7.5);
  assert.equal(seen.metadata.zone, 'b');
  assert.match(await row.getByText(/^(TCP|HTTP|not checked|no )/).first().textContent(), /./); // the reason why it is unhealthy
  const last = page.getByRole('dialog', { name: 'Disable: 1 instance' }); // disabling the last instance requires confirmation
  const warning = page.getByText('This change leaves no serving instance');
  await row.getByRole('button', { name: 'Edit 10.0.1.1:9000' }).click();
  await dialog.getByLabel('Weight').fill('0');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await warning.waitFor();
  await page.getByRole('dialog', { name: 'Save: 1 instance' }).getByRole('button', { name: 'Cancel' }).click();
  await dialog.getByLabel('Weight').fill('7.5');
  await dialog.getByRole('switch', { name: 'Enabled' }).click();
  await dialog.getByRole('button', { name: 'Save' }).click();
  await warning.waitFor();
  await last.getByRole('button', { name: 'Cancel' }).click();
  assert.equal((await instances('payment-service')).filter((one) => one.enabled).length, 1);
  await dialog.getByRole('button', { name: 'Cancel' }).click();
  await dialog.waitFor({ state: 'detached' });
  await row.getByRole('switch').click();
  await warning.waitFor();
  await last.getByRole('button', { name: 'Disable', exact: true }).click();
  await last.waitFor({ state: 'detached' });
  assert.equal((await instances('payment-service')).filter((one) => one.enabled).length, 0);
  await done(page);
});

test("the reason for an unhealthy instance is shown in the user's language, in the instance list and in its events", { skip }, async () => {
  const metadata = JSON.stringify({ 'preserved.heart.beat.interval': '500', 'preserved.heart.beat.timeout': '1000', 'preserved.ip.delete.timeout': '600000' });
  await on.to.register('silent', '10.6.1.1', 80, { metadata });
  const page = await on.open({ settings: { language: 'zh' } });
  await visit(page, at('/ns/public/services/DEFAULT_GROUP/silent?tab=instances'));
  const cause = page.getByRole('row', { name: /10\.6\.1\.1:80/ }).getByText(/已有 \d+ 秒没有心跳/);
  await cause.waitFor();
  await visit(page, at('/ns/public/services/DEFAULT_GROUP/silent?tab=changes'));
  await cause.waitFor();
  await done(page);
});

test('disabled instances in another namespace appear on Overview, one click away', { skip }, async () => {
  await on.to.register('auth', '10.6.0.1', 80, { namespaceId: 'prod' });
  const stop = keepAlive(on.server.local, '', [{ serviceName: 'auth', ip: '10.6.0.1', port: 80, namespaceId: 'prod' }]);
  try {
    await on.to.put('v1/ns/instance', { serviceName: 'auth', ip: '10.6.0.1', port: 80, namespaceId: 'prod', enabled: false });
    const page = await on.open();
    await page.goto(at('/overview'));
    await page.getByRole('list', { name: 'Alarms' }).getByRole('listitem').filter({ hasText: /^Error\s*auth\s*Service down/ }).waitFor();
    await page.getByRole('link', { name: /^Services \d+/ }).click(); // the link and its count cover all namespaces
    await page.getByRole('combobox', { name: 'State' }).selectOption('offline');
    const row = page.getByRole('row', { name: /auth/ });
    await row.getByText('no traffic').waitFor();
    await row.getByRole('link', { name: 'auth' }).click();
    await page.waitForURL(/ns\/prod\/services\/DEFAULT_GROUP\/auth/);
    await done(page);
  } finally {
    stop();
  }
});

test('an IPv4 address fits on one line at 1,280 pixels, and no port is split', { skip }, async () => {
  const addresses = ['192.168.100.200', '2001:db8:0:0:0:ff00:42:8329'];
  for (const ip of addresses) await on.to.register('wide', ip, 20880, lasting);
  const page = await on.open();
  const lines = (text) => page.getByRole('table').getByText(text, { exact: true }).evaluateAll((all) => all.map((one) => new Set([...one.getClientRects()].map((box) => box.top)).size));
  await visit(page, at('/ns/public/services/DEFAULT_GROUP/wide?tab=instances'));
  await page.getByText('192.168.100.200:20880', { exact: true }).waitFor();
  assert.deepEqual([await lines('192.168.100.200:20880'), await lines(':20880')], [[1], [1, 1]]);
  for (const ip of addresses) await on.to.delete('v1/ns/instance', { serviceName: 'wide', ip, port: 20880 });
  await on.to.delete('v1/ns/service', { serviceName: 'wide' });
  await done(page);
});

test('a bulk change previews its effect on each instance', { skip }, async () => {
  for (let i = 1; i <= 3; i++) await on.to.register('bulk', `10.4.0.${i}`, 80, { ephemeral: false });
  const page = await on.open();
  await page.goto(at('/ns/public/instances?q=10.4.0.'));
  await page.getByText('10.4.0.3:80', { exact: true }).waitFor();
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await page.getByRole('toolbar').getByRole('button', { name: 'Disable', exact: true }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Enabled → Disabled').nth(2).waitFor();
  assert.equal(await dialog.getByText('Enabled → Disabled').count(), 3);
  await dialog.getByRole('button', { name: 'Disable', exact: true }).click();
  await page.getByText('3 instances updated.').waitFor();
  assert.equal((await instances('bulk')).filter((one) => one.enabled).length, 0);
  await dialog.getByRole('button', { name: 'Undo 3' }).click();
  await dialog.getByText('Disabled → Enabled', { exact: true }).nth(2).waitFor();
  await dialog.getByRole('button', { name: 'Undo', exact: true }).click();
  await page.getByText('3 changes undone.').waitFor();
  assert.equal((await instances('bulk')).filter((one) => one.enabled).length, 3);
  await done(page);
});

test('all instances on a host are disabled across services, and a concurrent change refreshes the preview', { skip }, async () => {
  const persistent = { ephemeral: false };
  for (const [service, ip] of [['host-a', '10.4.1.1'], ['host-b', '10.4.1.1'], ['host-b', '10.4.1.11']]) await on.to.register(service, ip, 80, persistent);
  const online = async () => [...(await instances('host-a')), ...(await instances('host-b'))].filter((one) => one.enabled).map((one) => one.ip);
  const page = await on.open();
  await page.goto(at('/ns/public/instances?q=host-a'));
  await page.getByText('10.4.1.1:80', { exact: true }).waitFor();
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await page.getByRole('toolbar').getByRole('button', { name: 'Disable all on 10.4.1.1' }).click();
  const dialog = page.getByRole('dialog', { name: /^(Disable all instances on 10\.4\.1\.1|Finished)$/ });
  await dialog.getByRole('row', { name: /host-b/ }).getByText('Enabled → Disabled').waitFor();
  assert.equal(await dialog.getByRole('row').count(), 3); // includes the header row
  await on.to.put('v1/ns/instance', { serviceName: 'host-b', ip: '10.4.1.1', port: 80, weight: 3, ...persistent });
  await dialog.getByRole('button', { name: 'Disable', exact: true }).click();
  await dialog.getByText('1 applied, 1 not applied.').waitFor();
  await dialog.getByRole('row', { name: /host-b/ }).getByText('Conflict: changed since preview').waitFor();
  assert.deepEqual(await online(), ['10.4.1.1', '10.4.1.11']);
  await dialog.getByRole('button', { name: 'Retry 1 remaining' }).click();
  await dialog.getByRole('row', { name: /host-b/ }).getByText('Enabled → Disabled').waitFor();
  await dialog.getByRole('button', { name: 'Disable', exact: true }).click();
  await dialog.getByText('1 applied.').waitFor();
  assert.deepEqual(await online(), ['10.4.1.11']);
  await done(page);
});

test('empty services are deleted in bulk and recreated', { skip }, async () => {
  const kept = async () => JSON.parse(await on.to.get('v1/ns/service/list', { pageNo: 1, pageSize: 500, namespaceId: 'dev' })).doms.filter((name) => name.startsWith('hollow'));
  for (const name of ['hollow-1', 'hollow-2', 'hollow-filled']) await on.to.post('v1/ns/service', { serviceName: name, namespaceId: 'dev', protectThreshold: 0.3 });
  await on.to.register('hollow-filled', '10.4.2.1', 80, { namespaceId: 'dev', ephemeral: false });
  const page = await on.open();
  await page.goto(at('/ns/dev/services?state=empty&q=hollow'));
  await page.getByRole('button', { name: 'Delete empty services' }).click();
  const dialog = page.getByRole('dialog', { name: /^(Delete empty services|Finished)$/ });
  await dialog.getByRole('row', { name: /hollow-2/ }).waitFor();
  await dialog.getByRole('button', { name: 'Delete', exact: true }).click();
  await page.getByText('2 services deleted.').waitFor();
  assert.deepEqual(await kept(), ['hollow-filled']);
  await dialog.getByRole('button', { name: 'Undo 2' }).click();
  await page.getByRole('dialog', { name: 'Undo these changes?' }).getByRole('button', { name: 'Undo', exact: true }).click();
  await page.getByText('2 changes undone.').waitFor();
  assert.deepEqual((await kept()).sort(), ['hollow-1', 'hollow-2', 'hollow-filled']);
  assert.equal(JSON.parse(await on.to.get('v1/ns/service', { serviceName: 'hollow-1', namespaceId: 'dev' })).protectThreshold, 0.3);
  await done(page);
});

test('instance events show flapping and the author of each change, with live updates', { skip }, async () => {
  const page = await on.open();
  const instance = { serviceName: 'restless', ip: '10.6.0.1', port: 80 };
  await on.to.register(instance.serviceName, instance.ip, instance.port, lasting);
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/restless'));
  await page.getByRole('tab', { name: 'Changes' }).click();
  const rows = page.getByRole('tabpanel').getByRole('table').getByRole('row');
  await rows.filter({ hasText: 'registered' }).waitFor();
  assert.equal(await page.getByText('is flapping').count(), 0);
  for (let i = 0; i < 2; i++) {
    await on.to.delete('v1/ns/instance', instance);
    await on.to.register(instance.serviceName, instance.ip, instance.port, lasting);
  }
  await on.to.put('v1/ns/instance', { ...instance, ...lasting, weight: 3, enabled: false });
  await page.getByText('1 instance is flapping').first().waitFor();
  await page.getByText('changed state 5 times in 10 min').waitFor();
  await rows.filter({ hasText: 'changed by an operator: disabled, weight 3' }).waitFor();
  assert.equal(await rows.count(), 7); // includes the header row
  assert.match(page.url(), /tab=changes/);
  await done(page);
});

test('markup in services, metadata and namespaces is rendered as text', { skip }, async () => {
  const evil = '"><img src=x onerror="globalThis.owned=1"><script>globalThis.owned=1</script>';
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'evil', namespaceName: 'Evil', namespaceDesc: evil.slice(0, 200) });
  await on.to.register('evil', '10.3.0.1', 80, { namespaceId: 'evil', ephemeral: false, metadata: JSON.stringify({ [evil]: evil, link: 'javascript:globalThis.owned=1' }) });
  await on.to.put('v1/ns/service', { serviceName: 'evil', namespaceId: 'evil', protectThreshold: 0.1, metadata: JSON.stringify({ note: evil, link: 'javascript:globalThis.owned=1' }) });
  const page = await on.open();
  page.on('dialog', () => page.wrong.push('a dialog opened'));
  for (const path of ['/namespaces', '/ns/evil/services', '/ns/evil/services/DEFAULT_GROUP/evil', '/ns/evil/services/DEFAULT_GROUP/evil?tab=details', '/ns/evil/instances', '/ns/evil/topology']) {
    await visit(page, at(path));
    await page.getByText('evil').first().waitFor();
    assert.deepEqual(await page.evaluate(() => [globalThis.owned, document.querySelectorAll('img[src=x], a[href^="javascript:"]').length]), [undefined, 0], path);
  }
  await page.goto(at('/ns/evil/instances'));
  await page.getByRole('button', { name: 'Edit 10.3.0.1:80' }).click();
  await page.getByRole('dialog').getByLabel('Key 1').waitFor();
  assert.equal(await page.evaluate(() => globalThis.owned), undefined);
  await done(page);
});

test('a service is created, given a health check, and deleted', { skip }, async () => {
  const page = await on.open({ allow: [/^404 GET .*ns\/service$/] });
  await page.goto(at('/ns/dev/services'));
  await page.getByRole('button', { name: 'New service' }).first().click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Service').fill('made-here');
  await dialog.getByLabel('Protection threshold').fill('0.4');
  await dialog.getByRole('button', { name: 'Create' }).click();
  await page.getByRole('heading', { level: 1, name: 'made-here' }).waitFor();
  const said = JSON.parse(await on.to.get('v1/ns/service', { serviceName: 'made-here', namespaceId: 'dev' }));
  assert.equal(said.protectThreshold, 0.4);
  await on.to.register('made-here', '10.5.0.1', 80, { namespaceId: 'dev', ephemeral: false });
  await page.getByRole('tab', { name: 'Instances' }).click();
  await page.getByText('10.5.0.1:80', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Clusters and health checks' }).click();
  await page.getByRole('tabpanel').getByRole('button', { name: 'Edit', exact: true }).click();
  await dialog.getByLabel('Check type').selectOption('HTTP');
  await dialog.getByLabel('Path').fill('/alive');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText('/alive').waitFor();
  await page.getByRole('button', { name: 'Delete', exact: true, disabled: true }).waitFor(); // the header is refreshed separately from the list
  await on.to.delete('v1/ns/instance', { serviceName: 'made-here', namespaceId: 'dev', ip: '10.5.0.1', port: 80, ephemeral: false });
  await page.waitForFunction(() => [...document.querySelectorAll('button')].some((one) => one.textContent === 'Delete' && !one.ariaDisabled));
  await page.getByRole('button', { name: 'Delete', exact: true }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await page.getByText('made-here deleted.').waitFor();
  await done(page);
});

test('the service form rejects ambiguous metadata, and shows both values of a conflict', { skip }, async () => {
  const service = { serviceName: 'contested', metadata: 'team=a' };
  const stored = async () => JSON.parse(await on.to.get('v1/ns/service', service));
  await on.to.post('v1/ns/service', { ...service, protectThreshold: 0.1 });
  const page = await on.open();
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/contested'));
  await page.getByRole('button', { name: 'Edit', exact: true }).click();
  const dialog = page.getByRole('dialog');
  const save = dialog.getByRole('button', { name: 'Save' });
  await dialog.getByRole('button', { name: 'Add' }).click();
  await dialog.getByLabel('Value 2').fill('b');
  for (const [key, problem] of [['', 'Each value needs a key.'], ['team ', 'The key “team” is listed twice.']]) {
    await dialog.getByLabel('Key 2').fill(key);
    await dialog.getByRole('alert').getByText(problem).waitFor();
    assert.ok(await save.isDisabled());
  }
  await dialog.getByLabel('Key 2').fill('zone');
  await dialog.getByLabel('Protection threshold').fill('0.33');
  await on.to.put('v1/ns/service', { ...service, protectThreshold: 0.8 });
  await save.click();
  await dialog.getByText('Another user changed this to “0.8”. Save again to replace it with “0.33”.').waitFor();
  await dialog.getByRole('button', { name: 'Keep their value' }).click();
  await save.click();
  await dialog.waitFor({ state: 'detached' });
  const { protectThreshold, metadata } = await stored();
  assert.deepEqual([protectThreshold, metadata], [0.8, { team: 'a', zone: 'b' }]);
  await done(page);
});

test('editing the weight of a drained instance does not disable it', { skip }, async () => {
  const target = { ip: '10.0.8.8' };
  await on.to.register('leaving', target.ip, 80, lasting);
  await on.to.post('v3/client/ns/instance/drain', { ...target, grace: 0, force: true });
  const page = await on.open();
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/leaving?tab=instances'));
  await page.getByRole('button', { name: 'Edit 10.0.8.8:80' }).click();
  await page.getByRole('dialog').getByLabel('Weight').fill('3');
  await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
  await page.getByText('Saved.', { exact: true }).waitFor();
  await on.to.delete('v3/client/ns/instance/drain', target);
  assert.deepEqual((await instances('leaving')).map((one) => one.weight), [3]);
  await done(page);
});

test('a kept drain is started, stays visible without an instance, and is ended', { skip }, async () => {
  await on.to.register('serviced', '10.0.9.9', 80, lasting);
  const page = await on.open({ allow: [/^409 POST .*governance\/drain$/] });
  await page.goto(at('/ns/public/services/DEFAULT_GROUP/serviced?tab=instances'));
  const [row, dialog, drains] = [page.getByRole('row', { name: /10\.0\.9\.9:80/ }), page.getByRole('dialog'), page.getByRole('region', { name: 'Kept drains' })];
  await row.getByRole('checkbox').click();
  await page.getByRole('button', { name: 'Drain for maintenance' }).click();
  await dialog.getByRole('button', { name: 'Drain', exact: true }).click();
  await dialog.getByText('No other instance can take over in serviced').waitFor();
  await dialog.getByLabel('Drain anyway').click();
  await dialog.getByRole('button', { name: 'Drain', exact: true }).click();
  await row.getByText('In maintenance').waitFor();
  assert.deepEqual(await instances('serviced'), []);
  await on.to.delete('v1/ns/instance', { serviceName: 'serviced', ip: '10.0.9.9', port: 80 });
  await page.goto(at('/ns/public/instances'));
  await drains.getByText('No instance is registered now').waitFor();
  await drains.getByRole('button', { name: 'End drain' }).click();
  await dialog.getByRole('button', { name: 'End drain' }).click();
  await drains.waitFor({ state: 'detached' });
  await on.to.register('serviced', '10.0.9.9', 80, lasting);
  assert.equal((await instances('serviced')).length, 1);
  await done(page);
});
