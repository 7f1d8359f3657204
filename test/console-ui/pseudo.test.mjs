// Renders the console in a pseudo-locale whose strings are longer than in any real language. Remaining English text is
// missing from the message catalog, and truncated text has too little space.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { settled, visit } from './browser.mjs';
import { dialogs, leave } from './dialogs.mjs';
import { keepAlive } from './life.mjs';
import { seed, seedZone } from './seed.mjs';
import { done, stage } from './stage.mjs';
import { eventually } from './wait.mjs';

const on = stage({
  fill: async (server) => {
    const alive = [1, 2, 3].map((i) => ({ serviceName: 'order-service', ip: `10.0.0.${i}`, port: 8080, cluster: 'DEFAULT' }));
    const to = await seed(server.local);
    await seedZone(to);
    keepAlive(server.local, '', alive);
    // Wait for the instances without heartbeats to expire, so that page content does not depend on timing.
    await eventually('an alarm', async () => (await to.get('v3/console/ext/overview')).includes('has no serving instance'));
    return to;
  },
});
const { skip, at } = on;
const order = '/ns/public/configs/DEFAULT_GROUP/order.yaml';
const paths = ['/overview', '/ns/public/configs', order, `${order}?tab=history`, `${order}?tab=listeners`, `${order}?tab=gray`, `${order}?tab=code`, `${order}/edit`, '/ns/public/configs/new', '/ns/public/import', '/changes', '/keys', '/ns/public/drafts', '/ns/public/traffic', '/ns/public/callers', '/ns/public/clients?view=listeners', '/ns/public/services?view=sla', '/ns/public/services?view=owners', '/cluster/charts', '/teams', '/changes?ns=public&show=deleted', '/ns/public/services', '/ns/public/services/DEFAULT_GROUP/payment-service', '/ns/public/services/DEFAULT_GROUP/payment-service?tab=instances', '/ns/public/services/DEFAULT_GROUP/payment-service?tab=callers', '/ns/public/services/DEFAULT_GROUP/payment-service?tab=traffic', '/ns/public/services/DEFAULT_GROUP/payment-service?tab=changes', '/ns/public/instances', '/ns/public/clients', '/ns/public/topology', '/ns/public/samples', '/dns', '/dns/corp.example', '/cluster/nodes', '/cluster/switches', '/namespaces', '/compare?left=public&right=staging', '/access/users', '/access/applications', '/access/roles', '/access/permissions', '/changes?show=audit', '/server', '/settings', '/nowhere'];

// Text that is never translated: product, format and protocol names, units, and test data.
const data = [
  'Pharos', 'Nacos', 'Apache-2.0', 'MD5', 'SDK', 'CSV', 'DOT', 'JSON', 'HTTP', 'TCP', 'PING', 'MYSQL', 'REDIS', 'GRPC', 'MB', 'ms', 'public', 'Default Namespace', 'English', '(development version)',
  'Raft', 'Distro', 'curl', 'Java', 'Spring Cloud Alibaba', 'Go', 'Python', 'Node.js', 'C#', 'Sentinel', 'Dubbo',
  'text', 'json', 'xml', 'yaml', 'html', 'properties', 'toml', 'application.yaml', '/actuator/health',
  'DEFAULT_GROUP', 'DEFAULT', 'GATEWAY', 'WAREHOUSE', 'CANARY', 'A_GROUP_WITH_QUITE_A_LONG_NAME_TOO', 'Production', 'Staging', 'What customers see',
  'order.yaml', 'payment.json', 'logging.properties', 'routes.xml', 'removed.txt', 'order-service', 'payment-service', 'empty-service', 'inventory',
  'com.example.commerce.fulfilment.warehouse-allocation-service-with-a-very-long-name.production.eu-central-1', 'com.example.commerce', 'warehouse-allocation-service', 'order', 'payment', 'core', 'eu', 'one', 'two', 'three', 'four', 'five',
  'Ports and stores of the order service', 'A description that goes on for a while, to see what becomes of it in a narrow place',
  'a-key-with-a-long-name=and a value that is long as well, longer than a cell', 'version', 'zone', 'protocol', 'protocol=http', 'weight', 'weight=x', 'corp.example',
  'dev', 'staging', 'prod', 'platform', 'datasource.password', '2001:db8:0:0:0:ff00:42:8329', '2001:db8::ff00:42:8329',
];
// One-word names from the server, such as switch names, also count as data. The browser formats dates in English.
const dates = '(Mon|Tues|Wednes|Thurs|Fri|Satur|Sun)day|(Jan|Febr)(uary)?|Feb|Mar(ch)?|Apr(il)?|May|June?|July?|Aug(ust)?|Sept?(ember)?|(Octo|Novem|Decem)ber|Oct|Nov|Dec';

