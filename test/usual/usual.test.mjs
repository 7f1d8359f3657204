// Tests the usual installation with curl, the Java 1.x SDK and Chromium. Requests go through nginx, unless a test says otherwise.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { done, logIn, password, stage, write } from '../console-ui/stage.mjs';
import { eventually } from '../console-ui/wait.mjs';
import { logInWithCurl, missing, startInstallation, startJava, startNginx, startRelays } from './installation.mjs';

const config = { dataId: 'orders.txt', group: 'DEFAULT_GROUP' };
const configPage = '/ns/public/configs/DEFAULT_GROUP/orders.txt';
const ports = []; // the registered instances of the service orders
const metadata = 'preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000'; // curl sends no heartbeats
let curl;
let java;

const on = stage({
  skip: missing(),
  start: startInstallation,
  fill: async ({ nginx }) => {
    curl = await logInWithCurl(nginx.url, 'nacos');
    await curl('POST', 'v1/auth/users', { username: 'orders', password });
    await curl('POST', 'v1/auth/roles', { username: 'orders', role: 'applications' });
    await curl('POST', 'v1/auth/permissions', { role: 'applications', resource: ':*:*', action: 'rw' });
    await curl('POST', 'v1/cs/configs', { ...config, content: 'initial' });
    java = startJava(nginx.address, 'orders');
    await java.run('subscribe orders');
    await java.run('listen orders.txt');
  },
});
after(() => java?.stop());
const { skip, at } = on;

/** Logs in and opens three tabs. Nothing reloads the tabs content and instances, so they depend on live updates. */
async function openConsole() {
  const allow = [/^401 GET .*\/me$/];
  const editor = await on.open({ allow });
  await editor.goto(at(configPage));
  assert.equal(await editor.evaluate(() => isSecureContext), false);
  await logIn(editor);
  await editor.getByText('Live', { exact: true }).waitFor();
  const openTab = async (path) => {
    const page = await on.open({ allow, context: editor.context() });
    await page.goto(at(path));
    return page;
  };
  const tabs = { editor, content: await openTab(configPage), instances: await openTab('/ns/public/instances') };
  // Killing a node would cut off the scripts that a tab is still loading from it.
  await tabs.content.locator('.cm-content').waitFor();
  await tabs.instances.getByRole('heading', { name: 'Instances' }).waitFor();
  return tabs;
}

/** Registers the next port, and waits until all three clients discover every instance. */
async function checkRegistration(tabs, register) {
  const port = 9000 + ports.length;
  await register(port);
  ports.push(port);
  await java.until((message) => String(message.ports) === String(ports));
  await eventually(`curl lists ${ports}`, async () => {
    const { hosts } = JSON.parse(await curl('GET', 'v1/ns/instance/list', { serviceName: 'orders', healthyOnly: true }));
    return String(hosts.map((host) => host.port).sort()) === String(ports);
  });
  await tabs.instances.getByText(`127.0.0.1:${port}`).first().waitFor();
}

/** Changes the config, and waits until all three clients and MySQL have the content. */
async function checkChange(tabs, content, change) {
  const stored = () => on.server.sql(`SELECT content FROM nacos.config_info WHERE data_id = '${config.dataId}'`);
  const listening = `${config.dataId}\x02${config.group}\x02${createHash('md5').update(stored()).digest('hex')}\x01`;
  const listen = () => curl('POST', 'v1/cs/configs/listener', { 'Listening-Configs': listening }, '-H', 'Long-Pulling-Timeout: 30000');
  await Promise.all([eventually('curl is notified', async () => (await listen()).includes(config.dataId)), change(content)]);
  await eventually(`Java receives "${content}"`, () => java.last((message) => message.config)?.content === content);
  await eventually(`curl reads "${content}"`, async () => (await curl('GET', 'v1/cs/configs', config)) === content);
  await tabs.content.locator('.cm-content', { hasText: content }).waitFor();
  assert.equal(stored(), content);
}

