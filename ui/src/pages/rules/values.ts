import type { RuleKind, Schema } from '../../api/rules';

export type Members = Record<string, unknown>;

export const membersOf = (value: unknown): Members => (value && typeof value === 'object' && !Array.isArray(value) ? (value as Members) : {});
export const textOf = (value: unknown) => (value && typeof value === 'object' ? JSON.stringify(value) : String(value ?? ''));

/** The text for a key that the server chose. A newer server may have more than the console. */
export const wordFor = (words: Record<string, string>, key: string) => words[key] ?? key;

/** The fields that the client reads of this object. */
export function active(schema: Schema, value: Members): Schema[] {
  const effective = new Map<string, string>();
  return (schema.fields ?? []).filter((field) => {
    if (field.when && !field.when.in.includes(effective.get(field.when.field) ?? '')) return false;
    effective.set(field.name, textOf(value[field.name] ?? field.default));
    return true;
  });
}

/** What a new value starts as. */
export function initial(schema: Schema): unknown {
  if (schema.short) return '';
  if (schema.item) return [initial(schema.item)];
  if (!schema.fields) return schema.default;
  return Object.fromEntries(
    active(schema, {})
      .filter((field) => field.required || field.options)
      .map((field) => [field.name, initial(field)]),
  );
}

/** Sets one member, and drops those that lose their meaning by it. All others stay, known or not. */
export function withMember(schema: Schema, value: Members, name: string, member: unknown): Members {
  const next = { ...value, [name]: member };
  const [before, after] = [active(schema, value), active(schema, next)];
  for (const field of before) if (!after.includes(field)) delete next[field.name];
  for (const field of after) if (!before.includes(field) && field.required) next[field.name] ??= initial(field);
  return next;
}

/** A typed number. What is none, or would be rounded, stays text for the server to judge. */
export const numberOf = (text: string) =>
  /^-?(\d+\.?\d*|\.\d+)$/.test(text.trim()) && Math.abs(Number(text)) <= Number.MAX_SAFE_INTEGER ? Number(text) : text;

/** The data id under which the client looks. That of a Dubbo service always has two colons. */
export function dataIdOf(kind: RuleKind, target: string, isInterface: boolean): string {
  const name = target.trim();
  if (!name || kind.suffixes.some((suffix) => name.endsWith(suffix))) return name;
  return (isInterface ? `${name}::`.split(':', 3).join(':') : name) + kind.suffixes[0];
}
