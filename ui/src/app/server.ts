import type { Area, Capabilities, Me } from '../api/session';
import { createStore, useStore } from '../lib/store';

/** What the server said about itself when the page was loaded, and who is logged in. */
export const server = createStore<Capabilities | undefined>(undefined);
export const caller = createStore<Me | undefined>(undefined);

/** The caller logs out: nothing is shown any more, so that nothing asks without a session. */
export const leaving = createStore(false);

export const useServer = () => useStore(server)!;
export const useMe = () => useStore(caller)!;
export const serverVersion = () => server.get()?.version ?? '';

export type Kind = 'config' | 'naming';

/** Whether the caller may do this somewhere in the namespace. With rights on parts of it only the server knows: let them try. */
export function may(me: Me, ns: string, kind: Kind, action: 'r' | 'w'): boolean {
  if (me.admin) return true;
  const rights = me.namespaces[ns];
  return Boolean(rights && (rights[kind].includes(action) || (rights.part && (action === 'w' || rights.reads))));
}

/** Whether the caller sees all of that kind in the namespace: then an empty list means that there is nothing. */
export const seesAll = (me: Me, ns: string, kind: Kind) => me.admin || Boolean(me.namespaces[ns]?.[kind].includes('r'));

/** The namespaces in which the caller sees something. */
export const seenIn = (me: Me) => Object.keys(me.namespaces).filter((ns) => may(me, ns, 'config', 'r') || may(me, ns, 'naming', 'r'));

export function mayGlobal(me: Me, area: Area, action: 'r' | 'w'): boolean {
  return me.admin || me.global[area].includes(action);
}

/** Whether the caller manages a namespace. What has none is for administrators. */
export const owns = (me: Me, ns: string | undefined) => me.admin || Boolean(ns && me.namespaces[ns]?.owner);

/** The namespaces that the caller owns without being an administrator. */
export const owned = (me: Me) => Object.keys(me.namespaces).filter((ns) => me.namespaces[ns]?.owner);

export const ownsSome = (me: Me) => me.admin || owned(me).length > 0;