/** Makes each client write, and checks that the others see the result. round must be unique. */
async function dailyWork(tabs, round) {
  const { editor } = tabs;
  const confirm = async (name) => {
    await editor.getByRole('dialog').getByRole('button', { name }).click();
    await editor.getByRole('dialog').waitFor({ state: 'hidden' });
  };
  await checkRegistration(tabs, (port) => curl('POST', 'v1/ns/instance', { serviceName: 'orders', ip: '127.0.0.1', port, metadata }));
  await checkRegistration(tabs, (port) => java.run(`register orders ${port}`));

  await checkChange(tabs, `curl 发布 ${round}`, (content) => curl('POST', 'v1/cs/configs', { ...config, content }));
  await checkChange(tabs, `Java 发布 ${round}`, (content) => java.run(`publish orders.txt ${content}`));
  await checkChange(tabs, `console 发布 ${round}`, async (content) => {
    await editor.goto(at(configPage));
    await editor.locator('.cm-content', { hasText: `Java 发布 ${round}` }).waitFor(); // editing an older version would cause a conflict
    await editor.goto(at(`${configPage}/edit`));
    await write(editor, content);
    await editor.keyboard.press('ControlOrMeta+s');
    await confirm(/^Publish/);
  });

  // As in Nacos, a script rolls back by publishing the content of the latest history entry.
  await checkChange(tabs, `Java 发布 ${round}`, async () => {
    const { pageItems } = JSON.parse(await curl('GET', 'v1/cs/history', { ...config, search: 'accurate' }));
    const { content } = JSON.parse(await curl('GET', 'v1/cs/history', { ...config, nid: pageItems[0].id }));
    await curl('POST', 'v1/cs/configs', { ...config, content });
  });
  await checkChange(tabs, 'initial', async () => {
    await editor.goto(at(configPage));
    await editor.locator('.cm-content', { hasText: `Java 发布 ${round}` }).waitFor();
    await editor.goto(at(`${configPage}?tab=history`));
    await editor.getByRole('button', { name: /Created/ }).click();
    await editor.getByRole('button', { name: 'Restore this version' }).click();
    await confirm(/^Restore/);
  });
}

test('a request without credentials is denied', { skip }, async () => {
  await assert.rejects(curl('GET', 'v1/cs/configs', { ...config, accessToken: '' }), /403/);
});

test('curl, Java and the console register, discover, publish, listen and roll back', { skip }, async () => {
  const tabs = await openConsole();
  await dailyWork(tabs, 'with three nodes');
  await done(...Object.values(tabs));
});

/** Logs in, and returns a function that sends a request. It uses fetch, because a write could reach the other nodes before curl has started. */
async function logInWithFetch(username) {
  const login = await fetch(`${on.server.nginx.url}v1/auth/login`, { method: 'POST', body: new URLSearchParams({ username, password }) });
  const { accessToken } = await login.json();
  return (method, endpoint, fields, headers) => fetch(`${on.server.nginx.url}${endpoint}?${new URLSearchParams({ accessToken, ...fields })}`, { method, headers });
}

test('the next request sees a write that nginx sent to another node', { skip }, async () => {
  const admin = await logInWithFetch('nacos');
  const send = async (...request) => {
    const response = await admin(...request);
    assert.equal(response.status, 200, request.slice(0, 2).join(' '));
    return response.text();
  };
  await send('POST', 'v1/auth/users', { username: 'auditor', password });
  await send('POST', 'v1/auth/roles', { username: 'auditor', role: 'auditors' });
  const auditor = await logInWithFetch('auditor');
  const permission = { role: 'auditors', resource: ':*:*', action: 'r' };
  const key = { ...config, dataId: 'counter.txt' };
  const weights = async () => JSON.parse(await send('GET', 'v1/ns/instance/list', { serviceName: 'counter' })).hosts.map((host) => host.weight);
  for (let round = 0; round < 20; round++) {
    await send('POST', 'v1/cs/configs', { ...key, content: round });
    assert.equal(await send('GET', 'v1/cs/configs', key), String(round));
    await send('POST', 'v1/auth/permissions', permission);
    assert.equal((await auditor('GET', 'v1/cs/configs', key)).status, 200);
    await send('DELETE', 'v1/auth/permissions', permission);
    assert.equal((await auditor('GET', 'v1/cs/configs', key)).status, 403);
    await send('DELETE', 'v1/cs/configs', key);
    assert.equal((await admin('GET', 'v1/cs/configs', key)).status, 404);

    const instance = { serviceName: 'counter', ip: '127.0.0.1', port: 7000 + round };
    await send('POST', 'v1/ns/instance', instance);
    assert.deepEqual(await weights(), [1]);
    await send('PUT', 'v1/ns/instance', { ...instance, weight: 2 });
    assert.deepEqual(await weights(), [2]);
    await send('DELETE', 'v1/ns/instance', instance);
    assert.deepEqual(await weights(), []);
  }
});

