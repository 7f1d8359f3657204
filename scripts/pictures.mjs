#!/usr/bin/env node
// Takes the screenshots for the manual. They show the console of a small online shop whose clients are real SDKs.
// `make pictures` regenerates docs/images; `scripts/pictures.mjs DIRECTORY` writes to another directory.
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { crc32, deflateSync, inflateSync } from 'node:zlib';
import { launch, openPage, settled, visit } from '../test/console-ui/browser.mjs';
import { startClient } from '../test/console-ui/sdk.mjs';
import { api } from '../test/console-ui/seed.mjs';
import { root, startServer } from '../test/console-ui/server.mjs';
import { eventually } from '../test/console-ui/wait.mjs';

const [directory = path.join(root, 'docs/images')] = process.argv.slice(2);
const password = 'A-long-pass-42';
const prod = { namespaceId: 'prod', groupName: 'DEFAULT_GROUP' };
const governance = 'v3/admin/governance';

const database = (name) => `datasource:\n  url: jdbc:mysql://db-1.internal/${name}\n  pool: 20\n`;
const configs = {
  'orders.yaml': `${database('orders')}checkout:\n  timeout: 3s\n`,
  'payments.yaml': `${database('payments')}retries: 2\n`,
  'stock.yaml': `${database('stock')}reserve-minutes: 15\n`,
  'cart.yaml': 'max-items: 50\n',
  'mail.yaml': 'retries: 5\n',
  'gateway.yaml': 'rate-limit: 2000\n',
};

/** Maps each application to its instance count, followed by the services that it calls. */
const applications = { gateway: [2, 'orders', 'cart', 'mail'], orders: [4, 'stock', 'payments'], cart: [2, 'stock'], payments: [2], stock: [2], mail: [1] };

/** The rest of the fleet, with instance counts. These services register over HTTP, and appear only on Overview. */
const otherServices = { accounts: 4, auth: 6, catalog: 8, coupons: 2, 'fraud-check': 3, invoices: 2, loyalty: 2, media: 4, notifications: 3, pricing: 4, returns: 2, reviews: 3, search: 6, shipping: 4, warehouse: 3 };

const teams = {
  shop: { join: ['shop-dev', 'shop-lead'], rights: { prod: 'rw', staging: 'rw' } },
  support: { join: ['helpdesk'], rights: { prod: 'r' } },
  quality: { join: ['qa'], rights: { staging: 'rw' } },
};

const server = await startServer({ 'pharos.auth.admin.password': password, 'nacos.core.auth.enabled': 'true', 'pharos.doctor.min-free-disk': 0 });
const as = async (username) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username, password })).accessToken);
const data = async (answer) => JSON.parse(await answer).data;
const clients = new Map();
let browser;

async function furnish(admin) {
  for (const [id, name] of [['prod', 'Production'], ['staging', 'Staging']]) await admin.post('v1/console/namespaces', { customNamespaceId: id, namespaceName: name });
  for (const [name, { join, rights }] of Object.entries(teams)) {
    await admin.put('v3/console/ext/team', {
      name,
      join: JSON.stringify(join),
      passwords: JSON.stringify(Object.fromEntries(join.map((user) => [user, password]))),
      rights: JSON.stringify(Object.entries(rights).map(([namespaceId, right]) => ({ namespaceId, config: right, naming: right }))),
    });
  }
  await admin.post('v1/auth/users', { username: 'apps', password });
  await admin.post('v1/auth/roles', { username: 'apps', role: 'applications' });
  for (const [kind, action] of [['discovery', 'rw'], ['config', 'r']]) await admin.post('v1/auth/permissions', { role: 'applications', resource: `prod:*:${kind}/*`, action });
  for (const tenant of ['staging', 'prod']) {
    for (const [dataId, content] of Object.entries(configs)) await admin.publish(dataId, content, { tenant, type: 'yaml' });
  }
}

/** Starts the clients. The last orders instance runs a new version, and mail requests a config by a wrong name. */
function startApplications() {
  process.setMaxListeners(30); // each client adds an exit listener
  return Promise.all(Object.entries(applications).flatMap(([name, [count, ...calls]], net) => Array.from({ length: count }, async (_, i) => {
    const who = { name, login: `apps:${password}`, namespace: 'prod', address: `10.20.${net + 1}.${i + 11}`, version: name === 'orders' && i === count - 1 ? '2.0' : '1.9' };
    const steps = [`register ${name}:8080`, `listen ${name}.${name === 'mail' ? 'yml' : 'yaml'}`, ...calls.map((one) => `subscribe ${one}`)];
    clients.set(`${name}-${i}`, await startClient(`127.0.0.1:${server.port}`, who, ...steps));
  })));
}

/** Simulates a day of operator activity, which leaves a running rollout and a pending change request. */
async function work(admin) {
  const [dev, lead] = [await as('shop-dev'), await as('shop-lead')];
  await eventually('mail is measured', async () => (await admin.get(`${governance}/sla/list`, prod)).includes('"mail"'));
  await lead.put(`${governance}/card`, {
    ...prod, serviceName: 'orders', description: 'Takes orders and follows them until they are shipped.', owner: 'shop-lead', team: 'shop', criticality: 'critical',
    links: 'Runbook https://wiki.example.com/orders',
  });
  await admin.put('v3/admin/cs/draft/policy', { namespaceId: 'prod' });
  const propose = (dataId, from, to) => dev.post('v3/admin/cs/config/propose', { ...prod, dataId, type: 'yaml', content: configs[dataId].replace(from, to) });
  await propose('gateway.yaml', '2000', '200');
  await lead.post('v3/admin/cs/draft/approve', { draftId: (await data(admin.get('v3/console/ext/pending'))).approvals[0].draftId });
  await dev.put('v1/ns/instance', { ...prod, serviceName: 'stock', ip: '10.20.5.12', port: 8080, weight: 1 });
  await lead.put(`${governance}/split`, { ...prod, serviceName: 'orders', instances: 'version=2.0', share: 10, guard: 'back' });
  await propose('payments.yaml', 'retries: 2', 'retries: 3');
}

