// Closes the pages after each test. If the test failed, first prints the page contents and the server logs.
import { afterEach } from 'node:test';
import { opened } from './browser.mjs';
import { proxyEnabled, running, started } from './server.mjs';

const logged = 30; // log lines to print per server

/** Returns the page's URL, recorded errors and visible text. */
async function picture(page) {
  const text = await page.evaluate(() => [...document.querySelectorAll('main, [role=dialog], [role=alertdialog], [data-toasts]')].map((one) => one.innerText).join('\n~~\n'));
  return [`the page at ${page.url()}`, ...page.wrong.map((one) => `  ! ${one}`), text.replace(/^/gm, '  | ').slice(0, 4000)].join('\n');
}

/** Tells proxy-report.mjs how the test reached its servers. */
function reportProxyUse(t) {
  const servers = [...running, ...started.splice(0)];
  const reason = servers.find((one) => one.optOut)?.optOut;
  if (reason) t.diagnostic(`proxy: opted out: ${reason}`);
  else if (servers.some((one) => one.isProxy)) t.diagnostic('proxy: used');
}

afterEach(async (t) => {
  if (proxyEnabled) reportProxyUse(t);
  const failed = t.passed === false;
  const pages = opened.splice(0).filter((page) => !page.isClosed());
  for (const page of failed ? pages : []) console.log(await picture(page).catch((error) => `a page that says nothing: ${error.message}`));
  for (const context of new Set(pages.map((page) => page.context()))) await context.close();
  for (const { port, log } of failed ? running : []) console.log(`the server at ${port}:\n${log.join('').trimEnd().split('\n').slice(-logged).join('\n')}`);
});
