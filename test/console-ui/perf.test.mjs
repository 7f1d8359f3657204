// Tests the console's speed and memory use. `make timed` scales each time limit by a calibration workload measured at
// the same time, and uses the median of several attempts.
import assert from 'node:assert/strict';
import http from 'node:http';
import { after, test } from 'node:test';
import { settled, visit } from './browser.mjs';
import { follow } from './life.mjs';
import { long, target } from './need.mjs';
import { done, stage } from './stage.mjs';
import { eventually, median, timed } from './wait.mjs';

const on = stage();
const { skip, at } = on;
const untimed = skip || (!timed && target('timed'));
const moving = { reducedMotion: 'no-preference' }; // the default for most users
const ends = []; // functions that stop background clients
after(() => ends.forEach((end) => end()));

/** Checks the median of several attempts. Each attempt returns its duration as a fraction of its limit. */
async function judge(tries, attempt) {
  const shares = [];
  while (shares.length < tries) shares.push(await attempt());
  if (timed) assert.ok(median(shares) <= 1, `shares of the limit: ${shares.map((one) => one.toFixed(2))}`);
}

/** Returns the milliseconds that the page needs for a fixed calibration workload. */
const work = (page) => page.evaluate(() => {
  const from = performance.now();
  const words = Array.from({ length: 60_000 }, (_, i) => `word ${(i * 7919) % 60_000}`).sort();
  const box = document.body.appendChild(document.createElement('p'));
  for (const word of words.slice(0, 3000)) box.appendChild(document.createElement('b')).textContent = word;
  box.getBoundingClientRect();
  box.remove();
  return performance.now() - from;
});

test('speed: the config table appears within 2.5 s with 4x CPU throttling', { skip: untimed }, async () => {
  const page = await on.open(moving);
  await page.goto('about:blank');
  const devtools = await page.context().newCDPSession(page);
  await devtools.send('Emulation.setCPUThrottlingRate', { rate: 4 });
  const usual = 400; // calibration time in ms on a typical machine with 4x CPU throttling
  await judge(5, async () => {
    await page.goto('about:blank');
    const needs = await work(page);
    await page.goto(at('/ns/public/configs'));
    await page.locator('main tbody a', { hasText: 'order.yaml' }).waitFor();
    const took = await page.evaluate(() => performance.now());
    return took / (2500 * Math.max(1, needs / usual));
  });
  await done(page);
});

test('speed: the command palette opens within 100 ms of the shortcut', { skip: untimed }, async () => {
  const page = await on.open(moving);
  await visit(page, at('/overview'));
  const usual = 100; // calibration time in ms on a typical machine
  await judge(9, async () => {
    const needs = await work(page);
    // Measure in the page, from the keystroke to the first frame with the palette. Start observing before the
    // keystroke.
    await page.evaluate(() => {
      globalThis.shown = new Promise((told) => {
        addEventListener('keydown', ({ timeStamp }) => {
          const look = () => (document.querySelector('[role=dialog] [role=option]') ? told(performance.now() - timeStamp) : requestAnimationFrame(look));
          look();
        }, { capture: true, once: true });
      });
    });
    await page.keyboard.press('Control+k');
    const took = await page.evaluate(() => globalThis.shown);
    await page.keyboard.press('Escape');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    return took / (100 * Math.max(1, needs / usual));
  });
  await done(page);
});

