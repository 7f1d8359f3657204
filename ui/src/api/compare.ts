import { get } from './http';
import type { AttributeChange } from './preview';
import type { Page } from './types';

export type PairState = 'different' | 'left' | 'right' | 'same';

/** A config on one side of a namespace comparison. */
export interface Side {
  id: string;
  md5: string;
  type: string;
  size: number;
  modified: number;
  user: string;
  listeners: number;
  may: string;
  /** The comma-separated names of the config's rollouts. */
  grayNames?: string;
}

/** The configs with the same group and data ID in two namespaces. */
export interface Pair {
  groupName: string;
  dataId: string;
  left: Side | null;
  right: Side | null;
  /** True if the contents were compared key by key. Otherwise, it is only known that they differ. */
  semantic?: boolean;
  keysAdded?: string[];
  keysRemoved?: string[];
  keysChanged?: string[];
  counts?: { added: number; removed: number; changed: number };
  /** True if secrets were masked and therefore not compared. */
  masked?: boolean;
  /** The changes from the left config to the right config. */
  attributes?: AttributeChange[];
}

interface Comparison {
  onlyLeft: Pair[];
  onlyRight: Pair[];
  different: Pair[];
  equal: Pair[];
  counts: Record<PairState, number>;
  totalCount: number;
  pageNumber: number;
  pagesAvailable: number;
}

export type StatedPair = Pair & { state: PairState };

interface CompareQuery {
  left: string;
  right: string;
  q?: string | undefined;
  state?: string | undefined;
  pageNo: number;
  pageSize: number;
}

export type ComparePage = Page<StatedPair> & { counts: Record<PairState, number> };

/** Fetches a page of the configs that differ between two namespaces or exist in only one. */
export async function compareNamespaces(q: CompareQuery, signal?: AbortSignal): Promise<ComparePage> {
  const found = await get<Comparison>('v3/console/ext/compare', { ...q }, signal);
  const stated = (state: PairState, pairs: Pair[]) => pairs.map((pair) => ({ ...pair, state }));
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
