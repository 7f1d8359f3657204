import { getMe } from '../api/session';
import { caller, leaving, server } from './server';

let lastInput = Date.now();

/** Reloads the user's permissions. The request restarts the idle timeout, so it is not sent for an idle user. */
export async function refreshCaller(): Promise<void> {
  if (leaving.get() || (server.get()?.auth.idleSeconds && Date.now() - lastInput > 5000)) return;
  const me = await getMe().catch(() => undefined); // if the session has ended, the next request prompts for a login
  if (me && me.username === caller.get()?.username) caller.set(me);
}

/**
 * Reports the user's input to the server, which restarts the idle timeout. Other requests do not count as activity,
 * because pages also load data by themselves. It returns the function that stops the reports.
 */
export function reportActivity(): () => void {
  let reported = 0;
  const report = () => {
    lastInput = Date.now();
    const idle = server.get()?.auth.idleSeconds;
    if (!idle || !caller.get()?.username || leaving.get() || Math.abs(Date.now() - reported) < Math.min(idle / 10, 60) * 1000) return;
    reported = Date.now();
    void refreshCaller();
  };
  const control = new AbortController();
  for (const type of ['pointerdown', 'keydown', 'wheel']) addEventListener(type, report, { capture: true, passive: true, signal: control.signal });
  return () => control.abort();
}
