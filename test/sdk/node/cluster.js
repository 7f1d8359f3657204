// Checks that a client of a three-node cluster keeps working while each node fails in turn.
'use strict';

const assert = require('assert');
const { setTimeout: pause } = require('timers/promises');
const naming = require('./naming');
const config = require('./config');
const { server } = require('./report');
const { eventually, within } = require('./wait');

const SERVICE = 'sdk-cluster';
const VISITED = 'sdk-visited';
const DATA_ID = 'sdk-watched.yaml';
const LOSS = 8000; // ms to call while a node is down; exceeds the failure detection time
const BACK = 3000;
const SLOW = 3000; // the shortest SDK timeout
const BEHIND = within(1000); // maximum staleness of a read from another node
const FIRST = within(10000);
const TOLD = within(15000);

// unhurried retries a call that timed out, which can happen on a busy machine. A call that fails sooner was rejected.
const unhurried = call => eventually(within(0), call, (_, took) => took >= SLOW);

async function run(report) {
  let n, c;
  let version = 0;
  let empty = 0;
  let told = '';
  const content = () => `v: ${version}`;
  // The SDK returns its cached list, and selectInstances filters it to healthy instances.
  const listed = async () => {
    const hosts = await n.selectInstances(SERVICE, 'DEFAULT_GROUP', '', true, true);
    assert.strictEqual(hosts.length, 2, `listed are ${JSON.stringify(hosts)}`);
  };
  const publish = async () => {
    version++;
    assert.strictEqual(await c.publishSingle(DATA_ID, config.GROUP, content()), true);
    await eventually(BEHIND, () => config.reads(c, DATA_ID, content()));
  };
  const visit = async () => {
    await n.registerInstance(VISITED, naming.instance(9003));
    await n.deregisterInstance(VISITED, naming.instance(9003));
  };
  const during = async (what, limit) => {
    await report.ask(what);
    const began = performance.now();
    let slowest = 0;
    let calls = 0;
    while (performance.now() - began < limit) {
      for (const [ name, call ] of Object.entries({ publish, listed, register: visit })) {
        const at = performance.now();
        try {
          await unhurried(call);
        } catch (err) {
          throw new Error(`${name}, ${(at - began).toFixed(0)} ms after it, call ${calls}: ${err.message}`);
        }
        slowest = Math.max(slowest, performance.now() - at);
        calls++;
      }
      await pause(200);
    }
    return `${calls} rounds of calls, the slowest ${slowest.toFixed(0)} ms`;
  };

  if (!await report.check('register', async () => {
    n = await naming.client();
    await n.registerInstance(SERVICE, naming.instance(9001));
    await n.registerInstance(SERVICE, naming.instance(9002));
    n.subscribe(SERVICE, hosts => { if (!hosts.length) empty++; });
    await eventually(FIRST, listed);
    empty = 0; // ignore empty lists from before the first complete list
  })) return;
  if (!await report.check('publish', async () => {
    c = await config.client();
    await publish();
    c.subscribe({ dataId: DATA_ID, group: config.GROUP }, text => { told = text; });
  })) return;
  for (let node = 1; node <= server.split(',').length; node++) {
    await report.check(`node ${node} lost`, () => during(`kill ${node}`, LOSS));
    await report.check(`node ${node} back`, () => during(`start ${node}`, BACK));
  }
  await report.check('listener told', async () => {
    await publish();
    await eventually(TOLD, async () => assert.strictEqual(told, content()));
  });
  await report.check('never an empty list', async () => assert.strictEqual(empty, 0, `told of an empty list ${empty} times`));
  await report.check('deregister', async () => { await n.deregisterInstance(SERVICE, naming.instance(9002)); });
}

module.exports = { run };
