import type { Namespace } from '../api/types';

/** Returns the display name for a namespace ID. An empty ID means public. */
export type NameOf = (id: string | undefined) => string;

/** Builds a lookup of display names. An unknown namespace is shown by its ID, and a name that is not unique is followed by the ID. */
export function displayNames(all: Pick<Namespace, 'namespace' | 'namespaceShowName'>[]): NameOf {
  const names = new Map(all.map((one) => [one.namespace || 'public', one.namespaceShowName]));
  const uses = new Map<string, number>();
  for (const name of names.values()) uses.set(name, (uses.get(name) ?? 0) + 1);
  return (given) => {
    const id = given || 'public';
    const name = names.get(id) || id;
    return name === id || uses.get(name) === 1 ? name : `${name} (${id})`;
  };
}
