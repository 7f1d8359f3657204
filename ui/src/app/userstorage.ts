// The part of browser storage that belongs to the logged-in user. It outlasts an expired session, but not a logout.
import { forget, keysFrom } from '../lib/persist';
import { caller } from './server';

/** Returns the current user's storage key for a name. */
export const ownKey = (name: string) => `user.${encodeURIComponent(caller.get()?.username ?? '')}/${name}`;

/** Removes the current user's data, and the edits that earlier releases stored without a user. */
export function forgetUser(): void {
  [...keysFrom(ownKey('')), ...keysFrom('draft.'), 'ns.recent'].forEach(forget);
}
