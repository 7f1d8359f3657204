import { expect, test } from 'vitest';
import { md5 } from './md5';

test('the digest is correct for UTF-8, and on both sides of a block boundary', () => {
  expect(['', '名称: 值', 'a'.repeat(55), 'a'.repeat(56), 'a'.repeat(1000)].map(md5)).toEqual([
    'd41d8cd98f00b204e9800998ecf8427e',
    '313eb583630a693aafc1018f3cc4c0ce',
    'ef1772b6dff9a122358552954ad0df65',
    '3b0c8ac703f828b04c6c197006d17218',
    'cabe45dcc9ae5b66ba86600cca6b8ba8',
  ]);
});
