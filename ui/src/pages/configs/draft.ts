import { recall, remember } from '../../lib/persist';
import { mergeFields } from './mergefields';
import type { Base, Written } from './edittypes';

/** Unpublished edits, stored in this browser until they are published or discarded. */
export interface Draft {
  content: string;
  type: string;
  desc: string;
  app: string;
  tags: string;
  /** The MD5 of the version that the edits are based on. */
  base: string;
  /** That version. Drafts of Pharos 0.4.0 and earlier lack it. */
  from?: Written;
  at: number;
}

const limit = 1_000_000; // characters; browser storage holds about five million in total

const keyOf = (ns: string, group: string, dataId: string) => `draft.${ns}/${group}/${dataId}`;

export const recallDraft = (ns: string, group: string, dataId: string) => recall<Draft | null>(keyOf(ns, group, dataId), null);

export function keepDraft(ns: string, group: string, dataId: string, draft: Draft): void {
  if (draft.content.length <= limit) remember(keyOf(ns, group, dataId), draft);
}

/**
 * Returns the editor's state for a resumed draft. If the content was published again in the meantime, the base is the
 * draft's own, so that the review merges the two versions. An unknown base makes every difference a conflict.
 */
export function resume(draft: Draft, now: Base): { base: Base; written: Written } {
  const from = draft.from ?? { ...now, content: '' };
  const base = draft.base === now.md5 ? now : { ...now, md5: draft.base, content: from.content };
  return { base, written: mergeFields(from, draft, now) };
}

export function dropDraft(ns: string, group: string, dataId: string): void {
  try {
    localStorage.removeItem(`nc.${keyOf(ns, group, dataId)}`);
  } catch {
    // If storage is unavailable, there is nothing to remove.
  }
}
