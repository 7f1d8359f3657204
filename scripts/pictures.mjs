#!/usr/bin/env node
// Takes the screenshots for the manual. They show the console with the sample fleet of `pharos dev --demo`.
// `make pictures` regenerates docs/images; `scripts/pictures.mjs DIRECTORY` writes to another directory.
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { crc32, deflateSync, inflateSync } from 'node:zlib';
import { launch, openPage, settled, visit } from '../test/console-ui/browser.mjs';
import { api } from '../test/console-ui/seed.mjs';
import { root, startDemo } from '../test/console-ui/server.mjs';
import { eventually } from '../test/console-ui/wait.mjs';

const [directory = path.join(root, 'docs/images')] = process.argv.slice(2);
const password = 'A-long-pass-42';
const shop = { namespaceId: 'public', groupName: 'DEFAULT_GROUP' };
const governance = 'v3/admin/governance';

const teams = {
  shop: { join: ['shop-dev', 'shop-lead'], rights: { public: 'rw', staging: 'rw' } },
  support: { join: ['helpdesk'], rights: { public: 'r' } },
  quality: { join: ['qa'], rights: { staging: 'rw' } },
};

const server = await startDemo();
const as = async (username) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username, password })).accessToken);
const data = async (answer) => JSON.parse(await answer).data;
let browser;

/** Returns the fields of a request that replaces text in a sample config. */
async function edited(to, dataId, from, replacement) {
  const { content } = await data(to.get('v3/console/cs/config', { ...shop, dataId }));
  return { ...shop, dataId, type: 'yaml', content: content.replace(from, replacement) };
}

async function createTeams(admin) {
  for (const [name, { join, rights }] of Object.entries(teams)) {
    await admin.put('v3/console/ext/team', {
      name,
      join: JSON.stringify(join),
      passwords: JSON.stringify(Object.fromEntries(join.map((user) => [user, password]))),
      rights: JSON.stringify(Object.entries(rights).map(([namespaceId, right]) => ({ namespaceId, config: right, naming: right }))),
    });
  }
}

/** Simulates a day of operator activity, which leaves a running rollout and a pending change request. */
async function work(admin) {
  const [dev, lead] = [await as('shop-dev'), await as('shop-lead')];
  await admin.put('v3/admin/cs/draft/policy', { ...shop, approvers: '' });
  const propose = async (...change) => dev.post('v3/admin/cs/config/propose', await edited(dev, ...change));
  await propose('gateway.yaml', '2000', '200');
  await lead.post('v3/admin/cs/draft/approve', { draftId: (await data(admin.get('v3/console/ext/pending'))).approvals[0].draftId });
  await dev.put('v1/ns/instance', { ...shop, serviceName: 'stock', ip: '127.0.12.1', port: 8080, weight: 2 });
  await lead.put(`${governance}/split`, { ...shop, serviceName: 'orders', instances: 'version=2.0', share: 10, guard: 'back' });
  await propose('payments.yaml', 'retries: 2', 'retries: 3');
}

async function awaitTrends(admin) {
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
  const orders = '/ns/public/services/DEFAULT_GROUP/orders';
  await take(page, 'service', `${orders}?tab=summary`);
  await take(page, 'rollout', `${orders}?tab=traffic`, () => page.getByText('At 10%').waitFor());
  await take(page, 'changes', '/changes?ns=public', () => page.getByRole('checkbox', { name: /^Select shop-dev .*stock/ }).click());
  await take(page, 'why', '/ns/public/clients', async () => {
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
  await awaitTrends(admin);
  const chinese = await open('zh');
  await take(page, 'overview', '/overview');
  await take(chinese, 'overview.zh', '/overview');

  // Break orders as the quick start does.
  await admin.delete('v3/admin/cs/draft/policy', shop);
  await admin.delete(`${governance}/split`, { ...shop, serviceName: 'orders' });
  await admin.post('v3/admin/cs/config', await edited(admin, 'orders.yaml', 'pool: 20', 'pool: 0'));
  await eventually('the outage has a cause', async () => (await data(admin.get('v3/console/ext/overview'))).incidents.some((one) => one.since && one.possibleCause));
  for (const [one, name] of [[page, 'cause'], [chinese, 'cause.zh']]) {
    await one.setViewportSize({ width: 1280, height: 640 });
    await one.reload();
    await take(one, name, '/overview');
  }
}

try {
  mkdirSync(directory, { recursive: true });
  await api(server.local).post('v1/auth/users/admin', { password }); // the pictures show users and approvals
  const admin = await as('nacos');
  await createTeams(admin);
  await work(admin);
  browser = await launch();
  await takeAll(admin);
} finally {
  await browser?.close();
  await server.stop();
}
