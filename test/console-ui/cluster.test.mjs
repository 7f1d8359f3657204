// Tests the console while other nodes are down, and moving clients between nodes. The clients are real SDKs.
import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { accessibilityInThemes, launch, missing, openPage, settled, tabTo } from './browser.mjs';
import { startClient } from './sdk.mjs';
import { startCluster } from './server.mjs';
import { write } from './stage.mjs';
import './watch.mjs';

const skip = missing();
let nodes = [];
let browser;

before(async () => {
  if (skip) return;
  // Each node has its own IP address, because clients identify servers by IP address.
  nodes = await startCluster(3, (i) => `127.0.0.${i + 1}`);
  browser = await launch();
});
after(async () => {
  await browser?.close();
  await Promise.all(nodes.map((node) => node.stop()));
});

const away = new Set();
const kill = (i) => (away.add(i), nodes[i].kill());
const bring = async (i) => {
  nodes[i] = await nodes[i].restart();
  away.delete(i);
};
beforeEach(() => Promise.all([...away].map(bring))); // restart the nodes that a failed test left down

const name = (node) => `${node.host}:${node.port}`;

const post = async (node, path, form) => {
  const answer = await fetch(`${node.local}${path}`, { method: 'POST', body: new URLSearchParams(form) });
  assert.equal(answer.status, 200, await answer.text());
};

test('while a node is down, the listener list omits its clients and warns that it is incomplete', { skip }, async () => {
  await post(nodes[0], 'v1/cs/configs', { dataId: 'spread.yaml', group: 'DEFAULT_GROUP', content: 'a: 1', type: 'yaml' });
  // Each client is configured with a single node, so the test knows where it is connected.
  const programs = await Promise.all(nodes.map((node, i) => startClient(name(node), `on-${i}`, 'listen spread.yaml')));
  try {
    await Promise.all(programs.map((one) => one.until((told) => told.content === 'a: 1')));
    const page = await openPage(browser);
    await page.goto(`${nodes[0].local}#/ns/public/configs/DEFAULT_GROUP/spread.yaml?tab=listeners`);
    await page.getByText('3 of 3 clients up to date').waitFor();
    for (const [i, node] of nodes.entries()) await page.getByRole('row', { name: new RegExp(`on-${i}.*${name(node)}`) }).waitFor();
    const lost = await openPage(browser);
    await lost.goto(`${nodes[2].local}#/ns/public/configs`);
    await lost.getByRole('link', { name: 'spread.yaml' }).waitFor();
    await kill(2);
    // A user of that node sees a notice with the addresses of the others.
    await lost.getByText(`${name(nodes[2])} has been unreachable since`).waitFor();
    assert.equal(await lost.getByRole('link', { name: name(nodes[0]) }).getAttribute('href'), `${nodes[0].local}#/ns/public/configs`);
    await lost.context().close();
    const silent = page.getByText(`No response from ${name(nodes[2])}, so these counts may be incomplete.`);
    await silent.waitFor();
    await page.getByText('2 of 2 clients up to date').waitFor();
    for (const path of ['/ns/public/clients?view=listeners', '/ns/public/clients', '/overview']) {
      await page.goto(`${nodes[0].local}#${path}`);
      await silent.waitFor();
    }
    const incident = page.getByRole('list', { name: 'Alarms' }).getByRole('listitem').filter({ hasText: name(nodes[2]) });
    await page.getByRole('link', { name: /^Nodes 2\/3/ }).waitFor();
    await incident.getByText('no fault tolerance: 2 of 3 voting nodes are reachable').waitFor();
    assert.equal(await page.getByText(/^(Error|Failing)$/).count(), 0);
    await bring(2);
    await silent.waitFor({ state: 'detached' });
    await page.getByRole('link', { name: /^Nodes 3\/3/ }).waitFor();
    await page.goto(`${nodes[0].local}#/ns/public/configs/DEFAULT_GROUP/spread.yaml?tab=listeners`);
    await page.getByText('3 of 3 clients up to date').waitFor(); // that node's client has reconnected
    assert.deepEqual(page.wrong, []);
    await page.context().close();
  } finally {
    await Promise.all(programs.map((one) => one.stop()));
  }
});

test('a connected client is moved to another node and keeps its state', { skip }, async () => {
  const traveller = await startClient(nodes.map(name).join(), 'traveller', 'register travels:7001', 'subscribe travels');
  try {
    await traveller.until((told) => told.hosts?.some((host) => host.port === 7001));
    const page = await openPage(browser, { viewport: { width: 1800, height: 900 } });
    await page.goto(`${nodes[0].local}#/ns/public/clients`);
    const row = page.getByRole('row', { name: /^traveller/ });
    await row.waitFor();
    const said = await row.textContent();
    const from = nodes.find((node) => said.includes(name(node)));
    const to = nodes.find((node) => node !== from);
    await row.getByRole('link').first().click();
    await page.getByRole('heading', { level: 1, name: /^traveller · [\d.]+$/ }).waitFor();
    await page.getByRole('main').getByText(name(from), { exact: true }).waitFor();
    await page.getByRole('button', { name: 'Move to another node' }).click();
    const dialog = page.getByRole('dialog', { name: 'Move this client to another node?' });
    await dialog.getByText('restores its 1 instance and 1 subscription there').waitFor();
    await settled(page);
    assert.deepEqual(await accessibilityInThemes(page), []);
    await dialog.getByLabel('Target node').selectOption(name(to));
    await dialog.getByRole('button', { name: 'Move to another node' }).click();
    await page.getByText(`Asked the client to reconnect to ${name(to)}.`).waitFor();
    await row.filter({ hasText: name(to) }).waitFor();
    await page.goto(`${from.local}#/ns/public/services/DEFAULT_GROUP/travels?tab=instances`);
    await page.getByRole('row', { name: /127\.0\.0\.1:7001.*Healthy/ }).waitFor();
    assert.deepEqual(page.wrong, []);
    await page.context().close();
  } finally {
    await traveller.stop();
  }
});

