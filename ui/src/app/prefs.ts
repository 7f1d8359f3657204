import { getPrefs, putPref } from '../api/prefs';
import { recall, remember } from '../lib/persist';
import { adopt, settings, shared } from '../lib/settings';
import { createStore, useStore } from '../lib/store';
import { caller } from './server';

// The user's preferences. They are stored on the server, so that they apply in every browser, or locally if no user is
// logged in.
const kept = createStore<Record<string, unknown>>({});

let user: string | undefined;
let told = ''; // the settings that were last sent to or loaded from the server

const owed = 'prefs.owed'; // storage key: the user whose local settings are not yet on the server

// Writes of a key are serialized, and only the latest queued value is sent, so that the last write also wins on the
// server.
const waiting = new Map<string, unknown>();
const writing = new Map<string, Promise<void>>();

async function write(key: string): Promise<void> {
  try {
    while (waiting.has(key)) {
      const value = waiting.get(key);
      waiting.delete(key);
      await putPref(key, value);
    }
  } finally {
    // Delete synchronously, so that no value is queued for a writer that has finished.
    writing.delete(key);
    waiting.delete(key);
  }
}

function put(key: string, value: unknown): Promise<void> {
  waiting.set(key, value);
  const running = writing.get(key);
  if (running) return running;
  const run = write(key);
  writing.set(key, run);
  return run;
}

const mine = () => shared(settings.get());

function tell(name: string): void {
  told = JSON.stringify(mine());
  remember(owed, name);
  put('settings', mine()).then(
    () => recall(owed, '') === name && remember(owed, ''),
    () => undefined, // retried at the next page load
  );
}

settings.subscribe(() => {
  if (user && JSON.stringify(mine()) !== told) tell(user);
});

async function open(name: string): Promise<void> {
  told = JSON.stringify(mine());
  const before = told;
  const found = await getPrefs().catch(() => undefined);
  if (!found || user !== name) return;
  kept.set({ ...found, ...kept.get() }); // values stored during the request are newer
  if (told !== before) return; // the settings changed during the request
  if (recall(owed, '') === name) return tell(name);
  adopt(found.settings, (next) => {
    told = JSON.stringify(shared(next));
  });
}

/** Loads the preferences whenever the logged-in user changes. */
export function followUser(): void {
  caller.subscribe(() => {
    const name = caller.get()?.username;
    if (name === undefined || name === user) return;
    user = name;
    kept.set(name ? {} : recall('prefs', {}));
    if (name) void open(name);
  });
}

/** Returns one of the user's preferences. */
export const usePref = (key: string): unknown => useStore(kept)[key];

/** Updates a preference based on its latest value, which another browser may have written. */
export async function keep(key: string, change: (now: unknown) => unknown): Promise<void> {
  const name = user;
  const all = name ? await getPrefs() : kept.get();
  const next = { ...all, [key]: change(all[key]) };
  if (name) await put(key, next[key]);
  else remember('prefs', next);
  if (user === name) kept.set(next);
}