test('the status of a rollout shows a write that nginx sent to another node', { skip }, async () => {
  const admin = await logInWithFetch('nacos');
  const send = async (method, endpoint, fields, headers) => {
    const response = await admin(method, endpoint, { dataId: 'staged.txt', group: config.group, groupName: config.group, ...fields }, headers);
    assert.equal(response.status, 200);
    return response.json();
  };
  const countRollouts = async () => (await send('GET', 'v3/console/ext/config/rollout')).data.rollouts.length;
  await send('POST', 'v1/cs/configs', { content: 'current' });
  for (let round = 0; round < 20; round++) {
    await send('POST', 'v1/cs/configs', { content: `new ${round}` }, { betaIps: '127.0.0.99' });
    assert.equal(await countRollouts(), 1);
    await send('DELETE', 'v1/cs/configs', { beta: true });
    assert.equal(await countRollouts(), 0);
  }
});

// Replacing every node includes the leader, the owner of the service, and the node that has the console's stream.
test('the same work continues while each node is replaced', { skip }, async () => {
  const tabs = await openConsole();
  for (const i of [0, 1, 2]) {
    await on.server.destroy(i);
    await dailyWork(tabs, `without node ${i}`);
    await on.server.replace(i);
  }
  await dailyWork(tabs, 'with three new nodes');
  await eventually('three members are up', async () => JSON.parse(await curl('GET', 'v1/core/cluster/nodes')).data.map((node) => node.state).join() === 'UP,UP,UP');
  await done(...Object.values(tabs));
});

// A second nginx in front has the same effect, because the first one removes the header.
test('the console stays current if nginx also buffers the event stream', { skip }, async () => {
  const nginx = await startNginx(on.server.ports, { buffersStreams: true });
  const page = await on.open({ allow: [/^401 GET .*\/me$/] });
  await page.goto(`${nginx.url}#/ns/public/configs`);
  await logIn(page);
  await page.getByText('Polling', { exact: true }).waitFor();
  for (const dataId of ['first.txt', 'second.txt']) {
    await curl('POST', 'v1/cs/configs', { ...config, dataId, content: 'polled' });
    await page.getByRole('link', { name: dataId }).waitFor();
  }
  await done(page);
});

test('Java follows 300 instances in compressed lists, and reuses its direct connections', { skip }, async (t) => {
  const { nginx } = on.server;
  const relays = await startRelays(on.server.ports);
  const direct = startJava(relays.addresses.join(), 'orders');
  t.after(direct.stop);
  const sendLists = (round) => Promise.all(Array.from({ length: 50 }, (_, i) => direct.run(`list large ${round}-${i}`)));
  await sendLists(1);
  const opened = relays.connections;
  const idle = pause(6000); // by default, the JDK closes a connection after 5 idle seconds

  await java.run('subscribe large');
  await Promise.all([curl('POST', 'v1/ns/instance?port=[1-300]', { serviceName: 'large', ip: '127.0.0.1', metadata }), idle.then(() => sendLists(2))]);
  assert.equal(relays.connections, opened, 'the SDK reconnected after a pause');
  assert.ok(opened <= 6, `${opened} connections for 100 requests`); // one for each node, and concurrent logins
  await java.until((message) => message.ports?.length === 300);
  let attempt = 0;
  for (const client of [java, direct]) {
    await eventually('Java lists 300 instances', async () => (await client.run(`list large ${attempt++}`)) && client.last((message) => message.listed)?.listed === 300);
  }
  await eventually('nginx has passed on a compressed list', () => nginx.accessLog().includes('/instance/list gzip'));
});
