// Runs the Pharos binary for the browser tests, with a temporary data directory and free ports.
import { execFileSync, spawn } from 'node:child_process';
import dgram from 'node:dgram';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually } from './wait.mjs';

export const root = path.dirname(path.dirname(path.dirname(fileURLToPath(import.meta.url))));

let built;

/** The running servers. */
export const running = new Set();

/** Whether startServer starts three nodes behind a proxy that sends each request to another node. */
export const proxyEnabled = Boolean(process.env.PHAROS_TEST_PROXY);

/** The servers that have started since watch.mjs last emptied this list. */
export const started = [];

/** Returns the path in PHAROS_BIN or PHAROS_TEST_BINARY, or builds the binary from source. */
export function binary() {
  built ??= process.env.PHAROS_BIN || process.env.PHAROS_TEST_BINARY;
  if (!built) {
    built = path.join(root, '.bin', 'pharos-console-test');
    execFileSync('go', ['build', '-tags', 'nomsgpack', '-o', built, './cmd/pharos'], { cwd: root, stdio: 'inherit' });
  }
  return built;
}

/** Builds the proxy, unless PHAROS_TEST_PROXY_BINARY has its path. */
function proxyBinary() {
  if (!process.env.PHAROS_TEST_PROXY_BINARY) {
    const file = path.join(root, '.bin', 'proxy');
    execFileSync('go', ['build', '-o', file, './test/support/proxy'], { cwd: root, stdio: 'inherit' });
    process.env.PHAROS_TEST_PROXY_BINARY = file;
  }
  return process.env.PHAROS_TEST_PROXY_BINARY;
}

/** Returns a non-loopback address of this machine, if it has one. Browsers do not treat it as a secure context. */
export function outsideAddress() {
  const found = Object.values(os.networkInterfaces()).flat().find((one) => one.family === 'IPv4' && !one.address.startsWith('127.'));
  return found?.address ?? '127.0.0.1';
}

const isFree = (port) =>
  new Promise((done) => {
    const probe = net.createServer();
    probe.once('error', () => done(false));
    probe.listen(port, () => probe.close(() => done(true)));
  });

/**
 * Reserves a port until this process exits by binding a UDP socket to it. Concurrent test files then avoid the port,
 * even while its server is stopped.
 */
const claim = (port) =>
  new Promise((done) => {
    const socket = dgram.createSocket('udp4').unref();
    socket.once('error', () => done(null));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => done(socket));
  });

/**
 * Returns free ports whose derived gRPC and peer ports are also free. The ports are below the ephemeral range, so they
 * are still free when a server restarts.
 */
export async function freePorts(count) {
  const offsets = [-1000, 0, 1000, 1001];
  const found = [];
  while (found.length < count) {
    const port = 21_000 + Math.floor(Math.random() * 9_000);
    const claims = await Promise.all(offsets.map((offset) => claim(port + offset)));
    const ours = claims.every(Boolean) && (await Promise.all(offsets.map((offset) => isFree(port + offset)))).every(Boolean);
    if (ours) found.push(port);
    else for (const socket of claims) socket?.close();
  }
  return found;
}

/** Returns a port for DNS. DNS needs UDP, which a reservation occupies, so the port is offset from a reserved port. */
export async function dnsPort() {
  const port = (await freePorts(1))[0] - 10_000;
  return (await isFree(port)) ? port : dnsPort();
}

const ready = (isReady, child, log) =>
  eventually(() => `the server did not start:\n${log.join('')}`, () => {
    if (child.exitCode !== null) throw new Error(`the server ended with ${child.exitCode}:\n${log.join('')}`);
    return isReady();
  });

/** Restricts the servers' health checks and pushes to this machine. */
const outbound = ['loopback', ...Object.values(os.networkInterfaces()).flat().filter((one) => !one.internal && !one.address.startsWith('fe80')).map((one) => one.address)].join();

/**
 * Runs the binary, or the proxy, and collects its output. end sends a signal and waits for the exit. optOut is the
 * reason why the server does not run behind the proxy.
 */
