// Launches Debian's Chromium, and opens pages that record their errors.
import { createRequire } from 'node:module';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { lacking, long } from './need.mjs';
import { root } from './server.mjs';
import { patience } from './wait.mjs';

const require = createRequire(path.join(root, 'ui/package.json'));
const { chromium } = require('playwright-core');
const axe = require.resolve('axe-core/axe.min.js');

// Prefer Debian's chromium-headless-shell, which needs half the CPU time to open a page.
export const program = process.env.CHROMIUM ?? ['/usr/bin/chromium-headless-shell'].find(existsSync) ?? '/usr/bin/chromium';

/** Returns a skip reason if Chromium is not installed. With PHAROS_TEST_STRICT or REQUIRE_BROWSER, it throws instead. */
export const missing = () => !existsSync(program) && lacking(`${program} (apt-get install chromium-headless-shell, or set CHROMIUM)`);

export const launch = () => chromium.launch({ executablePath: program, timeout: patience, args: ['--no-sandbox', '--disable-dev-shm-usage'] });

// The CPU throttling factor for pages. Set SLOWED=8 to reproduce failures that occur only on a busy machine.
const slowed = Number(process.env.SLOWED ?? 1);

/** The opened pages, which watch.mjs prints when a test fails. */
export const opened = [];

/**
 * Opens a page that collects its errors in page.wrong, except those that match a pattern in allow. Animations are
 * disabled to save CPU time.
 */
export async function openPage(browser, options = {}) {
  const { settings = {}, allow = [], context: given, ...rest } = options;
  const context = given ?? (await browser.newContext({ locale: 'en-GB', viewport: { width: 1280, height: 860 }, reducedMotion: 'reduce', ...rest }));
  if (!given) await context.addInitScript((stored) => location.protocol.startsWith('http') && (localStorage.getItem('nc.settings') ?? localStorage.setItem('nc.settings', stored)), JSON.stringify({ language: 'en', theme: 'light', ...settings }));
  await context.addInitScript(() => addEventListener('securitypolicyviolation', (event) => console.error(`policy: ${event.effectiveDirective} refused ${event.blockedURI} at ${event.sourceFile}:${event.lineNumber}`)));
  context.setDefaultTimeout(patience);
  const page = await context.newPage();
  if (slowed > 1) await (await context.newCDPSession(page)).send('Emulation.setCPUThrottlingRate', { rate: slowed });
  opened.push(page);
  page.wrong = [];
  const note = (text) => allow.some((pattern) => pattern.test(text)) || page.wrong.push(text);
  page.on('pageerror', (error) => note(`page error: ${error.stack ?? error.message}`));
  page.on('console', (message) => ['error', 'warning'].includes(message.type()) && !/Failed to load resource/.test(message.text()) && note(`console ${message.type()}: ${message.text()}`));
  page.on('requestfailed', (request) => !/ERR_ABORTED/.test(request.failure()?.errorText ?? '') && note(`request failed: ${request.method()} ${request.url()} ${request.failure()?.errorText}`));
  page.on('response', (response) => response.status() >= 400 && note(`${response.status()} ${response.request().method()} ${new URL(response.url()).pathname}`));
  return page;
}

/** Returns the axe-core violations on the current page, for the given rule tags or by default for all of them. */
export async function accessibility(page, rules = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice']) {
  if (!(await page.evaluate(() => 'axe' in globalThis))) { // inject through DevTools, which the page's CSP does not restrict
    const session = await page.context().newCDPSession(page);
    await session.send('Runtime.evaluate', { expression: readFileSync(axe, 'utf8') });
    await session.detach();
  }
  // Return only the violations, because the full result is expensive to serialize.
  const violations = await page.evaluate(async (runOnly) => (await globalThis.axe.run(document, { runOnly, resultTypes: ['violations'], preload: false })).violations, rules);
  return violations.map(({ id, impact, nodes }) => `${impact} ${id}: ${nodes.slice(0, 3).map((node) => `${node.target.join(' ')} — ${node.failureSummary?.split('\n').slice(1, 2).join('').trim()}`).join(' | ')}`);
}

/**
 * Runs all axe-core rules in the current theme, and the color contrast rule in the other themes. Pages share their
 * colors, so the other themes are checked only in a long run, or if always is true.
 */
export async function accessibilityInThemes(page, always = false) {
  const found = await accessibility(page);
  if (!long && !always) return found;
  const shown = await page.evaluate(() => document.documentElement.dataset.theme);
  const paint = (theme) => page.evaluate((name) => {
    document.documentElement.dataset.theme = name;
    // Finish the color transitions in a loop, because an inherited color starts its transition after the parent's ends.
    const going = () => document.getAnimations().filter((one) => one.playState === 'running' && one.effect?.getTiming().iterations !== Infinity);
    for (let all = going(); all.length; all = going()) for (const one of all) one.finish();
  }, theme);
  for (const theme of ['light', 'dark', 'contrast'].filter((one) => one !== shown)) {
    await paint(theme);
    found.push(...(await accessibility(page, ['color-contrast'])).map((one) => `${theme}: ${one}`));
  }
  await paint(shown);
  return found;
}

/** Waits until loading and animations have finished. Infinite animations, such as a blinking cursor, are ignored. */
export const settled = (page) =>
  page.waitForFunction(() => !document.querySelector('.skeleton, [aria-busy=true]') && document.getAnimations().every((one) => one.playState === 'finished' || one.effect?.getTiming().iterations === Infinity));

/** Navigates to a console page, and waits until it has rendered and loaded its data. */
export async function visit(page, address) {
  await page.goto(address);
  await page.waitForFunction(() => document.querySelector('main[data-at]')?.dataset.at === location.hash.slice(1));
  await page.getByRole('heading', { level: 1 }).first().waitFor();
  await settled(page);
}

/** Moves the focus to a control with the Tab key. A tooltip opens only if the focus came from the keyboard. */
export async function tabTo(control) {
  await control.press('Shift+Tab');
  await control.page().keyboard.press('Tab');
}