const leaderless = 'The cluster has no leader. Writes that require a quorum are rejected, but reads still work.';
const whoLeads = '**/v3/console/ext/leader';

test('without a leader, every page shows a warning, actions that need a leader are disabled, and reads still work', { skip }, async () => {
  await post(nodes[0], 'v1/cs/configs', { dataId: 'read.yaml', group: 'DEFAULT_GROUP', content: 'a: 1', type: 'yaml' });
  const page = await openPage(browser, { allow: [/.*/] });
  await page.goto(`${nodes[0].local}#/namespaces`);
  const create = page.getByRole('button', { name: 'New namespace' });
  await create.and(page.locator(':not([aria-disabled])')).waitFor();
  await kill(1);
  await kill(2);
  const strip = page.getByRole('alert').getByText(leaderless);
  await strip.waitFor(); // appears without user action
  await create.and(page.locator('[aria-disabled=true]')).waitFor();
  await settled(page);
  assert.deepEqual(await accessibilityInThemes(page), []);
  for (const path of ['/overview', '/ns/public/configs', '/ns/public/services', '/ns/public/topology', '/cluster/nodes', '/access/users', '/changes?show=audit', '/settings']) {
    await page.goto(`${nodes[0].local}#${path}`);
    await page.getByRole('heading', { level: 1 }).first().waitFor();
    await strip.waitFor();
  }
  await page.goto(`${nodes[0].local}#/ns/public/configs/DEFAULT_GROUP/read.yaml`);
  await page.locator('.cm-content').getByText('a: 1').waitFor();
  const chinese = await openPage(browser, { allow: [/.*/], settings: { language: 'zh' } });
  await chinese.goto(`${nodes[0].local}#/ns/public/configs`);
  await chinese.getByRole('alert').getByText('没有 Leader：需要集群达成一致的写入会被拒绝，读取不受影响。').waitFor();
  await Promise.all([bring(1), bring(2)]);
  await strip.waitFor({ state: 'detached' });
  await page.goto(`${nodes[0].local}#/namespaces`);
  await create.and(page.locator(':not([aria-disabled])')).click();
  await page.getByRole('dialog').waitFor();
  await chinese.context().close();
  await page.context().close();
});

test('a new leader is elected after the leader is killed; without a quorum, writes fail and the editor keeps its text', { skip }, async () => {
  await post(nodes[0], 'v1/cs/configs', { dataId: 'kept.yaml', group: 'DEFAULT_GROUP', content: 'a: 1', type: 'yaml' });
  const page = await openPage(browser, { allow: [/.*/] });
  const editor = await openPage(browser, { allow: [/.*/] });
  await page.goto(`${nodes[0].local}#/cluster/nodes`);
  const [leader] = (await page.getByText(/ is the leader \(term/).textContent()).split(' ');
  const first = nodes.findIndex((node) => name(node) === leader);
  assert.ok(first >= 0, leader);
  const [second, last] = [1, 2].map((i) => (first + i) % 3);
  await page.goto(`${nodes[last].local}#/cluster/nodes`);
  await page.getByText('3 of 3 voters are up').waitFor();
  // A page that has not yet detected the quorum loss requests the preview, which fails.
  await editor.route(whoLeads, (route) => route.fulfill({ json: { code: 0, message: 'success', data: { needed: true, all: true, leader, term: 1, since: 0 } } }));
  await editor.goto(`${nodes[last].local}#/ns/public/configs/DEFAULT_GROUP/kept.yaml/edit`);
  await write(editor, 'a: 2\n');
  await kill(first);
  await page.getByText(new RegExp(`^(${[second, last].map((i) => name(nodes[i])).join('|')}) is the leader .*2 of 3 voters are up`)).waitFor();
  await kill(second);
  await page.getByText('No leader. The cluster can serve reads but not writes.').waitFor();
  await editor.keyboard.press('ControlOrMeta+s');
  const publish = editor.getByRole('dialog').getByRole('button', { name: /^Publish/ });
  await editor.getByText('The server is temporarily unavailable').first().waitFor();
  // A page that has detected it does not send the request.
  await editor.unroute(whoLeads);
  await editor.getByText(leaderless).waitFor();
  await publish.and(editor.locator('[aria-disabled=true]')).waitFor();
  await tabTo(publish);
  await editor.getByRole('tooltip', { name: leaderless }).waitFor();
  await bring(second);
  await page.getByText(/2 of 3 voters are up/).waitFor();
  await editor.getByText(leaderless).first().waitFor({ state: 'detached' });
  await editor.getByRole('dialog').getByRole('button', { name: 'Try again' }).click();
  await publish.and(editor.locator(':not([aria-disabled])')).waitFor();
  await publish.click();
  await editor.getByText('Config published.').waitFor();
  await bring(first);
  await page.getByText('3 of 3 voters are up').waitFor();
  await page.context().close();
  await editor.context().close();
});

test('the charts show the chosen node, also after a reload', { skip }, async () => {
  const page = await openPage(browser);
  await page.goto(`${nodes[0].local}#/cluster/charts`);
  await page.getByText(`Node ${name(nodes[0])}`).waitFor();
  await page.getByRole('combobox', { name: 'Node' }).selectOption(name(nodes[2]));
  await page.getByText(`Node ${name(nodes[2])}`).waitFor();
  await page.reload();
  await page.getByText(`Node ${name(nodes[2])}`).waitFor();
  assert.deepEqual(page.wrong, []);
  await page.context().close();
});
