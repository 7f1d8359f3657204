// All tabs share one session cookie. When it changes, no tab may keep the page or the input of the previous user.
import { caller, leaving } from './server';
import { forgetUser } from './userstorage';

// One origin can serve several consoles under different paths, each with its own session.
const channel = new BroadcastChannel(`pharos-user ${new URL('.', location.href).pathname}`);

const loggedOut = '';

/** Ends the session of the other tabs too. */
export const announceLogout = () => channel.postMessage(loggedOut);

/** Announces each user of this tab, and reloads this tab when another tab has another user. */
export function followTabs(): void {
  caller.subscribe(() => {
    const name = caller.get()?.username;
    if (name) channel.postMessage(name);
  });
  channel.onmessage = ({ data: name }: MessageEvent<string>) => {
    const own = caller.get()?.username;
    if (!own || own === name) return;
    leaving.set(true);
    setTimeout(() => {
      if (name === loggedOut) forgetUser(); // this tab may have stored its edits after the logout
      location.reload();
    });
  };
}
