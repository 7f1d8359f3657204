import { configKeys, configList, queryConfigs } from '../api/config';
import { client } from './client';
import type { Search } from './query';

/** Prefetches a page's data while its code is still loading. */
export function ahead(path: string, params: Record<string, string>, search: Search): void {
  if (path !== '/ns/$ns/configs') return;
  const q = configList(params.ns ?? 'public', search);
  void client.prefetchQuery({ queryKey: configKeys.list(q), queryFn: ({ signal }) => queryConfigs(q, signal) });
}
