// Tests the MCP tab of the service page, and tokens for MCP servers.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibility, settled, visit } from './browser.mjs';
import { api } from './seed.mjs';
import { done, logIn, password, stage } from './stage.mjs';

const mcp = 'v3/admin/ai/mcp';
const forecast = { name: 'forecast', description: 'Returns the <b>forecast</b>.', inputSchema: { type: 'object', properties: { city: { type: 'string' } } } };

const release = (version, tools, endpoint) => ({
  serverSpecification: JSON.stringify({ name: 'weather', protocol: 'mcp-sse', versionDetail: { version }, remoteServerConfig: { exportPath: '/sse' } }),
  toolSpecification: JSON.stringify({ tools, toolsMeta: { alerts: { enabled: false } } }),
  endpointSpecification: JSON.stringify(endpoint),
});

async function fill(server) {
  await api(server.local).post('v1/auth/users/admin', { password });
  const to = api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken);
  await to.post(mcp, release('1.0.0', [forecast], { type: 'DIRECT', data: { address: '127.0.0.1', port: '9101' } }));
  await to.put(mcp, release('2.0.0', [forecast, { name: 'alerts' }], { type: 'REF', data: { namespaceId: 'public', groupName: 'AI', serviceName: 'weather::2.0.0' } }));
}

const on = stage({ fill, settings: { 'nacos.core.auth.enabled': 'true' } });
const { skip, at } = on;

test('only a service that backs an MCP server shows versions and tools, and a token can read them', { skip }, async () => {
  const page = await on.open({ allow: [/^401 GET .*ext\/me$/] });
  const tab = page.getByRole('tab', { name: 'MCP' });
  let lookups = 0;
  page.on('request', (request) => request.url().includes('/ai/mcp') && lookups++);
  await page.goto(at('/ns/public/services/AI/providers:Greeter::blue?tab=mcp'));
  await logIn(page);
  await page.getByRole('tab', { name: 'Summary', selected: true }).waitFor();
  await settled(page);
  assert.equal(lookups, 0);

  await visit(page, at('/ns/public/services/mcp-endpoints/weather::1.0.0?tab=mcp'));
  await page.getByRole('row').filter({ hasText: forecast.description }).getByRole('button').click();
  await page.getByText('"city"').waitFor();
  // 2.0.0 has no instances, so callers get 1.0.0.
  await page.getByRole('listitem').filter({ hasText: 'Latest' }).getByRole('button', { name: '1.0.0' }).waitFor();
  await page.getByRole('listitem').getByRole('button', { name: '2.0.0' }).click();
  await page.getByRole('row', { name: /alerts.*Disabled/ }).waitFor();
  await settled(page);
  assert.deepEqual(await accessibility(page), []);
  await page.getByRole('link', { name: 'weather::2.0.0' }).click();
  await page.getByRole('tab', { name: 'Summary', selected: true }).waitFor();
  await tab.click();
  await page.getByRole('listitem').filter({ hasText: /2\.0\.0.*This service/ }).waitFor();

  await visit(page, at('/ns/public/services/OTHER/weather::2.0.0'));
  await tab.waitFor({ state: 'detached' });

  await visit(page, at('/access/tokens'));
  await page.getByRole('button', { name: 'New token' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name', { exact: true }).fill('router');
  await dialog.getByLabel('Configs').selectOption('None');
  await dialog.getByLabel('MCP servers').selectOption('Read');
  await dialog.getByRole('button', { name: 'Create', exact: true }).click();
  await dialog.getByText(`${mcp}/list`).waitFor();
  const router = api(on.server.local, await dialog.getByText(/^pharos_/).textContent());
  assert.match(await router.get(`${mcp}/list`), /"weather"/);
  await assert.rejects(router.delete(mcp, { mcpName: 'weather' }), /403/);
  await done(page);
});