test('speed: live updates use a single stream, and half an hour of updates leaks no memory', { skip }, async (context) => {
  // This proxy carries the event stream, and injects half an hour's worth of events.
  const streams = new Set();
  let answers = 0;
  let repeat = () => undefined; // resends the last event, which is lost if the stream has just closed
  const proxy = http.createServer((question, answer) => {
    const asked = http.request({ host: '127.0.0.1', port: on.server.port, method: question.method, path: question.url, headers: question.headers }, (said) => {
      answer.writeHead(said.statusCode, said.headers);
      said.pipe(answer);
      if (/ext\/events/.test(question.url)) (streams.add(answer), repeat());
      if (/ext\/overview/.test(question.url)) said.on('end', () => answers++);
    });
    asked.on('error', () => answer.destroy());
    answer.on('close', () => (streams.delete(answer), asked.destroy()));
    question.pipe(asked);
  });
  await new Promise((ready) => proxy.listen(0, '127.0.0.1', ready));
  proxy.unref();
  const page = await on.open(moving);
  await visit(page, `http://127.0.0.1:${proxy.address().port}/nacos/#/overview`);
  await page.getByText('Live', { exact: true }).waitFor();
  const say = (event, data) => streams.forEach((stream) => stream.write(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`));
  const devtools = await page.context().newCDPSession(page);
  const heap = async () => {
    for (let i = 0; i < 2; i++) await devtools.send('HeapProfiler.collectGarbage');
    return (await devtools.send('Runtime.getHeapUsage')).usedSize;
  };
  let t = Date.now();
  let seq = 1e9;
  const minutes = async (count) => {
    for (let i = 0; i < count * 4; i++) {
      for (let k = 0; k < 3; k++) say('tick', { t: (t += 5000), values: { 'http.rate': 100 * Math.random(), 'http.millis': Math.random(), clients: i, instances: 9, cpu: 0.1, memory: 1e8, goroutines: 100 } });
      const earlier = answers;
      repeat = () => say('invalidate', { seq: ++seq, topics: ['services/public', 'configs/public', 'nodes'] });
      repeat();
      await eventually('the page asks again', () => answers > earlier);
    }
    await settled(page);
  };
  const [warming, measured] = timed || long ? [5, 30] : [0, 1];
  await minutes(warming); // warm up: code loaded and compiled for the first events stays on the heap
  const before = await heap();
  await minutes(measured);
  const grown = ((await heap()) - before) / 1024 / 1024;
  context.diagnostic(`${grown.toFixed(1)} MB more after ${measured} min`);
  assert.equal(streams.size, 1);
  if (timed) assert.ok(grown < 10);
  await done(page);
  proxy.closeAllConnections();
  proxy.close();
});

// topology.test.mjs tests the same behavior with 300 services.
test('speed: a topology of 2,000 services renders a readable subset, and dragging is smooth', { skip: skip || (!timed && !long && target('test-long')) }, async () => {
  await on.to.post('v1/console/namespaces', { customNamespaceId: 'town', namespaceName: 'Town' });
  const waiting = Array.from({ length: 2000 }, (_, i) => `town-${i}`);
  await Promise.all(Array.from({ length: 16 }, async () => {
    for (let name = waiting.pop(); name; name = waiting.pop()) await on.to.register(name, '10.9.9.9', 80, { namespaceId: 'town' });
  }));
  ends.push(await follow(on.server.local, '', Array.from({ length: 200 }, (_, i) => `town-${i}`), { namespaceId: 'town', app: 'all' }));
  const page = await on.open(moving);
  await page.goto('about:blank');
  // Returns the frame intervals during a mouse drag, which ends away from its start.
  const frames = async (x, y) => {
    await page.evaluate(() => {
      globalThis.drawn = [];
      const note = (now) => (globalThis.drawn.push(now), requestAnimationFrame(note));
      requestAnimationFrame(note);
    });
    await page.mouse.move(x, y);
    await page.mouse.down();
    for (let i = 0; i < 5; i++) await page.mouse.move(x + (i % 2 ? 0 : 120), y + (i % 2 ? 0 : 60), { steps: 12 });
    await page.mouse.up();
    return page.evaluate(() => globalThis.drawn.slice(1).map((now, i) => now - globalThis.drawn[i]));
  };
  const empty = median(await frames(300, 300));
  await page.goto(at('/ns/town/topology'));
  await page.locator('[data-node]').first().waitFor();
  await settled(page);
  const nodes = await page.locator('[data-node]').count();
  assert.ok(nodes > 100 && nodes <= 150, `${nodes} nodes`);
  const drawing = page.getByTestId('topology');
  const place = () => drawing.locator('> g').getAttribute('transform');
  const box = await drawing.boundingBox();
  const from = await place();
  await judge(timed ? 5 : 1, async () => median(await frames(box.x + 5, box.y + 5)) / (2 * Math.max(empty, 1000 / 60)));
  assert.notEqual(await place(), from);
  await done(page);
});