function run(port, args, { isProxy = false, optOut, sharedLog } = {}) {
  const child = spawn(isProxy ? proxyBinary() : binary(), args, { stdio: [isProxy ? 'pipe' : 'ignore', 'pipe', 'pipe'], env: { ...process.env, PHAROS_OUTBOUND_ALLOW: outbound } });
  const log = [];
  const one = { port, log, isProxy, optOut };
  running.add(one);
  started.push(one);
  child.once('exit', () => running.delete(one));
  // A failed test may not stop its server, so the server must neither block the test process from exiting nor outlive
  // it.
  for (const part of [child, child.stdin, child.stdout, child.stderr]) part?.unref();
  process.once('exit', () => child.kill('SIGKILL'));
  const collect = (part) => {
    log.push(String(part));
    sharedLog?.push(String(part));
  };
  child.stdout.on('data', collect);
  child.stderr.on('data', collect);
  const end = (signal = 'SIGTERM') => new Promise((done) => {
    if (child.exitCode !== null || child.signalCode) return done();
    child.ref();
    child.once('exit', done);
    child.kill(signal);
  });
  return { child, log, end };
}

/** Runs `pharos dev --demo`, and waits until it prints its URL. */
export async function startDemo() {
  const [port] = await freePorts(1);
  const { child, log, end } = run(port, ['dev', '--demo', '--port', String(port)], { optOut: 'runs pharos dev, which is always one node' });
  let printed = '';
  child.stdout.on('data', (part) => (printed += part));
  await ready(() => printed.includes('\n'), child, log);
  return { local: printed.split('\n')[0].replace(/\/?$/, '/'), log, stop: end };
}

const findSetupCode = (log) => /"code":"([\w-]+)"/.exec(log.join(''))?.[1] ?? '';

/**
 * Starts a server with the given settings, or three nodes behind the proxy if that is enabled. A test that controls a
 * process or asks about one node passes the reason as oneNode, which completes the sentence "The test …".
 */
export function startServer(settings = {}, { oneNode } = {}) {
  return proxyEnabled && !oneNode ? startBehindProxy(settings) : startNode(settings, { optOut: oneNode });
}

/**
 * Starts one process. It serves the embedded console, or the files in PHAROS_CONSOLE_DIR. Unless the settings select a
 * client mode, it runs in observe mode. An empty pharos.auth.mode selects the server's default.
 */
