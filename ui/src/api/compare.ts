import type { ConfigsComparison, ListsPair } from './generated';
import { get } from './http';
import type { Page } from './types';

export type PairState = 'different' | 'left' | 'right' | 'same';

export type StatedPair = ListsPair & { state: PairState };

interface CompareQuery {
  left: string;
  right: string;
  q?: string | undefined;
  state?: string | undefined;
  pageNo: number;
  pageSize: number;
}

export type ComparePage = Page<StatedPair> & Pick<ConfigsComparison, 'counts'>;

/** Fetches a page of the configs that differ between two namespaces or exist in only one. */
export async function compareNamespaces(q: CompareQuery, signal?: AbortSignal): Promise<ComparePage> {
  const found = await get('v3/console/ext/compare', { ...q }, signal);
  const stated = (state: PairState, pairs: ListsPair[]) => pairs.map((pair) => ({ ...pair, state }));
  return {
    ...found,
    pageItems: [
      ...stated('different', found.different),
      ...stated('left', found.onlyLeft),
      ...stated('right', found.onlyRight),
      ...stated('same', found.equal),
    ],
  };
}
