// Provides the common test fixture: a server with sample data, and a browser.
import { after, before } from 'node:test';
import { launch, missing, openPage } from './browser.mjs';
import { seed } from './seed.mjs';
import { proxyEnabled, startServer } from './server.mjs';
import './watch.mjs';

/** The password of every user that a test creates. */
export const password = 'A-long-pass-42';

/**
 * Starts a server and a browser before the calling file's tests, and stops them afterward. fill populates the server,
 * and its result becomes on.to. If no browser is installed, on.skip holds the reason.
 * With local, pages are opened over loopback, because some remote changes are denied until an administrator exists.
 * A file whose tests are all skipped passes the reason as skip, so that nothing is started.
 * A file whose tests all opt out of the proxy passes the reason as oneNode; see startServer.
 */
export function stage({ settings, start = startServer, skip = false, oneNode, local = false, fill = (server) => seed(server.local) } = {}) {
  const on = {
    skip: missing() || skip,
    at: (path) => `${local ? on.server.local : on.server.outside}#${path}`,
    open: (options) => openPage(on.browser, options),
    /** Opts the test t out of the proxy. If the proxy is enabled, the test gets its own, newly populated server. */
    useOneNode: async (t, reason) => {
      if (!reason) throw new Error('useOneNode requires a reason');
      if (!proxyEnabled) return;
      const shared = { server: on.server, to: on.to };
      const server = await start(settings, { oneNode: reason });
      t.after(() => {
        Object.assign(on, shared);
        return server.stop();
      });
      on.server = server;
      on.to = await fill(server);
    },
  };
  before(async () => {
    if (on.skip) return;
    on.server = await start(settings, { oneNode });
    on.to = await fill(on.server);
    on.browser = await launch();
  });
  after(async () => {
    await on.browser?.close();
    await on.server?.stop();
  });
  return on;
}

/** Replaces the text in the editor. */
export async function write(page, text) {
  await page.locator('.cm-content[contenteditable=true]').click();
  await page.keyboard.press('ControlOrMeta+a');
  await page.keyboard.insertText(text);
}

/** Fills in and submits the displayed login form. */
export async function logIn(page, name = 'nacos', secret = password) {
  await page.getByLabel('Username').fill(name);
  await page.getByLabel('Password', { exact: true }).fill(secret);
  await page.getByRole('button', { name: 'Log in' }).click();
}

/** Throws if any page recorded an unexpected error. Otherwise, closes the first page's browser context. */
export async function done(...pages) {
  const wrong = pages.flatMap((page) => page.wrong);
  if (wrong.length) throw new Error(wrong.join('\n'));
  await pages[0].context().close();
}
