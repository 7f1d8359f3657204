import { expect, test } from 'vitest';
import { audienceOf, faultOf, listOf, toggled, spreadsFailure } from './audience';

test('a list of terms comes back from the form as it was', () => {
  const list = 'share:2.5,label:a/b=c=d,label:v=2,zone:hz,net:10.0.0.0/8,fe80::1';
  expect(listOf(audienceOf(list.split(',')))).toBe(list);
  expect(listOf(audienceOf(['10.0.0.1', 'share:10', ' share:5']))).toBe('share:10,10.0.0.1');
});

test('a kind that is on needs a sound value', () => {
  const faults = [{ share: '0' }, { share: '1.234' }, { share: '101' }, { label: 'v' }, { share: '5', zone: ' ' }, { share: '0.5', address: '::1' }].map(
    faultOf,
  );
  expect(faults).toEqual(['share', 'share', 'share', 'label', 'zone', undefined]);
});

test('a count excludes the other kinds', () => {
  expect(listOf(toggled({ share: '10', zone: 'hz' }, 'count', true))).toBe('count:1');
  expect(listOf(toggled({ count: '2' }, 'share', true))).toBe('share:10');
  expect([{ count: '0' }, { count: '1.5' }, { count: '3' }].map(faultOf)).toEqual(['count', 'count', undefined]);
});

test.each([
  ['more clients', 'share:20,zone:a', 50, 1, true],
  ['a higher percentage that selects no new listener yet', 'share:21', 20, 1, true],
  ['fewer but other clients', '10.0.0.9', 10, 2, true],
  ['a lower percentage', 'share:10', 10, 1, false],
  ['one of its clients', '10.0.0.1', 10, 1, false],
])('whether a failing rollout spreads with %s', (_, target, after, effects, spreads) => {
  const effect = {
    kind: 'config',
    name: 'a.yaml',
    action: 'rollout-update',
    before: '',
    after: '',
    attributes: [{ name: 'target', before: 'share:20', after: target }],
    traffic: [{ name: 'beta', before: 20, after }],
  };
  expect(spreadsFailure([{ ...effect, warnings: [{ key: 'canary_failing', message: '' }] }, effect].slice(0, effects))).toBe(spreads);
  expect(spreadsFailure([effect])).toBe(false);
});
