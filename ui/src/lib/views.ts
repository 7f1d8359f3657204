/** A saved view: a named list filter. */
export interface View {
  name: string;
  search: Record<string, string>;
}

export const maxViews = 50;
export const maxViewName = 60;

/** Parses saved views from a stored value, skipping invalid entries. */
export function viewsOf(value: unknown): View[] {
  if (!Array.isArray(value)) return [];
  return value.slice(0, maxViews).flatMap((one: unknown): View[] => {
    const { name, search } = (one ?? {}) as Record<string, unknown>;
    if (typeof name !== 'string' || !name || typeof search !== 'object' || !search) return [];
    return [
      {
        name: name.slice(0, maxViewName),
        search: Object.fromEntries(Object.entries(search).filter((entry): entry is [string, string] => typeof entry[1] === 'string')),
      },
    ];
  });
}

/** Adds a view, replacing any view of the same name, and sorts the views by name. */
export function withView(views: View[], view: View): View[] {
  return [...views.filter((one) => one.name !== view.name), view].sort((a, b) => a.name.localeCompare(b.name));
}

/** Reports whether a view matches the URL search parameters in all of the given names. */
export const isView = (view: View, search: Record<string, string | undefined>, names: readonly string[]): boolean =>
  names.every((name) => (view.search[name] ?? '') === (search[name] ?? ''));
