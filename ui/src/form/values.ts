/** The values of a form. A list of pairs is compared and merged key by key, and any other value as a whole. */
export type Values = object;

export interface Pair {
  key: string;
  value: string;
}

export type Name<V> = keyof V & string;

/** A field, or one key of a list of pairs, that the user and someone else have changed in different ways. */
export interface Conflict {
  field: string;
  key?: string;
  mine: unknown;
  theirs: unknown;
}

export const toPairs = (map: Record<string, string> | null | undefined): Pair[] => Object.entries(map ?? {}).map(([key, value]) => ({ key, value }));

export const fromPairs = (pairs: Pair[]): Record<string, string> => Object.fromEntries(pairs.filter((pair) => pair.key).map((pair) => [pair.key, pair.value]));

/** Splits a comma-separated list, and drops blank and repeated items. */
export const itemsOf = (text: string): string[] => [...new Set(text.split(/[,，]/).map((item) => item.trim()))].filter(Boolean);

const isPair = (item: unknown) => typeof item === 'object' && item !== null && Object.keys(item).sort().join() === 'key,value';

const arePairs = (...lists: unknown[]) => lists.every((list) => Array.isArray(list) && list.every(isPair)) && lists.flat().length > 0;

function same(a: unknown, b: unknown): boolean {
  if (!arePairs(a, b)) return JSON.stringify(a) === JSON.stringify(b);
  const { set, removed } = pairChanges(a as Pair[], b as Pair[]);
  return !removed.length && !Object.keys(set).length;
}

/** Returns the keys that after adds or changes, and those that it removes. */
export function pairChanges(before: Pair[], after: Pair[]): { set: Record<string, string>; removed: string[] } {
  const old = new Map(Object.entries(fromPairs(before)));
  const now = new Map(Object.entries(fromPairs(after)));
  return {
    set: Object.fromEntries([...now].filter(([key, value]) => old.get(key) !== value)),
    removed: [...old.keys()].filter((key) => !now.has(key)),
  };
}

function trimValue(value: unknown): unknown {
  if (typeof value === 'string') return value.trim();
  if (Array.isArray(value)) return value.map(trimValue);
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, trimValue(part)]));
}

// Trims the pairs that the user has changed, so that saving does not alter the others.
const trimPairs = (base: Pair[], pairs: Pair[]) =>
  pairs.map((pair) => (base.some((old) => old.key === pair.key && old.value === pair.value) ? pair : trimValue(pair)));

const namesOf = <V extends Values>(values: V) => Object.keys(values) as Name<V>[];

/** Trims all text that differs from base, except in the raw fields. */
export function trimmed<V extends Values>(base: V, values: V, raw: readonly Name<V>[] = []): V {
  const trim = (name: Name<V>) => {
    if (raw.includes(name) || same(base[name], values[name])) return values[name];
    return arePairs(base[name], values[name]) ? trimPairs(base[name] as Pair[], values[name] as Pair[]) : trimValue(values[name]);
  };
  return Object.fromEntries(namesOf(values).map((name) => [name, trim(name)])) as V;
}

/** Returns the fields of values that differ from base. */
export const changesOf = <V extends Values>(base: V, values: V): Partial<V> =>
  Object.fromEntries(Object.entries(values).filter(([name, value]) => !same(base[name as Name<V>], value))) as Partial<V>;

function mergePairs(field: string, [base, mine, theirs]: Pair[][], conflicts: Conflict[]): Pair[] {
  const { set, removed } = pairChanges(base!, mine!);
  const old = new Map(Object.entries(fromPairs(base!)));
  const merged = new Map(Object.entries(fromPairs(theirs!)));
  for (const [key, value] of [...Object.entries(set), ...removed.map((key) => [key, undefined] as const)]) {
    const stored = merged.get(key);
    if (stored !== old.get(key) && stored !== value) conflicts.push({ field, key, mine: value, theirs: stored });
    if (value === undefined) merged.delete(key);
    else merged.set(key, value);
  }
  return [...merged].map(([key, value]) => ({ key, value }));
}

/** Applies the changes from base to mine on top of theirs. In a conflict, the result has the value of mine. */
export function merge<V extends Values>(base: V, mine: V, theirs: V): { values: V; conflicts: Conflict[] } {
  const conflicts: Conflict[] = [];
  const mergeField = (field: Name<V>) => {
    const versions = [base[field], mine[field], theirs[field]];
    if (same(base[field], mine[field])) return theirs[field];
    if (arePairs(...versions)) return mergePairs(field, versions as Pair[][], conflicts);
    if (!same(theirs[field], base[field]) && !same(theirs[field], mine[field])) conflicts.push({ field, mine: mine[field], theirs: theirs[field] });
    return mine[field];
  };
  return { values: Object.fromEntries(namesOf(mine).map((field) => [field, mergeField(field)])) as V, conflicts };
}
