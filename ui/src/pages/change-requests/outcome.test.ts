import { expect, test } from 'vitest';
import { outcomeOf } from './outcome';

const write = { kind: 'gray', grayName: 'beta', md5: 'a' } as const;
const start = { ...write, draftId: 'd' };
const removal = { kind: 'gray_remove', grayName: 'beta', md5: '' } as const;
const promotion = { ...removal, promoted: true };

test.each<[string, Parameters<typeof outcomeOf>[1], string | undefined]>([
  ['an adjustment', [write, start, removal], 'running'],
  ['the end of another rollout', [{ ...removal, grayName: 'tag_x' }, start], 'running'],
  ['a promotion', [promotion, start], 'promoted'],
  ['a rollback and a second attempt', [promotion, write, removal, start], 'back'],
  ['the promotion of other content', [promotion, { ...write, md5: 'b' }, start], 'replaced'],
  ['its history expired', [removal], undefined],
])('the rollout of a change request after %s', (_, history, want) => {
  expect(outcomeOf('d', history)?.state).toBe(want);
});
