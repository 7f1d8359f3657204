import { expect, test } from 'vitest';
import { restoreEndings, withLF } from './endings';

test.each([
  ['a\nb\n', 'a\nx\nb\n', 'a\nx\nb\n'],
  ['a\r\nb\r\n', 'a\nx\nb\n', 'a\r\nx\r\nb\r\n'],
  ['a\rb', 'a\nb\nc', 'a\rb\rc'],
  ['a\r\nb\nc\r\nd\r\n', 'x\ny\nb\nd\ne', 'x\r\ny\r\nb\nd\r\ne'],
  ['a\nb\r\nc\n', 'b\nx\nc\n', 'b\r\nx\nc\n'],
])('an edit of %j keeps its line endings', (original, edited, want) => {
  expect(restoreEndings(original, edited)).toBe(want);
  expect(restoreEndings(original, withLF(original))).toBe(original);
});
