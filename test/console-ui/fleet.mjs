// Sets up a realistic fleet: authenticated gRPC clients, required approval in prod, and a running config rollout.
import { Resolver } from 'node:dns/promises';
import { after } from 'node:test';
import { startClient } from './sdk.mjs';
import { api } from './seed.mjs';
import { dnsPort } from './server.mjs';
import { password, stage } from './stage.mjs';
import { eventually } from './wait.mjs';

export const leaked = 'hunter2-leaked';
export const prod = { namespaceId: 'prod', groupName: 'DEFAULT_GROUP' };

const configs = { 'db.yaml': `host: db\npassword: ${leaked}\n`, 'shop.yaml': 'pool: 20\n', 'limits.yaml': 'rate: 100\n', 'cart.yaml': 'items: 10\n', 'coupons.yaml': 'spring: 10\n' };

export const as = async (server, username) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username, password })).accessToken);

/** Waits until the config content that the client last received matches pattern. */
export const holds = (client, dataId, pattern) => eventually(`a client has ${pattern} in ${dataId}`, () => pattern.test(client.last((told) => told.dataId === dataId)?.content));

/** Waits until the enabled instances that the client last received have these weights, in ascending order. */
export function sees(client, service, weights) {
  const now = () => String(client.last((told) => told.service === service)?.hosts.filter((one) => one.enabled).map((one) => one.weight).sort((a, b) => a - b));
  return eventually(() => `${service} has the weights ${weights}, not ${now()}`, () => now() === String(weights));
}

async function furnish(server) {
  const to = await as(server, 'nacos');
  for (const tenant of ['prod', 'staging']) {
    await to.post('v1/console/namespaces', { customNamespaceId: tenant, namespaceName: tenant });
    await to.post('v1/auth/users', { username: { prod: 'li', staging: 'bob' }[tenant], password });
  }
  for (const username of ['li', 'bob']) await to.post('v1/auth/roles', { username, role: 'ops' });
  for (const id of ['prod', 'staging']) await to.post('v1/auth/permissions', { role: 'ops', resource: `${id}:*:*`, action: 'rw' });
  for (const [dataId, content] of Object.entries(configs)) await to.publish(dataId, content, { tenant: 'prod', type: 'yaml' });
  await to.publish('mail.yaml', `from: shop\npassword: ${leaked}\n`, { tenant: 'staging', type: 'yaml' });
  await to.delete('v1/cs/configs', { tenant: 'prod', group: prod.groupName, dataId: 'coupons.yaml' });
  await to.post('v3/console/ext/config/publish', { ...prod, dataId: 'db.yaml', content: configs['db.yaml'].replace('db', 'db2'), expect: 'absent', betaIps: '127.0.2.2' });
  await to.put('v3/admin/cs/draft/policy', { namespaceId: 'prod', approvers: '' });
  return to;
}

/**
 * Returns a stage with the users li and bob, and these clients in prod:
 * - Ten shop clients, which all provide stock. Two also provide orders version 1, one orders version 2, two billing,
 *   and one legacy.
 * - web and batch, which call those services. batch is the canary in the rollout of db.yaml.
 * - cart, which listens to cart.yaml.
 */
export async function fleet() {
  const port = await dnsPort();
  const started = [];
  process.setMaxListeners(30); // each client adds an exit listener
  after(() => Promise.all(started.map((one) => one.stop())));
  const on = stage({
    settings: { 'pharos.auth.admin.password': password, 'nacos.core.auth.enabled': 'true', 'pharos.dns.port': port },
    fill: async (server) => {
      const to = await furnish(server);
      [on.li, on.bob] = [await as(server, 'li'), await as(server, 'bob')];
      const serves = ['orders', 'orders', 'orders', 'billing', 'billing', 'legacy'];
      // Rollouts select clients by address hash. One of these ten addresses is in the first 10% for shop.yaml.
      const shop = (i) => on.start({ name: 'shop', address: `127.0.4.${i + 1}`, version: i === 2 ? '2' : '1' }, 'listen shop.yaml', 'register stock:80', ...(serves[i] ? [`register ${serves[i]}:81`] : []));
      [on.web, on.batch, on.cart, ...on.shops] = await Promise.all([
        on.start({ name: 'web', address: '127.0.2.1' }, 'listen db.yaml', 'listen limits.yaml', 'subscribe orders', 'subscribe billing', 'subscribe legacy'),
        on.start({ name: 'batch', address: '127.0.2.2' }, 'listen db.yaml', 'subscribe orders'),
        on.start({ name: 'cart', address: '127.0.2.3' }, 'listen cart.yaml'),
        ...Array.from({ length: 10 }, (_, i) => shop(i)),
      ]);
      return to;
    },
  });
  on.start = async (who, ...steps) => {
    const one = await startClient(`127.0.0.1:${on.server.port}`, { login: `li:${password}`, namespace: 'prod', ...who }, ...steps);
    started.push(one);
    return one;
  };
  on.resolver = new Resolver();
  on.resolver.setServers([`127.0.0.1:${port}`]);

  /** Approves the pending change request as bob. */
  on.approve = async () => {
    const waiting = await eventually('a change waits', async () => JSON.parse(await on.to.get('v3/console/ext/pending')).data.approvals[0]);
    await on.bob.post('v3/admin/cs/draft/approve', { draftId: waiting.draftId });
  };

  /** Changes a config in prod as li, and approves the change as bob. */
  on.change = async (dataId, content) => {
    await on.li.post('v3/admin/cs/config/propose', { ...prod, dataId, content });
    await on.approve();
  };
  return on;
}
