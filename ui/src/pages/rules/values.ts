import type { RulesField, RulesKind } from '../../api/generated';
import { fromPairs, type Pair } from '../../form/values';

export type Members = Record<string, unknown>;

export const membersOf = (value: unknown): Members => (value && typeof value === 'object' && !Array.isArray(value) ? (value as Members) : {});
export const textOf = (value: unknown) => (value && typeof value === 'object' ? JSON.stringify(value) : String(value ?? ''));

/**
 * Splits a rule into the parts that a form merges separately, with their values as JSON. A list is a single part,
 * because its items have no identity.
 */
export const toParts = (root: RulesField, value: unknown): Pair[] =>
  Object.entries(root.item ? { rules: value } : membersOf(value)).flatMap(([key, part]) => (part === undefined ? [] : { key, value: JSON.stringify(part) }));

export function fromParts(root: RulesField, parts: Pair[]): unknown {
  const members: Members = Object.fromEntries(Object.entries(fromPairs(parts)).map(([key, text]) => [key, JSON.parse(text)]));
  return root.item ? members.rules : members;
}

/** Returns the label for a key from the server, or the key itself, because a newer server may send unknown keys. */
export const wordFor = (words: Record<string, string>, key: string) => words[key] ?? key;

/** Returns the fields of this object that the client reads. */
export function active(schema: RulesField, value: Members): RulesField[] {
  const effective = new Map<string, string>();
  return (schema.fields ?? []).filter((field) => {
    if (field.when && !field.when.in.includes(effective.get(field.when.field) ?? '')) return false;
    effective.set(field.name, textOf(value[field.name] ?? field.default));
    return true;
  });
}

/** Returns the initial value for a schema. */
export function initial(schema: RulesField): unknown {
  if (schema.short) return '';
  if (schema.item) return [initial(schema.item)];
  if (!schema.fields) return schema.default;
  return Object.fromEntries(
    active(schema, {})
      .filter((field) => field.required || field.options)
      .map((field) => [field.name, initial(field)]),
  );
}

/**
 * Sets one member and removes the members that become inactive as a result. All other members are preserved, including
 * unknown ones.
 */
export function withMember(schema: RulesField, value: Members, name: string, member: unknown): Members {
  const next = { ...value, [name]: member };
  const [before, after] = [active(schema, value), active(schema, next)];
  for (const field of before) if (!after.includes(field)) delete next[field.name];
  for (const field of after) if (!before.includes(field) && field.required) next[field.name] ??= initial(field);
  return next;
}

/**
 * Parses a number from user input. Text that is not a number, or would lose precision, is returned unchanged for the
 * server to validate.
 */
export const numberOf = (text: string) =>
  /^-?(\d+\.?\d*|\.\d+)$/.test(text.trim()) && Math.abs(Number(text)) <= Number.MAX_SAFE_INTEGER ? Number(text) : text;

/** Returns the data ID that the client reads. The data ID of a Dubbo service always has two colons. */
export function dataIdOf(kind: RulesKind, target: string, isInterface: boolean): string {
  const name = target.trim();
  if (!name || kind.suffixes.some((suffix) => name.endsWith(suffix))) return name;
  return (isInterface ? `${name}::`.split(':', 3).join(':') : name) + kind.suffixes[0];
}
