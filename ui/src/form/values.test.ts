import { expect, test } from 'vitest';
import { changesOf, itemsOf, merge, pairChanges, toPairs, trimmed } from './values';

const base = { weight: '1', enabled: true, secret: '', metadata: toPairs({ role: 'primary', gray: 'true', padded: ' x ' }) };

test('only changed text is trimmed, and never a raw field', () => {
  const typed = { ...base, weight: ' 2 ', secret: ' s ', metadata: [...base.metadata, { key: ' zone ', value: 'a ' }] };
  expect(trimmed(base, typed, ['secret'])).toEqual({ ...typed, weight: '2', metadata: [...base.metadata, { key: 'zone', value: 'a' }] });
});

test('the order of pairs and blank rows are not changes', () => {
  expect(changesOf(base, { ...base, metadata: [...base.metadata.toReversed(), { key: '', value: '' }] })).toEqual({});
});

test('a renamed key is a removal and an addition', () => {
  expect(pairChanges(toPairs({ a: '1', b: '2' }), toPairs({ b: '2', constructor: '1' }))).toEqual({ set: { constructor: '1' }, removed: ['a'] });
});

test('a merge keeps the changes of both sides', () => {
  const mine = { ...base, enabled: false, metadata: toPairs({ role: 'primary', padded: ' x ' }) };
  const theirs = { ...base, weight: '0', metadata: [...base.metadata, { key: 'version', value: '2' }] };
  expect(merge(base, mine, theirs)).toEqual({
    values: { weight: '0', enabled: false, secret: '', metadata: toPairs({ role: 'primary', padded: ' x ', version: '2' }) },
    conflicts: [],
  });
});

test('a merge reports different changes to the same field or key', () => {
  const mine = { ...base, weight: '2', enabled: false, metadata: toPairs({ role: 'primary', padded: ' x ' }) };
  const theirs = { ...base, weight: '0', enabled: false, metadata: toPairs({ role: 'primary', gray: 'false', padded: ' x ' }) };
  expect(merge(base, mine, theirs).conflicts).toEqual([
    { field: 'weight', mine: '2', theirs: '0' },
    { field: 'metadata', key: 'gray', mine: undefined, theirs: 'false' },
  ]);
});

test('a list loses its spaces, blanks and repeats', () => {
  expect(itemsOf('red, blue，red,')).toEqual(['red', 'blue']);
});
