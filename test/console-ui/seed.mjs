// Creates sample data through the public API.
import http from 'node:http';
import { onEveryNode } from './wait.mjs';

const form = (fields) => new URLSearchParams(Object.entries(fields).map(([key, value]) => [key, String(value)]));

// node:http uses much less CPU time than fetch, and some tests make thousands of requests.
const exchange = (url, options, body) =>
  new Promise((done, fail) => {
    http.request(url, options, (answer) => {
      const parts = [];
      answer.on('data', (part) => parts.push(part)).on('error', fail).on('end', () => done({ status: answer.statusCode, bytes: Buffer.concat(parts) }));
    }).on('error', fail).end(body);
  });

export function api(base, token = '') {
  const headers = { 'User-Agent': 'node', ...(token && { accessToken: token }) };
  const withForm = { ...headers, 'Content-Type': 'application/x-www-form-urlencoded;charset=UTF-8' };
  const ask = async (method, path, fields) => {
    const inQuery = method === 'GET' || method === 'DELETE';
    const { status, bytes } = await (inQuery ? exchange(`${base}${path}?${form(fields)}`, { method, headers }) : exchange(`${base}${path}`, { method, headers: withForm }, String(form(fields))));
    if (status >= 300) throw new Error(`${method} ${path} ${JSON.stringify(fields)}: ${status} ${bytes}`);
    return bytes;
  };
  const call = async (...asked) => new TextDecoder().decode(await ask(...asked));
  return {
    get: (path, fields = {}) => call('GET', path, fields),
    post: (path, fields) => call('POST', path, fields),
    file: (path, fields) => ask('GET', path, fields),
    put: (path, fields) => call('PUT', path, fields),
    delete: (path, fields) => call('DELETE', path, fields),
    publish: (dataId, content, more = {}) => call('POST', 'v1/cs/configs', { dataId, group: 'DEFAULT_GROUP', content, ...more }),
    register: (serviceName, ip, port, more = {}) => call('POST', 'v1/ns/instance', { serviceName, ip, port, ...more }),
  };
}

const yaml = (port) => `# the order service\nserver:\n  port: ${port}\n  compression: true\nredis:\n  host: redis.internal\n  port: 6379\n  timeout: 2s\nfeatures:\n  - checkout\n  - refunds\n`;

const long = 'com.example.commerce.fulfilment.warehouse-allocation-service-with-a-very-long-name.production.eu-central-1.yaml';

export async function seed(base, token = '') {
  const to = api(base, token);
  for (const [id, name, desc] of [['prod', 'Production', 'What customers see'], ['staging', 'Staging', ''], ['dev', '开发环境', '日常开发使用']]) {
    await to.post('v1/console/namespaces', { customNamespaceId: id, namespaceName: name, namespaceDesc: desc });
  }
  for (const port of [8080, 8081, 8082]) await to.publish('order.yaml', yaml(port), { type: 'yaml', appName: 'order', config_tags: 'core,eu', desc: 'Ports and stores of the order service' });
  await to.publish('payment.json', '{\n  "currency": "EUR",\n  "retries": 3\n}\n', { type: 'json', appName: 'payment', config_tags: 'core' });
  await to.publish('logging.properties', 'level=INFO\nappender=console\n', { type: 'properties' });
  await to.publish('routes.xml', '<routes><route id="1" to="orders"/></routes>\n', { type: 'xml', group: 'GATEWAY' });
  await to.publish(long, yaml(9090), { type: 'yaml', group: 'A_GROUP_WITH_QUITE_A_LONG_NAME_TOO', appName: 'warehouse-allocation-service', config_tags: 'one,two,three,four,five', desc: 'A description that goes on for a while, to see what becomes of it in a narrow place' });
  await to.publish('特殊 名称'.replace(' ', '-') + '.toml', 'title = "配置"\n', { type: 'toml', group: '中文分组' }).catch(() => undefined);
  await to.publish('removed.txt', 'gone', { type: 'text' });
  await to.delete('v1/cs/configs', { dataId: 'removed.txt', group: 'DEFAULT_GROUP' });
  for (let i = 1; i <= 6; i++) await to.register('order-service', `10.0.0.${i}`, 8080, { metadata: JSON.stringify({ version: `1.${i}`, zone: i % 2 ? 'a' : 'b', protocol: 'http', weight: 'x' }), clusterName: i > 4 ? 'CANARY' : 'DEFAULT' });
  await to.register('payment-service', '10.0.1.1', 9000, { ephemeral: false });
  await to.register('inventory', '10.0.2.1', 7000, { groupName: 'WAREHOUSE' });
  await to.put('v1/ns/instance/beat', { serviceName: 'WAREHOUSE@@inventory', ip: '10.0.2.1', port: 7000 }); // so that its expiry is an outage, not a trial
  await to.post('v1/ns/service', { serviceName: 'empty-service', groupName: 'DEFAULT_GROUP', protectThreshold: 0.5, metadata: '{"team":"platform"}' });
  await to.register(long.replace('.yaml', ''), '2001:db8:0:0:0:ff00:42:8329', 8443, { metadata: JSON.stringify({ 'a-key-with-a-long-name': 'and a value that is long as well, longer than a cell' }) }).catch(() => undefined);
  return to;
}

const zone = `@ MX 10 mail
@ TXT "v=spf1 ip4:192.0.2.0/24 include:mail.example.com include:newsletters.example.com -all"
www 300 A 192.0.2.7 ; pharos: weight=3
www A 10.0.0.7 ; pharos: networks=10.0.0.0/8
www AAAA 2001:db8::7 ; pharos: weight=0
*.dev CNAME www
db A 127.0.0.1 ; pharos: check=tcp:1
api TXT "alias" ; pharos: service=order-service
`;

/** Creates the DNS zone corp.example, with a view, an alias and a failing health check. */
export const seedZone = (to) => to.post('v3/admin/dns/zone/import', { zone: 'corp.example', content: zone });

/**
 * Waits until the SLA list contains text on every node. Each node samples the services once a second, and counts a
 * service as down only if it has seen the service serve. A test must therefore call this before it causes an outage.
 */
export const measured = (to, text, query = {}) =>
  onEveryNode(`the SLA list contains ${text}`, async () => (await to.get('v3/admin/governance/sla/list', query)).includes(text));
