// Tests the history of a config whose earlier versions are not recorded.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { test } from 'node:test';
import { api } from './seed.mjs';
import { done, stage } from './stage.mjs';

const on = stage({ oneNode: 'edits the database file of one node', fill: (server) => api(server.local) });
const { skip, at } = on;

test('the first edit of a config without history can be rolled back', { skip }, async () => {
  await on.to.publish('inherited.txt', 'good', { type: 'text' });
  const purge = "import sqlite3, sys; db = sqlite3.connect(sys.argv[1], timeout=120); db.execute('DELETE FROM his_config_info'); db.commit()";
  execFileSync('python3', ['-c', purge, path.join(on.server.directory, 'pharos.db')]);
  await on.to.publish('inherited.txt', 'bad', { type: 'text' });
  const page = await on.open();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/inherited.txt?tab=history'));
  await page.getByRole('button', { name: /Earlier content/ }).click();
  await page.getByRole('button', { name: 'Restore this version' }).click();
  await page.getByRole('dialog').getByRole('button', { name: /^Restore/ }).click();
  await page.getByText(/Restored the version from before/).waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'inherited.txt', group: 'DEFAULT_GROUP' }), 'good');
  await done(page);
});
