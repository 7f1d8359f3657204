// The state of the namespace selector. The header always names the namespaces that the page shows.
import { useLocation } from '@tanstack/react-router';
import { recall, remember } from '../lib/persist';
import { createStore, useStore } from '../lib/store';
import { isEverywhere } from './everywhere';
import { useNamespace, useNamespaces } from './namespace';
import type { Search } from './query';

/** The current namespace, the pinned namespaces, or all of them. */
export type Extent = 'one' | 'pinned' | 'all';

function persisted<T>(key: string, initial: T) {
  const store = createStore(recall(key, initial));
  store.subscribe(() => remember(key, store.get()));
  return store;
}

/** The user's last choice in the selector. Overview shows it, and the navigation opens lists and Changes with it. */
export const extent = persisted<Extent>('ns.extent', 'all');

export const pinned = persisted<string[]>('ns.starred', []);

/** Returns the namespaces that Overview shows. An empty list means all namespaces. */
export function useSelectedNamespaces(): string[] {
  const { data } = useNamespaces();
  const ids = { one: [useNamespace()], pinned: useStore(pinned), all: [] }[useStore(extent)];
  // A deleted or inaccessible namespace would look healthy.
  return ids.filter((id) => !data || data.some(({ namespace }) => (namespace || 'public') === id));
}

/** Reports whether a path is a list that can cover all namespaces. */
export const isList = (path: string) => /^\/ns\/[^/]+\/(configs|services|instances|clients|drafts)$/.test(path);

/** Returns the extent that the page shows, the extents that it offers, and its namespace if it shows only one. */
export function useScope(): { shown: Extent; offered: Extent[]; ns: string } {
  const { pathname, search: query } = useLocation();
  const search = query as Search;
  const ns = useNamespace();
  const selected = useSelectedNamespaces();
  const severalPinned = useStore(pinned).length > 1;
  if (pathname === '/overview') {
    const shown = selected.length > 1 ? 'pinned' : selected.length ? 'one' : 'all';
    return { shown, offered: severalPinned ? ['all', 'pinned', 'one'] : ['all', 'one'], ns: selected[0] ?? ns };
  }
  if (pathname === '/alarms' || pathname === '/keys' || (pathname === '/changes' && search.show === 'audit')) return { shown: 'all', offered: ['all'], ns };
  if (pathname === '/changes') return { shown: search.ns ? 'one' : 'all', offered: ['all', 'one'], ns };
  if (isList(pathname)) return { shown: isEverywhere(search) ? 'all' : 'one', offered: ['all', 'one'], ns };
  return { shown: 'one', offered: ['one'], ns: (pathname === '/timemachine' && search.namespace) || ns };
}
