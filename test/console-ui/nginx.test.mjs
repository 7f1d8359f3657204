// The console behind a real nginx: with the manual's configuration, and with common mistakes.
// Pages use an address that is not loopback, so Chromium sends no Sec-Fetch-Site over plain HTTP.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { lacking } from './need.mjs';
import { api } from './seed.mjs';
import { freePorts, outsideAddress, root, startServer } from './server.mjs';
import { done, logIn, password, stage } from './stage.mjs';
import { eventually } from './wait.mjs';

const nginx = [...process.env.PATH.split(':'), '/usr/sbin'].map((directory) => path.join(directory, 'nginx')).find(existsSync);
const streamModule = nginx && path.join(nginx, '../../lib/nginx/modules/ngx_stream_module.so');

const settings = { 'nacos.core.auth.enabled': true, 'pharos.auth.admin.password': password };
const on = stage({
  settings,
  fill: async (server) => api(server.local, JSON.parse(await api(server.local).post('v1/auth/users/login', { username: 'nacos', password })).accessToken),
});
const skip = on.skip || (!(nginx && existsSync(streamModule)) && lacking('nginx (apt-get install nginx-light libnginx-mod-stream)'))
  || (outsideAddress() === '127.0.0.1' && lacking('an address that is not loopback (scripts/alone)'));

/** Returns the first code block in this language on a page of the manual, or the first one after a heading. */
const codeBlock = (page, language, heading = '') => new RegExp(`${heading}.*?\`\`\`${language}\n(.*?)\`\`\``, 's').exec(readFileSync(path.join(root, 'docs', page), 'utf8'))[1];

/** Runs the manual's configuration until the test ends, and returns the console's URL. If given, headers replaces its proxy_set_header lines. */
async function startNginx(t, { tls = false, headers, server = on.server } = {}) {
  const directory = mkdtempSync(path.join(os.tmpdir(), 'pharos-nginx-'));
  const [port] = await freePorts(1);
  let conf = codeBlock('production.md', 'nginx')
    .replace('user www-data;', 'daemon off; master_process off; pid nginx.pid;')
    .replace(/^include .*/m, `load_module ${streamModule};`)
    .replace(/^http \{/m, `$& ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path tmp;`).join(' ')}`)
    .replace('/var/log/nginx/error.log', 'stderr')
    .replace(/\/var\/log\/nginx|\/etc\/nginx/g, directory)
    .replace(/listen (\d+)/g, (_, listen) => `listen ${outsideAddress()}:${port + Number(listen) - 8848}`)
    .replace(/server \S+:(\d+);/g, (_, upstream) => `server 127.0.0.1:${server.port + Number(upstream) - 8848};`);
  if (tls) execFileSync('bash', ['-ec', codeBlock('secure.md', 'sh', '\n## TLS\n')], { cwd: directory, stdio: 'pipe' });
  else conf = conf.replace(/^ *ssl_.*\n| ssl\b/gm, '');
  if (headers !== undefined) conf = conf.replace(/^( *proxy_set_header .*\n)+/m, () => `${headers}\n`);
  writeFileSync(path.join(directory, 'nginx.conf'), conf);
  const child = spawn(nginx, ['-p', directory, '-c', 'nginx.conf'], { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  child.stderr.on('data', (part) => (log += part));
  const exited = once(child, 'exit');
  t.after(async () => {
    child.kill('SIGKILL');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  });
  await eventually(() => `nginx did not start:\n${log}`, () => fetch(`http://${outsideAddress()}:${port}/nacos/`).then(() => true, () => false));
  return { url: `${tls ? 'https' : 'http'}://${outsideAddress()}:${port}/nacos/`, accessLog: () => readFileSync(path.join(directory, 'access.log'), 'utf8') };
}

for (const [name, options] of Object.entries({
  'the manual’s configuration': { tls: true },
  'the manual’s configuration without TLS': {},
  'a bare proxy_pass that terminates TLS': { tls: true, headers: '' },
})) {
  test(`login and live updates work behind ${name}`, { skip }, async (t) => {
    const proxy = await startNginx(t, options);
    const page = await on.open({ ignoreHTTPSErrors: true, allow: [/^401 GET .*\/me$/] });
    await page.goto(`${proxy.url}#/ns/public/configs`);
    await logIn(page);
    await page.getByText('Live', { exact: true }).waitFor();
    const dataId = `live-${new URL(proxy.url).port}.txt`;
    await on.to.publish(dataId, 'hello', { type: 'text' });
    await page.getByRole('link', { name: dataId }).waitFor();
    await page.getByText('Live', { exact: true }).waitFor();
    const [cookie] = await page.context().cookies();
    if (options.headers === undefined) assert.equal(cookie.secure, Boolean(options.tls));
    assert.doesNotMatch(proxy.accessLog(), /\?/, 'the access log has a query string');
    await done(page);
  });
}

for (const [name, headers] of Object.entries({ 'a bare proxy_pass': '', 'Host $host on a non-default port': 'proxy_set_header Host $host;' })) {
  test(`behind ${name}, the login error and the log name the header to forward`, { skip }, async (t) => {
    const server = await startServer(settings); // a server logs the warning only once per minute
    t.after(server.stop);
    const proxy = await startNginx(t, { headers, server });
    const page = await on.open({ allow: [/^401 GET .*\/me$/, /^403 POST .*\/session$/] });
    await page.goto(proxy.url);
    await logIn(page);
    await page.getByRole('alert').getByText('proxy_set_header Host $http_host;').waitFor();
    await eventually('the log does not name the header', () => server.log.join('').includes('proxy_set_header Host $http_host;'));
    await done(page);
  });
}

test('a page of another origin cannot write through the proxy with the user’s session', { skip }, async (t) => {
  const proxy = await startNginx(t);
  const page = await on.open();
  await page.goto(`${proxy.url}#/ns/public/configs`);
  await logIn(page);
  await page.getByText('Live', { exact: true }).waitFor();
  // Another port of the same host is the same site, so the browser sends the cookie.
  const other = http.createServer((_, response) => response.setHeader('Content-Type', 'text/html').end('<!doctype html>')).listen(0, outsideAddress());
  t.after(() => (other.closeAllConnections(), other.close()));
  await once(other, 'listening');
  await page.goto(`http://${outsideAddress()}:${other.address().port}/`);
  const sent = await page.evaluate(async (url) => {
    const request = { method: 'POST', credentials: 'include', body: new URLSearchParams({ dataId: 'forged', groupName: 'G', content: 'x' }) };
    const send = (more) => fetch(url, { ...request, ...more }).then(() => true, () => false);
    return [await send({ mode: 'no-cors' }), await send({ headers: { 'X-Console': '1' } })];
  }, `${proxy.url}v3/console/ext/config/publish`);
  assert.equal(sent[1], false, 'the preflight request succeeded');
  await eventually('the write was not denied', () => /POST \S+\/config\/publish 403 /.test(proxy.accessLog()));
  await assert.rejects(on.to.get('v1/cs/configs', { dataId: 'forged', group: 'G' }), /: 404 /);
  await page.context().close();
});
