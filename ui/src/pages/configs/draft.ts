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

/**
 * Returns the editor's state for a resumed draft. If the content was published again in the meantime, the base is the
 * draft's own, so that the review merges the two versions.
 */
export function resume(draft: Draft, now: Base): { base: Base; written: Written } {
  const { from } = draft;
  const known = now.exists ? now : { ...now, ...from };
  const base = draft.base === now.md5 ? now : { ...known, exists: draft.base !== '', md5: draft.base, content: from.content };
  return { base, written: mergeFields(from, draft, known) };
}

/** A stored draft with its key. */
export interface Offer {
  key: string;
  draft: Draft;
}

// Each visit to the editor gets its own key, which starts with this one, so that it cannot overwrite earlier edits.
const keyOf = ({ ns, group, dataId }: ConfigName, fresh: boolean) => ownKey(fresh ? `new draft.${ns}/` : `draft.${ns}/${group}/${dataId}`);

/** Returns the stored drafts of a config, newest first. With fresh, it returns those of the namespace's new configs. */
export function findOffers(name: ConfigName, fresh: boolean): Offer[] {
  return keysFrom(keyOf(name, fresh))
    .flatMap((key) => {
      const draft = recall<Draft | null>(key, null);
      return draft && (fresh || draft.dataId === name.dataId) ? [{ key, draft }] : [];
    })
    .sort((a, b) => b.draft.at - a.draft.at);
}

/** Stores edits while they exist, and lists the drafts of earlier visits. fresh means that the config is new. */
export function useDrafts(name: ConfigName, fresh: boolean, edits: Omit<Draft, 'at'> | undefined) {
  const [offers, setOffers] = useState(() => findOffers(name, fresh));
  const [failed, setFailed] = useState(false);
  const key = useRef(`${keyOf(name, fresh)}#${Date.now()}`);
  const state = useRef<'unsaved' | 'saved' | 'ended'>('unsaved');
  const save = () => {
    if (!edits || state.current === 'ended') return;
    setFailed(!remember(key.current, { ...edits, at: Date.now() }));
    state.current = 'saved';
  };
  const text = edits && JSON.stringify(edits);
  // biome-ignore lint/correctness/useExhaustiveDependencies: text changes whenever the edits that save stores do.
  useEffect(() => {
    if (text === undefined) {
      if (state.current === 'saved') forget(key.current);
      return undefined;
    }
    const timer = setTimeout(save, 500);
    return () => clearTimeout(timer);
  }, [text]);
  return {
    offers,
    /** True if the browser could not store the edits. */
    failed: failed && edits !== undefined,
    /** Stores the edits immediately. */
    save,
    /** Continues a draft. The edits that it replaces are offered instead. */
    take: (offer: Offer) => {
      save();
      key.current = offer.key;
      state.current = 'saved';
      setOffers(findOffers(name, fresh).filter((one) => one.key !== offer.key));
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
