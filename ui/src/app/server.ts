import type { AccountsIdentity, ConsoleCapabilities } from '../api/generated';
import type { Area } from '../api/session';
import { createStore, useStore } from '../lib/store';

/** The server's capabilities as of page load. caller holds the logged-in user. */
export const server = createStore<ConsoleCapabilities | undefined>(undefined);
export const caller = createStore<AccountsIdentity | undefined>(undefined);

/** True during logout. The console then renders nothing, so that no request is sent without a session. */
export const leaving = createStore(false);

export const useServer = () => useStore(server)!;
export const useMe = () => useStore(caller)!;
export const serverVersion = () => server.get()?.version ?? '';

/** Reports whether the server restricts names, which nacos.core.param.check.enabled controls. */
export const checksNames = () => server.get()?.features.paramCheck !== false;

export type Kind = 'config' | 'naming';

/** Reports whether the user can change the namespace's configs only through change requests. */
export const onlyProposes = (me: AccountsIdentity, ns: string) => me.namespaces[ns]?.config === 'rp';

/**
 * Reports whether the user may perform the action somewhere in the namespace. With partial permissions, it lets the
 * user try, because only the server can decide. Proposing a change counts as writing.
 */
export function may(me: AccountsIdentity, ns: string, kind: Kind, action: 'r' | 'w'): boolean {
  if (me.admin || (kind === 'config' && onlyProposes(me, ns))) return true;
  const rights = me.namespaces[ns];
  return Boolean(rights && (rights[kind].includes(action) || (rights.part && (action === 'w' || rights.reads))));
}

/** Reports whether the user can read all resources of a kind in the namespace, so that an empty list means that none exist. */
export const seesAll = (me: AccountsIdentity, ns: string, kind: Kind) => me.admin || Boolean(me.namespaces[ns]?.[kind].includes('r'));

/** Returns the namespaces in which the user can read at least one resource. */
export const seenIn = (me: AccountsIdentity) => Object.keys(me.namespaces).filter((ns) => may(me, ns, 'config', 'r') || may(me, ns, 'naming', 'r'));

export function mayGlobal(me: AccountsIdentity, area: Area, action: 'r' | 'w'): boolean {
  return me.admin || me.global[area].includes(action);
}

/** Reports whether the user manages a namespace. Resources without a namespace require an administrator. */
export const owns = (me: AccountsIdentity, ns: string | undefined) => me.admin || Boolean(ns && me.namespaces[ns]?.owner);

/** Returns the namespaces on which the user has the owner permission. */
export const owned = (me: AccountsIdentity) => Object.keys(me.namespaces).filter((ns) => me.namespaces[ns]?.owner);

export const ownsSome = (me: AccountsIdentity) => me.admin || owned(me).length > 0;
