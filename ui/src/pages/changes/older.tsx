import type { InfiniteData, UseInfiniteQueryResult } from '@tanstack/react-query';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';

const maxPagesPerClick = 25;

/** Loads older history. The server examines a limited number of rows for each page, so the button skips empty pages. */
export function ShowOlder({ query }: { query: UseInfiniteQueryResult<InfiniteData<{ items?: unknown[] | null }>> }) {
  const t = useT();
  const load = async () => {
    for (let i = 0; i < maxPagesPerClick; i++) {
      const { data, hasNextPage, isError } = await query.fetchNextPage();
      if (isError || !hasNextPage || data?.pages.at(-1)?.items?.length) return;
    }
  };
  if (!query.hasNextPage) return null;
  return (
    <div className="flex flex-wrap items-center justify-center gap-3 border-t border-line p-3">
      {!query.data?.pages.at(-1)?.items?.length && <p className="text-sm text-fg-2">{t.history.unsearched}</p>}
      <Button busy={query.isFetchingNextPage} onClick={() => void load()}>
        {t.history.older}
      </Button>
    </div>
  );
}
