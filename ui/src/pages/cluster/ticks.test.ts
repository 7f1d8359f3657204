import { expect, test } from 'vitest';
import { ApiError } from '../../api/errors';
import type { LiveFigures } from '../../api/generated';
import { append, appendTick, oneNodeLoader } from './ticks';

const none: LiveFigures = { node: 'n', step: 5000, t: [], series: {}, units: {} };

test('the first ticks of a server that has just started are shown', () => {
  const one = append(none, 5000, { cpu: 0.5 }, 900)!;
  expect(one).toMatchObject({ t: [5000], series: { cpu: [0.5] } });
  const two = append(one, 10_000, { cpu: 0.6, memory: 7 }, 900)!;
  expect(two).toMatchObject({ t: [5000, 10_000], series: { cpu: [0.5, 0.6], memory: [null, 7] } });
  expect(append(two, 15_000, { cpu: 0.7 }, 900)!.series).toEqual({ cpu: [0.5, 0.6, 0.7], memory: [null, 7, null] });
});

test('what is older than the span goes, and a moment comes once', () => {
  let data: LiveFigures = none;
  for (let t = 5000; t <= 100_000; t += 5000) data = append(data, t, { cpu: t }, 30)!;
  expect(data.t).toEqual([75_000, 80_000, 85_000, 90_000, 95_000, 100_000]);
  expect(data.series.cpu).toEqual(data.t);
  expect(append(data, 100_000, { cpu: 1 }, 30)).toBe(data);
  expect(append(undefined, 1, {}, 30)).toBeUndefined();
});

test('a live sample of another node is ignored', () => {
  expect(appendTick(none, { node: 'other', t: 5000, values: { cpu: 1 } }, 900)).toBe(none);
  expect(appendTick(none, { node: 'n', t: 5000, values: { cpu: 1 } }, 900)?.t).toEqual([5000]);
});

test('repeated loads stay on one node until it is unreachable or a stream selects another', async () => {
  const receivers = ['a', 'b', 'c'];
  let down = '';
  const load = oneNodeLoader((_, node) => {
    if (node === down) return Promise.reject(new ApiError('GET', 'metrics', 503, 503, '', 'holder_unreachable', {}, undefined));
    return Promise.resolve({ ...none, node: node ?? receivers.shift()! });
  });
  const nodeOf = async (streamNode: string) => (await load('15m', streamNode)).node;
  expect([await nodeOf(''), await nodeOf('')]).toEqual(['a', 'a']);
  down = 'a';
  expect([await nodeOf(''), await nodeOf('')]).toEqual(['b', 'b']);
  expect(await nodeOf('c')).toBe('c');
});
