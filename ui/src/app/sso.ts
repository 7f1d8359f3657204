// Single sign-on. The browser navigates to the identity provider, and the server redirects it back.
import { address } from '../api/http';
import { server } from './server';

/** Whether the server has an identity provider. */
export const hasProvider = () => server.get()?.auth.system === 'oidc';

/** Reports whether a username belongs to a single sign-on user. */
export const ofProvider = (name: string) => hasProvider() && name.startsWith('OIDC_');

// Behind a proxy, only the browser knows the console's external URL.
const base = () => new URL('.', location.href).href;

/** The result in the server's redirect: an error key, or 'done'. */
export const outcome = /^#\/login\?sso=(\w+)$/.exec(location.hash)?.[1] ?? '';

const loginAt = (page: string) => address('v1/auth/oidc/login', { base: base(), page });

/** Navigates to the identity provider and returns to the current page after the login. */
export const leaveToLogIn = () => location.assign(loginAt(location.hash.startsWith('#/login') ? '' : location.hash.slice(1)));

export const leaveToLogOut = () => location.assign(address('v1/auth/oidc/logout', { base: base() }));

const channel = 'pharos-login';

/** Logs in from a new tab, which preserves the input in this one. */
export const logInBeside = () => void window.open(loginAt('/login?sso=done'), '_blank', 'noopener');

/** Called in the login tab to notify the original tab. */
export function announceLogin(): void {
  if (outcome === 'done') new BroadcastChannel(channel).postMessage('done');
}

/** Subscribes to logins in other tabs and returns the function that unsubscribes. */
export function onLoginBeside(heard: () => void): () => void {
  const from = new BroadcastChannel(channel);
  from.onmessage = heard;
  return () => from.close();
}
