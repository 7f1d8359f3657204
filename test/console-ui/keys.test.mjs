// Tests that every keyboard shortcut in the help works as described, and that single-key shortcuts can be disabled.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { visit } from './browser.mjs';
import { done, stage } from './stage.mjs';

const on = stage();
const { skip, at } = on;
const order = '/ns/public/configs/DEFAULT_GROUP/order.yaml';
const h1 = (page, name) => page.getByRole('heading', { level: 1, name, exact: true }).waitFor();
const press = async (page, keys) => {
  for (const key of keys.split(' ')) await page.keyboard.press(key);
};
/** Returns the name of the config in the focused row. */
const focused = (page) => page.evaluate(() => document.activeElement?.closest('tr')?.querySelector('a')?.textContent ?? '');
const isFocused = (page, name) => page.waitForFunction((wanted) => document.activeElement?.matches('tbody tr') && document.activeElement.querySelector('a')?.textContent === wanted, name);
const names = (page) => page.locator('main tbody tr a').allTextContents();

// Maps each shortcut's name in the help to a function that presses it and checks the result.
const keys = {
  'Ctrl K': async (page) => {
    await visit(page, at('/overview'));
    await press(page, 'Control+k');
    await page.getByRole('dialog', { name: 'Search everything' }).waitFor();
    await press(page, 'Control+k');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  },
  'Ctrl S': async (page) => {
    await visit(page, at(`${order}/edit`));
    await page.locator('.cm-content').click();
    await page.keyboard.insertText('# more\n');
    await press(page, 'Control+s');
    await page.getByRole('dialog').getByRole('button', { name: /^Publish/ }).waitFor();
    await page.goto('about:blank');
  },
  '↑ ↓': async (page) => {
    await visit(page, at('/ns/public/configs'));
    const [first, second] = await names(page);
    await press(page, 'j ArrowDown');
    await isFocused(page, second);
    await press(page, 'ArrowUp');
    await isFocused(page, first);
  },
  Enter: async (page) => {
    await visit(page, at('/ns/public/configs?q=payment'));
    await press(page, 'j Enter');
    await h1(page, 'payment.json');
    await visit(page, at('/ns/public/clients?q=10.0.1.1')); // these rows have a link but no other open action
    await press(page, 'j Enter');
    await page.waitForURL(/clients\/10\.0\.1\.1/);
  },
  '→ ←': async (page) => {
    await visit(page, at('/ns/public/configs'));
    const [first] = await names(page);
    await page.locator('main tbody tr').first().evaluate((row) => row.focus());
    await press(page, 'ArrowRight');
    const lines = page.getByLabel(`Content of ${first}`);
    await lines.waitFor();
    await press(page, 'ArrowLeft');
    await lines.waitFor({ state: 'detached' });
  },
  Esc: async (page) => {
    await page.setViewportSize({ width: 700, height: 860 });
    await visit(page, at('/overview'));
    await page.getByRole('button', { name: 'Open navigation' }).click();
    const drawer = page.getByRole('navigation', { name: 'Main navigation' });
    await drawer.waitFor();
    await press(page, 'Control+k');
    await page.getByRole('dialog').waitFor();
    await press(page, 'Escape');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    assert.equal(await drawer.count(), 1, 'what lay beneath closed, too');
    await press(page, 'Escape');
    await drawer.waitFor({ state: 'detached' });
    await page.setViewportSize({ width: 1280, height: 860 });
  },
  '?': async (page) => {
    await visit(page, at('/overview'));
    await press(page, '?');
    await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor();
    await press(page, 'Escape');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  },
  '/': async (page) => {
    for (const [path, name] of [['/ns/public/configs', 'Find'], ['/changes?show=audit', 'Find by path or resource']]) {
      await visit(page, at(path));
      await press(page, '/');
      await page.keyboard.type('order');
      assert.equal(await page.getByRole('textbox', { name }).first().inputValue(), 'order');
    }
  },
  'j k': async (page) => {
    await visit(page, at('/ns/public/configs'));
    const [first, second] = await names(page);
    await press(page, 'j');
    await isFocused(page, first);
    await press(page, 'j');
    await isFocused(page, second);
    await press(page, 'k');
    await isFocused(page, first);
    await press(page, 'k'); // already on the first row
    assert.equal(await focused(page), first);
  },
  x: async (page) => {
    await visit(page, at('/ns/public/configs'));
    await press(page, 'j x');
    await page.getByRole('toolbar', { name: '1 selected' }).waitFor();
    await press(page, 'x');
    await page.getByRole('toolbar').waitFor({ state: 'detached' });
  },
  'Shift x': async (page) => {
    await visit(page, at('/ns/public/configs'));
    await press(page, 'j x j j Shift+x');
    await page.getByRole('toolbar', { name: '3 selected' }).waitFor();
  },
  n: async (page) => {
    await visit(page, at('/ns/public/services'));
    await press(page, 'n');
    await page.getByRole('dialog', { name: /service/i }).waitFor();
    await press(page, 'Escape');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await visit(page, at('/ns/public/configs'));
    await press(page, 'n');
    await page.waitForURL(/configs\/new/);
  },
  e: async (page) => {
    await visit(page, at(order));
    await press(page, 'e');
    await page.waitForURL(/order\.yaml\/edit/);
  },
  h: async (page) => {
    await visit(page, at(order));
    await press(page, 'h');
    await page.getByRole('tab', { name: 'Changes', selected: true }).waitFor();
  },
  l: async (page) => {
    await visit(page, at(order));
    await press(page, 'l');
    await page.getByRole('tab', { name: 'Listeners', selected: true }).waitFor();
  },
  c: async (page) => {
    await visit(page, at(order));
    await press(page, 'c');
    await page.getByRole('button', { name: 'Copied' }).waitFor();
  },
  '.': async (page) => {
    await visit(page, at(order));
    await press(page, '.');
    const menu = page.getByRole('menu');
    await menu.waitFor();
    await press(page, 'e h'); // triggers the menu's type-ahead, not page shortcuts
    await press(page, 'Escape');
    await menu.waitFor({ state: 'detached' });
    assert.match(page.url(), /order\.yaml$/);
  },
  '[ ]': async (page) => {
    await on.to.publish('apart.txt', Array.from({ length: 400 }, (_, i) => (i === 10 || i === 390 ? `new ${i}` : `line ${i}`)).join('\n'), { tenant: 'staging', type: 'text' });
    await on.to.publish('apart.txt', Array.from({ length: 400 }, (_, i) => `line ${i}`).join('\n'), { tenant: 'prod', type: 'text' });
    await visit(page, at('/compare?left=staging&right=prod'));
    await page.getByRole('button', { name: 'Compare apart.txt' }).click();
    await page.getByRole('dialog', { name: 'apart.txt' }).locator('.cm-changedLine').first().waitFor();
    const at390 = () => page.evaluate(() => { const view = [...document.querySelectorAll('[role=dialog] .cm-content')].at(-1).cmTile?.view ?? [...document.querySelectorAll('[role=dialog] .cm-content')].at(-1).cmView?.view; return view.state.doc.lineAt(view.state.selection.main.head).number; });
    await press(page, ']');
    assert.equal(await at390(), 11);
    await press(page, ']');
    assert.equal(await at390(), 391);
    await press(page, '[');
    assert.equal(await at390(), 11);
    await press(page, 'Escape');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  },
  p: async (page) => {
    await visit(page, at('/overview'));
    await press(page, 'p');
    await page.getByText('Paused', { exact: true }).waitFor();
    await press(page, 'p');
    await page.getByText('Live', { exact: true }).waitFor();
  },
  b: async (page) => {
    await visit(page, at('/overview'));
    await press(page, 'b');
    await page.getByRole('button', { name: 'Expand navigation' }).waitFor();
    await press(page, 'b');
    await page.getByRole('button', { name: 'Collapse navigation', exact: true }).waitFor();
  },
};
const going = { o: 'Overview', c: 'Configs', s: 'Services', i: 'Instances', t: 'Topology', n: 'Nodes', m: 'Namespaces' };
for (const [letter, name] of Object.entries(going)) {
  keys[`g ${letter}`] = async (page) => {
    await visit(page, at('/settings'));
    await press(page, `g ${letter}`);
    await page.locator('main h1', { hasText: name }).waitFor();
  };
}

