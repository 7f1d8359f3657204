// Starts the usual installation: three nodes with the README's settings, and MySQL and nginx as in docs/production.md.
import { execFile, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { promisify } from 'node:util';
import { lacking, target } from '../console-ui/need.mjs';
import { follow } from '../console-ui/sdk.mjs';
import { freePorts, outsideAddress, root, startNode } from '../console-ui/server.mjs';
import { password } from '../console-ui/stage.mjs';
import { eventually, patience } from '../console-ui/wait.mjs';

const mysqld = process.env.PHAROS_TEST_MYSQLD;

/** Returns a skip reason if the installation cannot start. */
export const missing = () => (!mysqld && target('usual')) || (outsideAddress() === '127.0.0.1' && lacking('an address that is not loopback (scripts/alone)'));

const run = promisify(execFile);
const succeeds = (promise) => promise.then(() => true, () => false);
const read = (file) => readFileSync(path.join(root, file), 'utf8');
const firstBlock = (page, language) => new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 's').exec(read(page))[1];

const scratch = mkdtempSync(path.join(os.tmpdir(), 'pharos-usual-'));
const daemons = [];
process.once('exit', () => {
  for (const child of daemons) child.kill('SIGKILL');
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
});

/** Runs a program until this process exits, and waits until probe resolves. */
async function startDaemon(program, args, probe) {
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], env: { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` } });
  daemons.push(child);
  let log = '';
  child.stderr.on('data', (part) => (log += part)).unref();
  child.unref();
  await eventually(() => `${program} did not start:\n${log}`, () => succeeds(probe()));
}

/** Starts MySQL with the empty tables of Nacos 2.5.1. Its options only isolate it and save resources. */
async function startMySQL() {
  const [port] = await freePorts(1);
  const common = ['--no-defaults', `--socket=${scratch}/mysql.sock`];
  const options = [...common, `--datadir=${scratch}/mysql`, `--tmpdir=${scratch}`, `--user=${os.userInfo().username}`, '--secure-file-priv=NULL',
    '--innodb-redo-log-capacity=8M', '--innodb-flush-method=nosync', '--sync-binlog=0', '--performance-schema=OFF'];
  const sql = (input) => execFileSync(path.join(mysqld, '../mysql'), [...common, '-uroot', '-N', '--default-character-set=utf8mb4'], { input, encoding: 'utf8', stdio: 'pipe', timeout: patience }).trim();
  await run(mysqld, [...options, '--initialize-insecure'], { timeout: patience });
  await startDaemon(mysqld, [...options, `--port=${port}`, '--bind-address=127.0.0.1', '--skip-name-resolve', '--mysqlx=OFF'], async () => sql('SELECT 1'));
  const tables = read('persistence/testdata/mysql/nacos-2.5.1.sql').match(/^CREATE TABLE .*?^\).*?;$/gms);
  sql([firstBlock('docs/production.md', 'sql'), 'USE nacos;', ...tables].join('\n'));
  return { port, sql };
}

/** Starts nginx with the manual's short configuration for the ports, and returns its address. With buffersStreams, it holds back event streams. */
export async function startNginx(ports, { buffersStreams = false } = {}) {
  const directory = mkdtempSync(path.join(scratch, 'nginx-'));
  const address = `${outsideAddress()}:${(await freePorts(1))[0]}`;
  const remaining = [...ports];
  let site = firstBlock('docs/production.md', 'nginx').replace(/server \S+;/g, () => `server 127.0.0.1:${remaining.shift()};`).replace(/listen \d+/, `listen ${address}`)
    .replace(/access_log .*/, ''); // the tests read the access log of the http block
  // nginx passes on each chunk of an HTTP/1.1 response, even while it buffers.
  if (buffersStreams) site = site.replace('proxy_http_version 1.1;', 'proxy_http_version 1.0; proxy_ignore_headers X-Accel-Buffering;');
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path tmp;`).join(' ');
  writeFileSync(path.join(directory, 'nginx.conf'), `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
    http { ${paths} log_format upstreams '$upstream_addr $status $uri $sent_http_content_encoding'; access_log access.log upstreams; ${site} }`);
  const url = `http://${address}/nacos/`;
  await startDaemon('nginx', ['-p', directory, '-c', 'nginx.conf'], () => fetch(url, { method: 'HEAD' }));
  return { address, url, accessLog: () => readFileSync(path.join(directory, 'access.log'), 'utf8') };
}

