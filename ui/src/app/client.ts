import { QueryClient } from '@tanstack/react-query';
import { ApiError } from '../api/errors';

/** The query cache. It retries a network error once, and never retries an error response. */
export const client = new QueryClient({
  defaultOptions: {
    queries: {
      staleTime: 5000,
      gcTime: 120_000,
      refetchOnWindowFocus: true,
      retry: (failures, error) => !(error instanceof ApiError) && failures < 1,
    },
    mutations: { retry: false, networkMode: 'always' }, // offline, a write must fail instead of waiting
  },
});

// TanStack Query ignores an invalidation during a query's first fetch, whose response may predate the change.
client.getQueryCache().subscribe((event) => {
  if (event.type !== 'updated' || event.action.type !== 'invalidate') return;
  const { state, promise, queryKey } = event.query;
  if (state.data !== undefined) return;
  void promise?.then(() => client.invalidateQueries({ queryKey, exact: true })).catch(() => undefined); // the query reports its own error
});