for (const [letter, address] of [['a', /#\/changes\?show=audit$/], ['u', /#\/access\/users$/], ['r', /#\/changes\?ns=public&kinds=config$/], ['l', /#\/ns\/public\/clients\?view=listeners$/]]) {
  keys[`g ${letter}`] = async (page) => {
    await visit(page, at('/settings'));
    await press(page, `g ${letter}`);
    await page.waitForURL(address);
  };
}

const helped = async (page) => {
  await page.getByRole('button', { name: 'Help' }).click();
  await page.getByRole('menuitem', { name: 'Keyboard shortcuts' }).click();
  const found = await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).locator('dt').allTextContents();
  await press(page, 'Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  return found;
};

test('the help lists all shortcuts, and each works as described', { skip }, async () => {
  const page = await on.open();
  await visit(page, at('/overview'));
  assert.deepEqual((await helped(page)).sort(), Object.keys(keys).sort());
  for (const [name, works] of Object.entries(keys)) {
    await works(page).catch((error) => { throw new Error(`${name}: ${error.message}`, { cause: error }); });
  }
  await done(page);
});

test('single-key shortcuts can be disabled, and the other shortcuts still work', { skip }, async () => {
  const page = await on.open({ settings: { shortcuts: false } });
  await visit(page, at(order));
  assert.deepEqual((await helped(page)).sort(), ['Ctrl K', 'Ctrl S', 'Enter', 'Esc', '↑ ↓', '→ ←'].sort());
  const before = page.url();
  for (const key of ['g', 'c', '?', '/', 'n', 'e', 'h', 'l', 'c', '.', 'p', 'b', 'j', 'x']) await page.keyboard.press(key);
  await keys['Ctrl K'](page); // also waits for any effect of the earlier keys
  assert.equal(await page.evaluate(() => JSON.parse(localStorage.getItem('nc.settings')).live ?? true), true);
  await visit(page, before);
  await page.getByRole('tab', { name: 'Content', selected: true }).waitFor();
  await visit(page, at('/ns/public/configs'));
  await page.locator('main tbody tr').first().evaluate((row) => row.focus());
  await press(page, 'x ArrowDown');
  assert.equal(await focused(page), (await names(page))[1]);
  assert.equal(await page.getByRole('toolbar').count(), 0);
  await done(page);
});

test('the command palette runs an action and opens a page using only the keyboard', { skip }, async () => {
  const page = await on.open();
  await visit(page, at('/overview'));
  await press(page, 'Control+k');
  await page.keyboard.type('theme: dark');
  await page.getByRole('option', { name: 'Theme: Dark', selected: true }).waitFor();
  await press(page, 'Enter');
  await page.waitForFunction(() => document.documentElement.dataset.theme === 'dark');
  await press(page, 'Control+k');
  await page.keyboard.type('nodes');
  await page.getByRole('option', { name: /^Nodes/, selected: true }).waitFor();
  await press(page, 'Enter');
  await h1(page, 'Nodes');
  await done(page);
});
