import { useEffect, useRef, useState } from 'react';
import type { ConfigName } from '../../api/config';
import { ownKey } from '../../app/userstorage';
import { forget, keysFrom, recall, remember } from '../../lib/persist';
import { mergeFields } from './mergefields';
import type { Base, Written } from './edittypes';

/** A user's unpublished edits, stored in this browser until they are published or discarded, or the user logs out. */
export interface Draft {
  group: string;
  dataId: string;
  content: string;
  type: string;
  desc: string;
  app: string;
  tags: string;
  /** The MD5 of the version that the edits are based on. */
  base: string;
  /** That version. */
  from: Written;
  at: number;
}

const limit = 2_000_000; // characters of both versions; browser storage holds about five million in total

/**
 * Returns the editor's state for a resumed draft. If the content was published again in the meantime, the base is the
 * draft's own, so that the review merges the two versions.
 */
export function resume(draft: Draft, now: Base): { base: Base; written: Written } {
  const { from } = draft;
  const base = draft.base === now.md5 ? now : { ...now, md5: draft.base, content: from.content };
  return { base, written: mergeFields(from, draft, now) };
}

/** A stored draft with its key. */
export interface Offer {
  key: string;
  draft: Draft;
}

// An existing config has one key. Each new config gets its own key, which starts with this one.
const keyOf = ({ ns, group, dataId }: ConfigName, fresh: boolean) => ownKey(fresh ? `new draft.${ns}/` : `draft.${ns}/${group}/${dataId}`);

function findOffers(name: ConfigName, fresh: boolean): Offer[] {
  const keys = fresh ? keysFrom(keyOf(name, true)) : [keyOf(name, false)];
  return keys.flatMap((key) => {
    const draft = recall<Draft | null>(key, null);
    return draft ? [{ key, draft }] : [];
  });
}

/** Stores edits while they exist, and lists the drafts of earlier visits. fresh means that the config is new. */
export function useDrafts(name: ConfigName, fresh: boolean, edits: Omit<Draft, 'at'> | undefined) {
  const [offers, setOffers] = useState(() => findOffers(name, fresh));
  const key = useRef(keyOf(name, fresh) + (fresh ? Date.now() : ''));
  const state = useRef<'unsaved' | 'saved' | 'ended'>('unsaved');
  const text = edits && JSON.stringify(edits);
  useEffect(() => {
    if (text === undefined) {
      if (state.current === 'saved') forget(key.current);
      return undefined;
    }
    const timer = setTimeout(() => {
      if (state.current === 'ended' || text.length > limit) return;
      remember(key.current, { ...JSON.parse(text), at: Date.now() });
      state.current = 'saved';
    }, 500);
    return () => clearTimeout(timer);
  }, [text]);
  return {
    offers,
    /** Continues a draft. The edits that it replaces stay stored if they belong to another new config. */
    take: (offer: Offer) => {
      key.current = offer.key;
      state.current = 'saved';
      setOffers([]);
    },
    discard: (offer: Offer) => {
      forget(offer.key);
      setOffers(offers.filter((one) => one !== offer));
    },
    /** Removes the editor's draft for good, after a publish or when the user discards the edits. */
    end: () => {
      state.current = 'ended';
      forget(key.current);
    },
  };
}