export async function startNode(settings = {}, known = {}) {
  const directory = known.directory ?? mkdtempSync(path.join(os.tmpdir(), 'pharos-console-'));
  const [port, consolePort] = known.ports ?? (await freePorts(2));
  const page = process.env.PHAROS_CONSOLE_DIR ? { 'pharos.console.dir': process.env.PHAROS_CONSOLE_DIR } : {};
  const mode = 'nacos.core.auth.enabled' in settings ? {} : { 'pharos.auth.mode': 'observe' };
  const all = { 'nacos.console.port': consolePort, ...page, ...mode, ...settings };
  if (all['pharos.auth.mode'] === '') delete all['pharos.auth.mode'];
  const args = ['--port', String(port), '--data', directory, ...(known.args ?? []), ...Object.entries(all).flatMap(([key, value]) => ['--set', `${key}=${value}`])];
  const { child, log, end } = run(port, args, known);
  const host = known.host ?? '127.0.0.1';
  const local = `http://${host}:${port}/nacos/`;
  await ready(() => fetch(`${local}v3/console/health/readiness`).then((answer) => answer.ok, () => false), child, log);
  return {
    host,
    port,
    consolePort,
    directory,
    log,
    local,
    outside: `http://${outsideAddress()}:${port}/nacos/`,
    code: () => findSetupCode(log),
    end,
    kill: () => end('SIGKILL'),
    pause: () => child.kill('SIGSTOP'),
    resume: () => child.kill('SIGCONT'),
    restart: async () => {
      await end();
      return startNode(settings, { ...known, directory, ports: [port, consolePort] });
    },
    stop: async () => {
      await end();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

/** Starts a cluster. hostOf returns each node's IP address, and more has additional settings. Each node uses its port minus 1000 for peer traffic. */
export async function startCluster(size = 3, hostOf = () => '127.0.0.1', more = {}) {
  return startMembers(await freePorts(size), hostOf, () => more);
}

function startMembers(ports, hostOf, settingsOf, sharedLog) {
  const settings = {
    'nacos.member.list': ports.map((port, i) => `${hostOf(i)}:${port}`).join(','),
    'pharos.cluster.secret': randomBytes(32).toString('base64'),
    'nacos.console.port': 0,
  };
  return Promise.all(ports.map((port, i) => startNode({ ...settings, ...settingsOf(i) }, { host: hostOf(i), ports: [port, 0], args: ['--mode', 'cluster', '--bind', hostOf(i)], sharedLog })));
}

/** Starts three nodes and the proxy. The result has the proxy's addresses and the output of all nodes, but no process. */
async function startBehindProxy(settings) {
  // Separate addresses let all nodes open the same DNS port. The first node receives the queries.
  const hosts = ['127.0.0.1', '127.0.200.2', '127.0.200.3'];
  const [[port, consolePort], ports, consolePorts] = [await freePorts(2), await freePorts(3), await freePorts(3)];
  const log = [];
  const nodes = await startMembers(ports, (i) => hosts[i], (i) => ({
    'nacos.core.protocol.raft.data.election_timeout_ms': 5000, // the default of Nacos tolerates a leader that stalls on a busy machine
    ...settings,
    'nacos.console.port': consolePorts[i],
    'nacos.naming.dns.bind-address': hosts[i],
  }), log);
  for (const node of nodes) {
    await eventually('all nodes are up', async () => (await (await fetch(`${node.local}actuator/prometheus`)).text()).includes('pharos_members{state="UP"} 3\n'));
  }
  const route = (protocol, from, to) => [protocol, `0.0.0.0:${from}`, ...to.map((one, i) => `${hosts[i]}:${one}`)].join();
  const proxy = run(port, [route('http', port, ports), route('tcp', port + 1000, ports.map((one) => one + 1000)), route('http', consolePort, consolePorts)], { isProxy: true });
  await ready(() => proxy.log.join('').includes('ready'), proxy.child, proxy.log);
  return {
    host: '127.0.0.1',
    port,
    consolePort,
    log,
    local: `http://127.0.0.1:${port}/nacos/`,
    outside: `http://${outsideAddress()}:${port}/nacos/`,
    code: () => findSetupCode(log),
    // A graceful shutdown would first hand over to the remaining nodes.
    stop: () => Promise.all([proxy.end(), ...nodes.map((node) => node.kill().then(node.stop))]),
  };
}

/**
 * Starts a proxy that serves the console under another path prefix. If holds returns true for a request, the proxy does
 * not forward it, and only holds can respond.
 */
export async function prefixProxy(port, prefix = '/ops/tools/x', holds = () => false) {
  const proxy = http.createServer((question, answer) => {
    if (!question.url.startsWith(`${prefix}/`)) {
      answer.writeHead(404).end();
      return;
    }
    if (holds(question.url.split('?')[0], question, answer)) return;
    const headers = { ...question.headers, 'x-forwarded-host': question.headers.host };
    const asked = http.request({ host: '127.0.0.1', port, method: question.method, path: question.url.replace(prefix, '/nacos'), headers }, (said) => {
      answer.writeHead(said.statusCode, said.headers);
      said.pipe(answer);
    });
    asked.on('error', () => answer.destroy());
    answer.on('close', () => asked.destroy());
    question.pipe(asked);
  });
  await new Promise((done) => proxy.listen(0, '127.0.0.1', done));
  proxy.unref(); // a failed test may not stop the proxy
  return { url: `http://127.0.0.1:${proxy.address().port}${prefix}/`, stop: () => (proxy.closeAllConnections(), proxy.close()) };
}
