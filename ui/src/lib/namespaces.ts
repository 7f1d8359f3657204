import type { SystemNamespaceView } from '../api/generated';

/** Returns the display name for a namespace ID. An empty ID means public. */
export type NameOf = (id: string | undefined) => string;

/**
 * Builds a lookup of display names. A name that is not unique is followed by the ID. An unknown namespace is shown by
 * its ID, which is labeled if it looks like another namespace's name.
 */
export function displayNames(all: Pick<SystemNamespaceView, 'namespace' | 'namespaceShowName'>[]): NameOf {
  const names = new Map(all.map((one) => [one.namespace || 'public', one.namespaceShowName]));
  const uses = new Map<string, number>();
  for (const name of names.values()) uses.set(name, (uses.get(name) ?? 0) + 1);
  return (given) => {
    const id = given || 'public';
    if (!names.has(id) && uses.has(id)) return `ID "${id}"`;
    const name = names.get(id) || id;
    return name === id || uses.get(name) === 1 ? name : `${name} (${id})`;
  };
}
