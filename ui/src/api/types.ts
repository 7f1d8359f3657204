export interface Page<T> {
  totalCount: number;
  pageNumber: number;
  pagesAvailable: number;
  pageItems: T[];
}

/** Adds all=true to a query without a namespace, so that it covers all namespaces. */
export const everywhere = <Q extends { namespaceId: string }>(q: Q) => ({ ...q, ...(q.namespaceId ? {} : { all: true }) });

/** Reads the page number and page size from the URL search parameters. */
export function paging(search: Record<string, string | undefined>, size: number): { pageNo: number; pageSize: number } {
  return { pageNo: Math.max(1, Number(search.page) || 1), pageSize: Math.min(500, Math.max(1, Number(search.size) || size)) };
}
