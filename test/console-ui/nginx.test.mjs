// The console behind a real nginx: with the manual's configuration, and with common variations.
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
  let conf = codeBlock('production.md', 'nginx', '\n## Load balancer\n')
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

/** Opens a page on another port of a host. That is the same site, so the browser sends the cookies. */
async function visitAnotherPort(t, page, host = outsideAddress()) {
  const other = http.createServer((_, response) => response.setHeader('Content-Type', 'text/html').end('<!doctype html>')).listen(0, host);
  t.after(() => (other.closeAllConnections(), other.close()));
  await once(other, 'listening');
  await page.goto(`http://${host}:${other.address().port}/`);
}

/** Posts a form from the page, without and then with X-Console. Returns the second status, or 'blocked' if the browser hides it. */
const post = (page, url, form) => page.evaluate(async ([url, form]) => {
  const request = { method: 'POST', credentials: 'include', body: new URLSearchParams(form) };
  const send = (more) => fetch(url, { ...request, ...more }).then((response) => response.status, () => 'blocked');
  await send({ mode: 'no-cors' });
  return send({ headers: { 'X-Console': '1' } });
}, [url, form]);

const permissiveCORS = `add_header Access-Control-Allow-Origin $http_origin always; add_header Access-Control-Allow-Credentials true always;
  add_header Access-Control-Allow-Headers $http_access_control_request_headers always; if ($request_method = OPTIONS) { return 204; }`;
const forged = { dataId: 'forged', group: 'G', groupName: 'G', content: 'x', expect: 'absent' };

for (const [name, headers, want] of [['a bare proxy_pass', '', 'blocked'], ['a proxy with permissive CORS headers', permissiveCORS, 401]]) {
  test(`behind ${name}, only the origin of the login can write with its session`, { skip }, async (t) => {
    const proxy = await startNginx(t, { headers });
    const publish = `${proxy.url}v3/console/ext/config/publish`;
    const page = await on.open();
    await page.goto(`${proxy.url}#/ns/public/configs`);
    await logIn(page);
    await page.getByText('Live', { exact: true }).waitFor();
    assert.equal(await post(page, publish, { ...forged, dataId: `own-${want}` }), 200);
    await visitAnotherPort(t, page);
    assert.equal(await post(page, publish, forged), want);
    await assert.rejects(on.to.get('v1/cs/configs', { dataId: 'forged', group: 'G' }), /: 404 /);
    await page.context().close();
  });
}

test('on a new server, a page of another origin can neither write nor create the first administrator', { skip }, async (t) => {
  const server = await startServer({ 'nacos.core.auth.enabled': 'false' });
  t.after(server.stop);
  const [bare, permissive] = [await startNginx(t, { headers: '', server }), await startNginx(t, { headers: permissiveCORS, server })];
  const page = await on.open();
  for (const host of [outsideAddress(), '127.0.0.1']) {
    await visitAnotherPort(t, page, host);
    for (const url of [server.local, bare.url]) {
      for (const endpoint of ['v1/cs/configs', 'v3/console/ext/config/publish', 'v1/auth/users/admin', 'v3/console/ext/setup']) {
        assert.equal(await post(page, url + endpoint, { ...forged, password }), 'blocked', endpoint);
      }
    }
    assert.equal(await post(page, `${permissive.url}v3/console/ext/setup`, { password }), 403);
  }
  await assert.rejects(api(server.local).get('v1/cs/configs', { dataId: 'forged', group: 'G' }), /: 404 /);
  await page.goto(bare.url);
  assert.equal(await post(page, `${bare.url}v3/console/ext/config/publish`, forged), 200, 'the console cannot write');
  await page.goto(server.local);
  assert.equal(await post(page, `${server.local}v3/console/ext/setup`, { password }), 200, 'an administrator exists');
  await page.context().close();
});

test('a login to a second server on the same host keeps the first session', { skip }, async (t) => {
  const server = await startServer(settings);
  t.after(server.stop);
  const proxies = [await startNginx(t, { headers: '' }), await startNginx(t, { headers: 'proxy_set_header Host $host;', server })];
  const page = await on.open();
  for (const proxy of proxies) {
    await page.goto(proxy.url);
    await logIn(page);
    await page.getByText('Live', { exact: true }).waitFor();
  }
  for (const proxy of proxies) {
    await page.goto(proxy.url);
    await page.getByText('Live', { exact: true }).waitFor();
    assert.equal(await post(page, `${proxy.url}v3/console/ext/config/publish`, { ...forged, dataId: 'two-servers' }), 200);
  }
  await page.context().close();
});

test('behind a bare proxy_pass, code samples name the address of the page', { skip }, async (t) => {
  const proxy = await startNginx(t, { headers: '' });
  const page = await on.open();
  await page.goto(`${proxy.url}#/ns/public/samples`);
  await logIn(page);
  await page.getByText(`server-addr: "${new URL(proxy.url).host}"`).waitFor();
  await page.getByText('this port plus 1000').waitFor();
  await page.context().close();
});