/** Registers the other services, and waits until the trends on Overview include them. */
async function growFleet(admin) {
  const metadata = 'preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000';
  for (const [net, [name, count]] of Object.entries(otherServices).entries()) {
    for (let i = 0; i < count; i++) await admin.register(name, `10.21.${net + 1}.${i + 11}`, 8080, { ...prod, metadata });
  }
  await eventually('the trends include the whole fleet', async () => {
    const { tiles, trends } = await data(admin.get('v3/console/ext/overview'));
    return trends.healthyInstances.at(-1) === tiles.instances.healthy;
  });
}

async function open(language) {
  const page = await openPage(browser, { viewport: { width: 1280, height: 800 }, settings: { language }, timezoneId: 'UTC' });
  await page.request.post(`${server.local}v3/console/ext/session`, { headers: { 'X-Console': '1' }, form: { username: 'nacos', password }, failOnStatusCode: true });
  return page;
}

/** Returns the value that a PNG filter predicts for a byte from its left, upper and upper-left neighbors. */
function predict(filter, left, up, corner) {
  if (filter < 4) return [0, left, up, (left + up) >> 1][filter];
  const far = (one) => Math.abs(left + up - corner - one);
  return [left, up, corner].reduce((best, one) => (far(one) < far(best) ? one : best));
}

function unfilter(rows, width, step) {
  const length = 1 + width * step; // each row starts with its filter type
  for (let row = 0; row < rows.length; row += length) {
    for (let at = row + 1; at < row + length; at++) {
      const before = (i) => (at - row > step ? (rows[i - step] ?? 0) : 0);
      rows[at] += predict(rows[row], before(at), rows[at - length] ?? 0, before(at - length));
    }
    rows[row] = 0;
  }
  return rows;
}

/** Recompresses a PNG losslessly. Chromium's filters suit photographs, but text compresses better unfiltered. */
function squeeze(png) {
  const chunks = [];
  for (let at = 8; at < png.length; at += chunks.at(-1).length) chunks.push(png.subarray(at, at + 12 + png.readUInt32BE(at))); // length, type, data, checksum
  const isImage = (chunk) => chunk.toString('latin1', 4, 8) === 'IDAT';
  const rows = inflateSync(Buffer.concat(chunks.filter(isImage).map((chunk) => chunk.subarray(8, -4))));
  const packed = deflateSync(unfilter(rows, png.readUInt32BE(16), png[25] === 6 ? 4 : 3), { level: 9 }); // color type 6 has an alpha channel
  const image = Buffer.concat([Buffer.alloc(4), Buffer.from('IDAT'), packed, Buffer.alloc(4)]);
  image.writeUInt32BE(packed.length);
  image.writeUInt32BE(crc32(image.subarray(4, -4)), image.length - 4);
  return Buffer.concat([png.subarray(0, 8), ...chunks.slice(0, chunks.findIndex(isImage)), image, chunks.at(-1)]);
}

async function take(page, name, address, act) {
  await visit(page, `${server.local}#${address}`);
  await act?.();
  await page.mouse.move(0, 0);
  await page.evaluate(() => document.activeElement.blur());
  await settled(page);
  if (page.wrong.length) throw new Error(page.wrong.join('\n'));
  writeFileSync(path.join(directory, `${name}.png`), squeeze(await page.screenshot()));
}

async function takeAll(admin) {
  const page = await open('en');
  const orders = '/ns/prod/services/DEFAULT_GROUP/orders';
  await take(page, 'service', `${orders}?tab=summary`);
  await take(page, 'rollout', `${orders}?tab=traffic`, () => page.getByText('At 10%').waitFor());
  await take(page, 'changes', '/changes?ns=prod', () => page.getByRole('checkbox', { name: /^Select shop-dev .*stock/ }).click());
  await take(page, 'why', '/ns/prod/clients', async () => {
    await page.getByRole('row', { name: /^mail.*Config not found/ }).getByRole('button', { name: /^Why/ }).click();
    await page.getByRole('dialog').getByText('different suffix').first().waitFor();
  });
  await page.keyboard.press('Escape');
  await take(page, 'replace', '/keys', async () => {
    await page.getByLabel('Value contains').fill('db-1.internal');
    await page.keyboard.press('Enter');
    await page.getByLabel('Replace with').fill('db-2.internal');
  });
  await take(page, 'teams', '/teams');
  await growFleet(admin);
  await take(page, 'overview', '/overview');
  const chinese = await open('zh');
  await visit(chinese, `${server.local}#${orders}`); // the console remembers the last namespace
  await take(chinese, 'overview.zh', '/overview');
}

try {
  mkdirSync(directory, { recursive: true });
  const admin = await as('nacos');
  await furnish(admin);
  await startApplications();
  await work(admin);
  browser = await launch();
  await takeAll(admin);
} finally {
  await Promise.all([browser?.close(), ...[...clients.values()].map((one) => one.stop())]);
  await server.stop();
}
