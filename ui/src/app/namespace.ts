import { useQuery } from '@tanstack/react-query';
import { useLocation, useParams } from '@tanstack/react-router';
import { useEffect } from 'react';
import { listNamespaces, namespacesKey } from '../api/core';
import type { SystemNamespaceView } from '../api/generated';
import { displayNames, type NameOf } from '../lib/namespaces';
import { recall, remember } from '../lib/persist';
import { createStore, useStore } from '../lib/store';

const last = createStore(recall('ns', 'public'));

/** Returns the namespace in the URL or, on server-wide pages, the most recently used namespace. */
export function useNamespace(): string {
  const inQuery = useLocation({ select: ({ pathname, search }) => (pathname === '/changes' && (search as { ns?: string }).ns) || undefined });
  const { ns = inQuery } = useParams({ strict: false }) as { ns?: string };
  const remembered = useStore(last);
  useEffect(() => {
    if (ns && ns !== last.get()) chooseNamespace(ns);
  }, [ns]);
  return ns ?? remembered;
}

export function chooseNamespace(ns: string): void {
  last.set(ns);
  remember('ns', ns);
  const recent = [ns, ...recall<string[]>('ns.recent', []).filter((id) => id !== ns)];
  remember('ns.recent', recent.slice(0, 5));
}

/** Switches to the first visible namespace if the user cannot see the most recently used one. */
export function beginWhere(seen: string[]): void {
  if (seen.length && !seen.includes(last.get())) chooseNamespace([...seen].sort()[0]!);
}

export const useNamespaces = () => useQuery({ queryKey: namespacesKey, queryFn: listNamespaces, staleTime: 60_000 });

const noNamespaces: SystemNamespaceView[] = [];
const lookups = new WeakMap<SystemNamespaceView[], NameOf>(); // shared, because every row of a list needs the lookup

/** Returns a function that maps namespace IDs to display names. */
export function useNamespaceNames(): NameOf {
  const { data = noNamespaces } = useNamespaces();
  const nameOf = lookups.get(data) ?? displayNames(data);
  lookups.set(data, nameOf);
  return nameOf;
}

/** Returns the display name of a namespace. */
export const useNamespaceName = (id: string): string => useNamespaceNames()(id);

/** The display name of a namespace, as text. */
export function NamespaceName({ id }: { id: string | undefined }) {
  return useNamespaceNames()(id);
}

/** Returns the namespaces that the user can see, as options for a picker. */
export function useNamespaceOptions() {
  const nameOf = useNamespaceNames();
  return useNamespaces().data?.map(({ namespace }) => ({ value: namespace || 'public', label: nameOf(namespace) }));
}
