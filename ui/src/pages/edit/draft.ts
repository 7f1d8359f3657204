import { recall, remember } from '../../lib/persist';

/** Unpublished edits, stored in this browser until they are published or discarded. */
export interface Draft {
  content: string;
  type: string;
  desc: string;
  app: string;
  tags: string;
  base: string;
  at: number;
}

const limit = 1_000_000; // characters; browser storage holds about five million in total

const keyOf = (ns: string, group: string, dataId: string) => `draft.${ns}/${group}/${dataId}`;

export const recallDraft = (ns: string, group: string, dataId: string) => recall<Draft | null>(keyOf(ns, group, dataId), null);

export function keepDraft(ns: string, group: string, dataId: string, draft: Draft): void {
  if (draft.content.length <= limit) remember(keyOf(ns, group, dataId), draft);
}

export function dropDraft(ns: string, group: string, dataId: string): void {
  try {
    localStorage.removeItem(`nc.${keyOf(ns, group, dataId)}`);
  } catch {
    // If storage is unavailable, there is nothing to remove.
  }
}
