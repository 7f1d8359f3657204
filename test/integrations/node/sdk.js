// Drives the naming and config clients of the nacos npm package.
'use strict';

const { NacosNamingClient, NacosConfigClient } = require('nacos');

const { NACOS_ADDR, NACOS_USERNAME: username, NACOS_PASSWORD: password, NAME, PORT } = process.env;
const GROUP = 'DEFAULT_GROUP';
const say = (...words) => console.log([ '@', ...words ].join(' '));

async function main() {
  say('version', require('nacos/package.json').version);

  const logger = { debug() {}, info() {}, warn: console.error, error: console.error };
  const naming = new NacosNamingClient({ logger, serverList: NACOS_ADDR, namespace: 'public', username, password });
  naming.on('error', console.error);
  await naming.ready();
  await naming.registerInstance(NAME, { ip: '127.0.0.1', port: Number(PORT) });
  say('registered', GROUP, NAME);
  say('watching', GROUP, `${NAME}-peer`);
  naming.subscribe(`${NAME}-peer`, hosts => say('instances', hosts.map(h => h.port).sort((a, b) => a - b)));

  const configs = new NacosConfigClient({ serverAddr: NACOS_ADDR, username, password });
  configs.on('error', console.error);
  await configs.ready();
  say('listening', GROUP, NAME);
  configs.subscribe({ dataId: NAME, group: GROUP }, content => say('config', content));

  say('ready');
  process.stdin.on('end', () => process.exit()).resume();
}

main();
