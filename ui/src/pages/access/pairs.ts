// A form merges a list of pairs key by key. It holds sets and maps as pairs, so that changes to different entries do not conflict.
import type { Pair } from '../../form/values';

export const toSet = (names: string[]): Pair[] => [...new Set(names)].map((key) => ({ key, value: '' }));

export const keysOf = (pairs: Pair[]) => pairs.map((pair) => pair.key);

export const valueAt = (pairs: Pair[], key: string) => pairs.find((pair) => pair.key === key)?.value;

/** Sets the value of a key, or removes the key if value is undefined. */
export const withPair = (pairs: Pair[], key: string, value: string | undefined): Pair[] => [
  ...pairs.filter((pair) => pair.key !== key),
  ...(value === undefined ? [] : [{ key, value }]),
];

export const without = (all: string[], some: string[]) => all.filter((one) => !some.includes(one));
