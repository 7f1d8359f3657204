import { expect, test } from 'vitest';
import { countChanges, lineDiff } from './hunks';
import { md5 } from './md5';

const apply = (a: string[], b: string[]) => {
  const out: string[] = [];
  let at = 0;
  for (const h of lineDiff(a, b)) {
    out.push(...a.slice(at, h.fromA), ...b.slice(h.fromB, h.toB));
    at = h.toA;
  }
  return [...out, ...a.slice(at)];
};

test('a diff turns one text into the other', () => {
  let seed = 1;
  const next = (n: number) => {
    seed = (seed * 48271) % 2147483647;
    return seed % n;
  };
  for (let round = 0; round < 500; round++) {
    const a = Array.from({ length: next(12) }, () => 'abc'[next(3)]!);
    const b = Array.from({ length: next(12) }, () => 'abc'[next(3)]!);
    expect(apply(a, b)).toEqual(b);
  }
  expect(countChanges('a\nb\nc', 'a\nx\nc\nd')).toEqual({ added: 2, removed: 1 });
  expect(countChanges('', 'a\nb')).toEqual({ added: 2, removed: 0 });
  expect(countChanges('a\nb\n', '')).toEqual({ added: 0, removed: 2 });
});

test('a diff of more distinct lines than there are characters is still correct', () => {
  const a = Array.from({ length: 70_000 }, (_, i) => `key${i}`);
  const b = ['first', ...a.slice(1, -1), 'last'];
  expect(apply(a, b).join()).toBe(b.join());
  expect(lineDiff(a, a.with(60_000, 'x'))).toEqual([{ fromA: 60_000, toA: 60_001, fromB: 60_000, toB: 60_001 }]);
});

test('md5 of known texts', () => {
  expect(md5('')).toBe('d41d8cd98f00b204e9800998ecf8427e');
  expect(md5('needle: 1')).toBe('d1fe852c5686171423ce18c68a8a7e7f');
  expect(md5('配置'.repeat(40))).toHaveLength(32);
  expect(md5('a'.repeat(64))).toBe('014842d480b571495a4a0363793f7367');
});
