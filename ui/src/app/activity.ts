import { getMe } from '../api/session';
import { caller, leaving, server } from './server';

/**
 * Reports the user's input to the server, which restarts the idle timeout. Other requests do not count as activity,
 * because pages also load data by themselves. It returns the function that stops the reports.
 */
export function reportActivity(): () => void {
  let reported = 0;
  const report = () => {
    const idle = server.get()?.auth.idleSeconds;
    if (!idle || !caller.get()?.username || leaving.get() || Math.abs(Date.now() - reported) < Math.min(idle / 10, 60) * 1000) return;
    reported = Date.now();
    getMe().catch(() => undefined); // if the session has ended, the next request prompts for a login
  };
  const control = new AbortController();
  for (const type of ['pointerdown', 'keydown', 'wheel']) addEventListener(type, report, { capture: true, passive: true, signal: control.signal });
  return () => control.abort();
}