/** Starts the installation. The result can be the server of a stage. */
export async function startInstallation() {
  const { port, sql } = await startMySQL();
  const ports = await freePorts(3);
  const settings = {
    ...Object.fromEntries(firstBlock('README.md', 'properties').replace(/[\d.]+:3306/, `127.0.0.1:${port}`).trim().split('\n').map((line) => line.split(/=(.*)/))),
    'nacos.member.list': ports.map((one) => `127.0.0.1:${one}`).join(),
    'pharos.auth.admin.password': password,
    'pharos.cluster.secret': crypto.randomUUID(),
    'pharos.doctor.min-free-disk': 0,
  };
  const startMember = (i) => startNode(settings, { ports: [ports[i], 0] });
  const nodes = await Promise.all([0, 1, 2].map(startMember));
  const nginx = await startNginx(ports);
  return {
    nginx,
    nodes,
    ports,
    sql,
    outside: nginx.url,
    /** Kills a node and deletes its data directory. */
    destroy: (i) => nodes[i].kill().then(nodes[i].stop),
    /** Starts an empty node at the same address, and waits until nginx uses it. */
    replace: async (i) => {
      nodes[i] = await startMember(i);
      const offset = nginx.accessLog().length;
      await eventually('nginx uses the new node', async () => (await fetch(nginx.url, { method: 'HEAD' })) && nginx.accessLog().includes(`:${ports[i]} 200 `, offset));
    },
    stop: () => Promise.all(nodes.map((node) => node.stop())),
  };
}

/** Starts a TCP relay to each port. The result has their addresses, and counts their connections. */
export async function startRelays(ports) {
  const relays = { addresses: [], connections: 0 };
  for (const port of ports) {
    const relay = net.createServer({ noDelay: true }, (client) => {
      relays.connections++;
      pipeline(client, net.connect({ port, host: '127.0.0.1', noDelay: true }), client, () => {});
    }).unref();
    await new Promise((listening) => relay.listen(0, '127.0.0.1', listening));
    relays.addresses.push(`127.0.0.1:${relay.address().port}`);
  }
  return relays;
}

/** Logs in with curl. The returned function sends one request with curl, and throws unless it succeeds. */
export async function logInWithCurl(base, username) {
  const curl = (method, endpoint, fields, ...options) => run('curl', [
    '-sS', '--fail-with-body', '--noproxy', '*', '-X', method, ...(['GET', 'DELETE'].includes(method) ? ['-G'] : []), ...options, base + endpoint,
    ...Object.entries(fields).flatMap(([key, value]) => ['--data-urlencode', `${key}=${value}`]),
  ], { timeout: patience }).then(({ stdout }) => stdout, (error) => Promise.reject(new Error(`${method} ${endpoint}: ${error.stderr}${error.stdout}`)));
  const { accessToken } = JSON.parse(await curl('POST', 'v1/auth/login', { username, password }));
  return (method, endpoint, fields = {}, ...options) => curl(method, endpoint, { accessToken, ...fields }, ...options);
}

/** Starts Application.java with the libraries that `make usual` downloads. Each command can run only once. */
export function startJava(address, username) {
  const home = mkdtempSync(path.join(scratch, 'java-'));
  const logging = path.join(home, 'logback.xml');
  writeFileSync(logging, '<configuration><statusListener class="ch.qos.logback.core.status.NopStatusListener"/></configuration>'); // reserves standard output for JSON
  const child = spawn('java', [
    '-Xmx256m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-XX:-UsePerfData', '-Dfile.encoding=UTF-8', '-Dstdout.encoding=UTF-8', `-Duser.home=${home}`, `-Dlogback.configurationFile=${logging}`,
    '-cp', path.join(root, '.bin/usual/*'), path.join(root, 'test/usual/Application.java'), address, username, password,
  ], { stdio: ['pipe', 'pipe', 'inherit'] });
  const java = follow(child);
  return { ...java, run: (command) => (child.stdin.write(`${command}\n`), java.until((message) => message.done === command)) };
}
