// Logins at the identity provider. The browser leaves this page for them, and the server leads it back.
import { address } from '../api/http';
import { server } from './server';

/** Whether the server has an identity provider. */
export const hasProvider = () => server.get()?.auth.system === 'oidc';

/** Whether a user has logged in at the provider. */
export const ofProvider = (name: string) => hasProvider() && name.startsWith('OIDC_');

// Behind a proxy only the page knows its address.
const base = () => new URL('.', location.href).href;

/** What the server has said on the way back: the key of an error, or done. */
export const outcome = /^#\/login\?sso=(\w+)$/.exec(location.hash)?.[1] ?? '';

const loginAt = (page: string) => address('v1/auth/oidc/login', { base: base(), page });

/** Leaves for the provider, and comes back to the page that is shown. */
export const leaveToLogIn = () => location.assign(loginAt(location.hash.startsWith('#/login') ? '' : location.hash.slice(1)));

export const leaveToLogOut = () => location.assign(address('v1/auth/oidc/logout', { base: base() }));

const channel = 'pharos-login';

/** Logs in in another tab, so that what was typed in this one stays. */
export const logInBeside = () => void window.open(loginAt('/login?sso=done'), '_blank', 'noopener');

/** In that other tab: tells the first one. */
export function announceLogin(): void {
  if (outcome === 'done') new BroadcastChannel(channel).postMessage('done');
}

/** Listens for that, and gives the function that stops it. */
export function onLoginBeside(heard: () => void): () => void {
  const from = new BroadcastChannel(channel);
  from.onmessage = heard;
  return () => from.close();
}
