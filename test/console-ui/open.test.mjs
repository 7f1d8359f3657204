// Tests the requests that the console is denied when authentication is off, and the guidance that it shows.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { done, logIn, password, stage } from './stage.mjs';

const fill = () => undefined;

describe('with authorization off', () => {
  const on = stage({ settings: { 'nacos.core.auth.enabled': 'false', 'pharos.auth.admin.password': password }, fill });
  for (const [path, buttons] of [['/backups', ['Back up now', 'Download']], ['/cluster/doctor', ['Support bundle']]]) {
    test(`downloading ${path} prompts for a login and then continues`, { skip: on.skip }, async () => {
      const page = await on.open({ allow: [/^40[13] GET .*(backups\/file|bundle)$/] });
      await page.goto(on.at(path));
      for (const name of buttons) await page.getByRole('button', { name, exact: true }).click();
      await page.getByText('This action requires you to log in').waitFor();
      const [download] = await Promise.all([page.waitForEvent('download'), logIn(page)]);
      assert.match(download.suggestedFilename(), /pharos|backup/);
      assert.match(readFileSync(await download.path(), 'latin1'), /^PK/);
      await page.reload();
      await page.getByRole('button', { name: buttons[0], exact: true }).waitFor();
      await done(page);
    });
  }
});

describe('without an administrator', () => {
  const on = stage({ fill });
  test('the error for a request denied to a remote machine does not mention roles', { skip: on.skip }, async () => {
    const page = await on.open({ allow: [/^403 GET .*bundle$/] });
    await page.goto(on.at('/cluster/doctor'));
    await page.getByRole('button', { name: 'Support bundle' }).click();
    await page.getByText(/^Until an administrator is created, this action is allowed only/).first().waitFor();
    await done(page);
  });
});
