// Simulates heartbeats, config listeners and subscribers for tests and screenshots, using only the public API.
import { createHash } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { gunzipSync } from 'node:zlib';

const md5 = (text) => createHash('md5').update(text).digest('hex');

/** Sends heartbeats for the instances until the returned function is called. */
export function keepAlive(base, token, instances) {
  const beat = () =>
    Promise.all(
      instances.map(({ serviceName, ip, port, groupName = 'DEFAULT_GROUP', namespaceId = 'public', ...rest }) => {
        const name = `${groupName}@@${serviceName}`;
        return fetch(`${base}v1/ns/instance/beat`, { method: 'PUT', headers: { accessToken: token }, body: new URLSearchParams({ namespaceId, serviceName: name, ip, port, beat: JSON.stringify({ serviceName: name, ip, port, cluster: 'DEFAULT', ...rest }) }) }).catch(() => undefined);
      }),
    );
  void beat();
  const timer = setInterval(() => void beat(), 4000).unref();
  return () => clearInterval(timer);
}

/** Long-polls a config as a client that has the given content, until signal is aborted. */
export function listen(base, token, { dataId, group = 'DEFAULT_GROUP', content, app, agent }, signal) {
  const headers = { 'Long-Pulling-Timeout': '30000', 'Client-AppName': app, 'User-Agent': agent, 'Client-Version': agent, accessToken: token };
  const again = () =>
    fetch(`${base}v1/cs/configs/listener`, { method: 'POST', headers, body: new URLSearchParams({ 'Listening-Configs': `${dataId}\u0002${group}\u0002${md5(content)}\u0001` }), signal }).then(
      () => !signal.aborted && setTimeout(() => void again(), 1000),
      () => undefined,
    );
  void again();
}

/** Subscribes like a 1.x client. The UDP port does not need a listener. */
export const subscribe = (base, token, { serviceName, app, agent, port }) =>
  fetch(`${base}v1/ns/instance/list?${new URLSearchParams({ serviceName, app, udpPort: port, clientIP: '127.0.0.1' })}`, { headers: { 'User-Agent': agent, accessToken: token } });

/** Starts a 1.x subscriber that acknowledges pushes and polls periodically. Returns a function that stops it. */
export async function follow(base, token, services, { app, ip = '127.0.0.1', namespaceId = 'public' }) {
  const socket = createSocket('udp4');
  socket.on('message', (pushed, from) => {
    const text = String(pushed[0] === 0x1f ? gunzipSync(pushed) : pushed);
    const [, at] = /"lastRefTime":"?(\d+)/.exec(text) ?? [];
    socket.send(JSON.stringify({ type: 'push-ack', lastRefTime: at, data: '' }), from.port, from.address);
  });
  await new Promise((done, fail) => socket.once('error', fail).bind(0, ip, done));
  const udpPort = socket.address().port;
  const headers = { 'User-Agent': 'Nacos-Java-Client:v1.4.6', accessToken: token };
  const ask = (serviceName) => fetch(`${base}v1/ns/instance/list?${new URLSearchParams({ serviceName, app, udpPort, clientIP: ip, namespaceId })}`, { headers }).then((answer) => answer.text());
  await Promise.all(services.map(ask));
  const again = setInterval(() => void Promise.all(services.map(ask)).catch(() => undefined), 5000);
  return () => (clearInterval(again), socket.close());
}
