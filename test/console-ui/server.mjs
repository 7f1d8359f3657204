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

/** Returns the path in PHAROS_BIN or PHAROS_TEST_BINARY, or builds the binary from source. */
export function binary() {
  built ??= process.env.PHAROS_BIN || process.env.PHAROS_TEST_BINARY;
  if (!built) {
    built = path.join(root, '.bin', 'pharos-console-test');
    execFileSync('go', ['build', '-tags', 'nomsgpack', '-o', built, './cmd/pharos'], { cwd: root, stdio: 'inherit' });
  }
  return built;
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

/** Runs the binary and collects its output. end sends a signal and waits for the exit. */
function run(port, args) {
  const child = spawn(binary(), args, { stdio: ['ignore', 'pipe', 'pipe'], env: { ...process.env, PHAROS_OUTBOUND_ALLOW: outbound } });
  const log = [];
  const one = { port, log };
  running.add(one);
  child.once('exit', () => running.delete(one));
  // A failed test may not stop its server, so the server must neither block the test process from exiting nor outlive
  // it.
  for (const part of [child, child.stdout, child.stderr]) part.unref();
  process.once('exit', () => child.kill('SIGKILL'));
  child.stdout.on('data', (part) => log.push(String(part)));
  child.stderr.on('data', (part) => log.push(String(part)));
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
  const { child, log, end } = run(port, ['dev', '--demo', '--port', String(port)]);
  let printed = '';
  child.stdout.on('data', (part) => (printed += part));
  await ready(() => printed.includes('\n'), child, log);
  return { local: printed.split('\n')[0].replace(/\/?$/, '/'), log, stop: end };
}

/** Starts a server with the given settings. It serves the embedded console, or the files in PHAROS_CONSOLE_DIR. */
export async function startServer(settings = {}, known = {}) {
  const directory = known.directory ?? mkdtempSync(path.join(os.tmpdir(), 'pharos-console-'));
  const [port, consolePort] = known.ports ?? (await freePorts(2));
  const page = process.env.PHAROS_CONSOLE_DIR ? { 'pharos.console.dir': process.env.PHAROS_CONSOLE_DIR } : {};
  const all = { 'nacos.console.port': consolePort, ...page, ...settings };
  const args = ['--port', String(port), '--data', directory, ...(known.args ?? []), ...Object.entries(all).flatMap(([key, value]) => ['--set', `${key}=${value}`])];
  const { child, log, end } = run(port, args);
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
    code: () => /"code":"([\w-]+)"/.exec(log.join(''))?.[1] ?? '',
    end,
    kill: () => end('SIGKILL'),
    pause: () => child.kill('SIGSTOP'),
    resume: () => child.kill('SIGCONT'),
    restart: async () => {
      await end();
      return startServer(settings, { ...known, directory, ports: [port, consolePort] });
    },
    stop: async () => {
      await end();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

/** Starts a cluster. hostOf returns each node's IP address, and more has additional settings. Each node uses its port minus 1000 for peer traffic. */
export async function startCluster(size = 3, hostOf = () => '127.0.0.1', more = {}) {
  const ports = await freePorts(size);
  const settings = {
    'nacos.member.list': ports.map((port, i) => `${hostOf(i)}:${port}`).join(','),
    'pharos.cluster.secret': randomBytes(32).toString('base64'),
    'nacos.console.port': 0,
    ...more,
  };
  return Promise.all(ports.map((port, i) => startServer(settings, { host: hostOf(i), ports: [port, 0], args: ['--mode', 'cluster', '--bind', hostOf(i)] })));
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