/** Returns the untranslated, truncated and overflowing text on the current page. */
function look(page) {
  return page.evaluate(([known, day]) => {
    const found = [];
    const escaped = known.toSorted((a, b) => b.length - a.length).map((one) => one.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'));
    const shortened = 'com[\\w.-]*…[\\w.-]*';
    const ours = new RegExp(`(?<![A-Za-z])(${[shortened, ...escaped, day, '[a-z]+[A-Z][A-Za-z]+', '[0-9a-f]{12}'].join('|')})(?![A-Za-z])`, 'g');
    // Exempt text: the editor has built-in strings, and the server supplies alarm texts and English setting
    // descriptions.
    const elsewhere = '.cm-editor, kbd, time, .font-mono, [data-server-text], #main[data-at="/server"] :is(section, td)';
    const raw = (text) => /[A-Za-z]{2}/.test(text.replace(ours, ''));
    const say = (what, element, text) => found.push(`${what}: ${element.tagName.toLowerCase()} “${text.trim().slice(0, 120)}”`);
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_ELEMENT | NodeFilter.SHOW_TEXT);
    for (let node = walker.nextNode(); node; node = walker.nextNode()) {
      const element = node.nodeType === Node.TEXT_NODE ? node.parentElement : node;
      if (element.closest(elsewhere)) continue;
      if (node !== element) {
        const text = element.querySelector(':scope > wbr') ? element.textContent : node.data; // <wbr> splits a name into several nodes
        if (raw(text)) say('English', element, text);
        continue;
      }
      for (const name of ['aria-label', 'title', 'placeholder', 'alt', 'aria-description']) if (raw(node.getAttribute(name) ?? '')) say(`English ${name}`, node, node.getAttribute(name));
      const { overflowX, textOverflow } = getComputedStyle(node);
      if (!node.textContent || node.clientWidth < 2 || node.scrollWidth <= node.clientWidth + 1 || node.closest('svg')) continue; // skip elements that are empty, invisible or not overflowing
      if (overflowX === 'hidden' && textOverflow !== 'ellipsis') say('cut off', node, node.textContent);
      if (overflowX === 'visible' && node.matches('th, td, button, label, dt, dd, h1, h2, li, p')) say('runs out', node, node.textContent);
    }
    return found;
  }, [data, dates]);
}

test('no page has untranslated or truncated text in the pseudo-locale', { skip }, async () => {
  const page = await on.open();
  await page.addInitScript(() => location.protocol.startsWith('http') && localStorage.setItem('nc.pseudo', 'true'));
  const found = [];
  for (const path of paths) {
    await visit(page, at(path));
    for (const one of await look(page)) found.push(`${path}: ${one}`);
  }
  assert.deepEqual(found, []);
  await done(page);
});

// The dialogs with the most text.
const wordy = ['config-filter', 'gray-start', 'edit-review', 'service-edit', 'instance-edit', 'cluster-edit', 'namespace-delete', 'permission-grant', 'switch-edit', 'record-new', 'help'];

test('no dialog has untranslated or truncated text in the pseudo-locale', { skip }, async () => {
  const page = await on.open();
  await page.addInitScript(() => location.protocol.startsWith('http') && localStorage.setItem('nc.pseudo', 'true'));
  const found = [];
  for (const name of wordy) {
    const { at: path, open } = dialogs[name];
    await visit(page, at(path));
    await open(page, on.to);
    await settled(page);
    for (const one of await look(page)) found.push(`${name}: ${one}`);
    await leave(page, dialogs[name]);
  }
  assert.deepEqual(found, []);
  await done(page);
});
