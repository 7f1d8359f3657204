// Source checks that the compiler does not perform.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { rollouts as en } from './i18n/en/rollouts';
import { causes, inChinese } from './i18n/zh/causes';
import { rollouts as zh } from './i18n/zh/rollouts';

const root = path.dirname(fileURLToPath(import.meta.url));
const read = (name) => readFileSync(path.join(root, name), 'utf8');
const names = readdirSync(root, { recursive: true }).filter((name) => /\.tsx?$/.test(name) && !/\.(d|test)\.ts$/.test(name));

// Returns the project files that a file imports, including dynamic and type-only imports.
function imports(name) {
  const found = [...read(name).matchAll(/^(?:import|export)\b[^'"]*'(\.[^']+)'|\bimport\('(\.[^']+)'\)/gm)];
  return found
    .map(([, now, later]) => path.join(path.dirname(name), now ?? later))
    .flatMap((at) => [`${at}.ts`, `${at}.tsx`, path.join(at, 'index.ts')].filter((file) => existsSync(path.join(root, file))));
}

const graph = new Map(names.map((name) => [name, imports(name)]));

test('no file imports itself through others', () => {
  const done = new Set();
  const circles = [];
  const visit = (name, trail) => {
    if (trail.includes(name)) circles.push([...trail.slice(trail.indexOf(name)), name].join(' → '));
    if (done.has(name) || trail.includes(name)) return;
    for (const next of graph.get(name)) visit(next, [...trail, name]);
    done.add(name);
  };
  for (const name of names) visit(name, []);
  expect(graph.get('main.tsx')).toContain('app/root.tsx');
  expect(circles).toEqual([]);
});

test('no page imports the router: there are hooks', () => {
  expect(names.filter((name) => name.startsWith('pages/') && graph.get(name).includes('app/router.tsx'))).toEqual([]);
});

test('why an instance is unhealthy is known as the server says it', () => {
  const server = ['service', 'controller']
    .flatMap((folder) =>
      readdirSync(path.join(root, '../..', folder), { recursive: true })
        .filter((name) => /(?<!_test)\.go$/.test(name))
        .map((name) => read(`../../${folder}/${name}`)),
    )
    .join('');
  const system = ['connection reset by peer', 'no route to host', 'network is unreachable', 'exit status %d'];
  expect(Object.keys(causes).filter((said) => !server.includes(said.replace(/^is /, '')))).toEqual(system);
  expect(inChinese('no heartbeat for 21 s')).toBe('已有 21 秒没有心跳');
  expect(inChinese('not checked: 10.0.1.1 is not in a network that is allowed for outbound connections (pharos.outbound.allow)')).toBe(
    '未检查：10.0.1.1 不在允许外发连接的网络中 (pharos.outbound.allow)',
  );
  expect(inChinese('HTTP 10.1.2.3:80: returned status 500')).toBe('HTTP 10.1.2.3:80: 返回状态码 500');
});

test('the details in the messages of a guard are translated', () => {
  const untried = /untriedMessage = "(.*)"/.exec(read('../../service/governance/rollout/config_warnings.go'))[1];
  const notFound = '(returned status 404); port 7031 does not serve this path, so set the health path to /manage/health and the health port to 7131 to match';
  for (const { guard } of [en, zh]) {
    expect(guard.causes.no_canary('', '', untried)).not.toMatch(/failed|故障/);
    expect(guard.causes.health_path('', '', notFound)).toMatch(/7031.*\/manage\/health.*7131/);
  }
});

test('every reason for a verdict or a pause is translated', () => {
  const reasons = [...read('../../service/governance/rollout/config_health.go').matchAll(/^\treason\w+ += "(\w+)"/gm)].map(([, reason]) => reason);
  for (const { guard } of [en, zh]) expect(Object.keys(guard.causes).sort()).toEqual(reasons.sort());
});
