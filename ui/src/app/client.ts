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
    mutations: { retry: false },
  },
});
