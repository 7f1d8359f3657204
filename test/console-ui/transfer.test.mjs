// Tests progress reporting for long operations: import, clone, deletion and bulk changes.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { buffer, text } from 'node:stream/consumers';
import { test } from 'node:test';
import { prefixProxy } from './server.mjs';
import { done, stage } from './stage.mjs';
import { eventually } from './wait.mjs';

const many = 1500;
const on = stage({
  settings: { 'nacos.core.auth.enabled': 'false' }, // some tests use a proxy without a login
  fill: async (server) => {
    const { seed, api } = await import('./seed.mjs');
    const to = await seed(server.local);
    await to.post('v1/console/namespaces', { customNamespaceId: 'full', namespaceName: 'Full' });
    const work = Array.from({ length: many }, (_, i) => i);
    await Promise.all(Array.from({ length: 16 }, async () => {
      for (let i = work.pop(); i !== undefined; i = work.pop()) await to.publish(`c-${String(i).padStart(4, '0')}.yaml`, `n: ${i}\n`, { tenant: 'full', type: 'yaml' });
    }));
    return api(server.local);
  },
});
const { skip, at } = on;

/** Uploads a file, and returns the last line of the response. */
async function forward(question, file) {
  const asked = http.request(`${on.server.local}${question.url.replace('/held/', '')}`, { method: 'POST', headers: question.headers });
  const [answer] = await once(asked.end(file), 'response');
  return (await text(answer)).trim().split('\n').at(-1);
}

test('an import shows the upload progress, then the number of imported configs', { skip }, async () => {
  const zip = Buffer.from(await (await fetch(`${on.server.local}v1/cs/configs?exportV2=true&tenant=full&group=&dataId=&appName=&ids=`)).arrayBuffer());
  // Send each line only after the page has shown the previous one, because a busy browser would read them all together.
  let held;
  let holding = false;
  const proxy = await prefixProxy(on.server.port, '/held', (_, question, answer) => holding && /^multipart/.test(question.headers['content-type']) && (held = { question, answer }));
  const page = await on.open();
  await page.goto(`${proxy.url}#/ns/dev/import`);
  await page.locator('input[type=file]').setInputFiles({ name: 'export.zip', mimeType: 'application/zip', buffer: zip });
  const begin = page.getByRole('button', { name: 'Import 1,500 configs' });
  await begin.waitFor();
  holding = true;
  await begin.click();
  await page.getByRole('progressbar', { name: /^Uploaded|Processing the file/ }).waitFor();
  const { question, answer } = await eventually('the upload', () => held);
  const result = await forward(question, await buffer(question));
  answer.writeHead(200, { 'Content-Type': 'application/x-ndjson' });
  for (const [step, name] of [[{ done: 0, checked: 20 }, 'Checked 20 of 1,500'], [{ done: many / 2 }, '750 of 1,500']]) {
    answer.write(`${JSON.stringify({ ...step, of: many })}\n`);
    await page.getByRole('progressbar', { name, exact: true }).waitFor();
  }
  answer.end(`{"status":200}\n${result}`);
  await page.getByText('1,500 configs written').waitFor();
  await done(page);
  proxy.stop();
});

const planned = /\/ext\/bulk\/[0-9a-f]{32}(\?.*)?$/;

/** Holds a confirmed operation and reports it as half done, until the returned function is called. */
async function holdHalfway(page) {
  let letGo;
  const held = new Promise((go) => { letGo = go; });
  await page.route(/\/ext\/bulk\/[0-9a-f]{32}\/apply$/, async (route) => {
    await held;
    await route.continue();
  });
  await page.route(planned, async (route) => {
    const response = await route.fetch();
    const answer = await response.json();
    if (answer.data.state === 'planned') Object.assign(answer.data, { state: 'applying', done: answer.data.of / 2 });
    await route.fulfill({ response, json: answer });
  });
  return async () => {
    letGo();
    await page.unrouteAll({ behavior: 'wait' }); // so that no poll is in flight when the page closes
  };
}

/** Confirms an operation, and checks that the dialog shows its progress. */
async function confirmed(page, dialog, name, of) {
  const letGo = await holdHalfway(page);
  await dialog.getByRole('button', { name, exact: true }).click();
  await dialog.getByRole('progressbar', { name: `${of / 2} of ${of}` }).waitFor();
  await letGo();
}

test('a clone previews the configs to create, and skips existing configs', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/full/configs?size=100'));
  await page.getByRole('link', { name: 'c-0000.yaml' }).waitFor();
  const dialog = page.getByRole('dialog', { name: /^(Clone 100 configs|Finished)$/ });
  const plan = async () => {
    await page.getByRole('toolbar').getByRole('button', { name: 'Clone' }).click();
    await dialog.getByLabel('Target namespace').selectOption('prod');
    await dialog.getByRole('button', { name: 'Preview' }).click();
  };
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await plan();
  await dialog.getByRole('listitem').filter({ hasText: /Create.*c-0000\.yaml/ }).waitFor();
  await confirmed(page, dialog, 'Clone', 100);
  await page.getByText('100 configs written.').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'c-0042.yaml', group: 'DEFAULT_GROUP', tenant: 'prod' }), 'n: 42\n');
  await dialog.getByText('100 applied.').waitFor();
  await dialog.locator('footer').getByRole('button', { name: 'Close' }).click();
  await plan();
  await dialog.getByRole('row', { name: /c-0000\.yaml.*No change/ }).waitFor();
  assert.equal(await dialog.getByRole('button', { name: 'Clone', exact: true }).getAttribute('aria-disabled'), 'true');
  await done(page);
});

test('a bulk deletion requires typing the count, shows its progress, and can be undone', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/full/configs?size=50'));
  await page.getByRole('link', { name: 'c-0000.yaml' }).waitFor();
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await page.getByRole('toolbar').getByRole('button', { name: 'Delete' }).click();
  const dialog = page.getByRole('dialog', { name: /^(Delete 50 configs\?|Finished)$/ });
  await dialog.getByRole('listitem').filter({ hasText: /Delete.*c-0000\.yaml/ }).waitFor();
  assert.equal(await dialog.getByRole('listitem').count(), 50);
  assert.equal(await dialog.getByRole('button', { name: 'Delete', exact: true }).getAttribute('aria-disabled'), 'true');
  await dialog.getByLabel('Type 50 to confirm').fill('50');
  await on.to.publish('c-0007.yaml', 'n: changed\n', { tenant: 'full', type: 'yaml' }); // a concurrent write after the preview
  await confirmed(page, dialog, 'Delete', 50);
  await page.getByText('49 configs deleted.').waitFor();
  await page.getByRole('dialog', { name: 'Finished' }).getByText('49 applied, 1 not applied.').waitFor();
  await dialog.getByRole('row', { name: /c-0007\.yaml.*Conflict: changed since preview/ }).waitFor();
  await page.getByText('of 1,451').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'c-0007.yaml', group: 'DEFAULT_GROUP', tenant: 'full' }), 'n: changed\n');
  await dialog.getByRole('button', { name: 'Undo 49' }).click();
  const back = page.getByRole('dialog', { name: 'Undo these changes?' });
  await back.getByRole('listitem').filter({ hasText: /Create.*c-0000\.yaml/ }).waitFor();
  await back.getByRole('button', { name: 'Undo', exact: true }).click();
  await page.getByText('49 changes undone.').waitFor();
  await page.getByText('of 1,500').waitFor();
  assert.equal(await on.to.get('v1/cs/configs', { dataId: 'c-0042.yaml', group: 'DEFAULT_GROUP', tenant: 'full' }), 'n: 42\n');
  await done(page);
});

test('a bulk change of many instances shows its progress', { skip }, async () => {
  for (let i = 0; i < 250; i++) await on.to.register('crowd', `10.6.${i >> 8}.${i & 255}`, 80, { ephemeral: false });
  const page = await on.open();
  await page.goto(at('/ns/public/instances?q=crowd&size=500'));
  await page.getByText('of 250').waitFor();
  await page.getByRole('checkbox', { name: 'Select all rows' }).click();
  await page.getByRole('toolbar').getByRole('button', { name: 'Set weight' }).click();
  const dialog = page.getByRole('dialog', { name: /^(Set weight: 250 instances|Finished)$/ });
  await dialog.getByRole('textbox', { name: 'Weight' }).fill('2');
  await dialog.getByText('1 → 2').first().waitFor();
  await confirmed(page, dialog, 'Set weight', 250);
  await page.getByText('250 instances updated.').waitFor();
  assert.deepEqual([...new Set(JSON.parse(await on.to.get('v1/ns/instance/list', { serviceName: 'crowd' })).hosts.map((one) => one.weight))], [2]);
  await done(page);
});

test('an export contains only the selected configs', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/public/configs'));
  await page.getByRole('checkbox', { name: 'Select payment.json' }).click();
  const saved = page.waitForEvent('download');
  await page.getByRole('toolbar').getByRole('button', { name: 'Export' }).click();
  const file = await saved;
  assert.match(file.suggestedFilename(), /^nacos_config_export_\d+\.zip$/);
  const chunks = [];
  for await (const part of await file.createReadStream()) chunks.push(part);
  const text = Buffer.concat(chunks).toString('latin1');
  assert.match(text, /DEFAULT_GROUP\/payment\.json/);
  assert.doesNotMatch(text, /order\.yaml/);
  await done(page);
});

test('a rollout by tag reaches the clients that send the tag', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/public/configs/DEFAULT_GROUP/payment.json?tab=gray'));
  await page.getByRole('button', { name: 'Start a rollout' }).click();
  const dialog = page.getByRole('dialog', { name: 'Start a rollout' });
  await dialog.getByLabel('Select clients by').selectOption('Tag');
  await dialog.getByRole('textbox', { name: 'Tag', exact: true }).fill('canary');
  await dialog.locator('.cm-content').click();
  await page.keyboard.press('ControlOrMeta+a');
  await page.keyboard.insertText('{"currency": "CNY"}');
  await dialog.getByRole('button', { name: 'Publish to these clients' }).click();
  await page.getByText('Rollout started.').waitFor();
  const ask = (headers) => fetch(`${on.server.local}v1/cs/configs?dataId=payment.json&group=DEFAULT_GROUP`, { headers }).then((answer) => answer.text());
  assert.match(await ask({ 'Vipserver-Tag': 'canary' }), /CNY/);
  assert.match(await ask({}), /EUR/);
  await page.getByRole('button', { name: 'Roll back' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Roll back' }).click();
  await page.getByText('Rollout rolled back.').waitFor();
  assert.match(await ask({ 'Vipserver-Tag': 'canary' }), /EUR/);
  await done(page);
});

test('compare, import and clone notice a config that differs only in its type, description and tags', { skip }, async () => {
  for (const id of ['from', 'onto']) await on.to.post('v1/console/namespaces', { customNamespaceId: id, namespaceName: id });
  await on.to.publish('app.yaml', 'a: 1', { tenant: 'from', type: 'yaml', desc: 'new', config_tags: 'a,b' });
  await on.to.publish('app.yaml', 'a: 1', { tenant: 'onto', type: 'text', desc: 'old', config_tags: 'a' });
  for (const [tenant, config_tags] of [['from', 'a,b'], ['onto', 'b,a']]) await on.to.publish('twin.yaml', 'a: 1', { tenant, type: 'yaml', config_tags });
  const page = await on.open();
  const dialog = page.getByRole('dialog');
  await page.goto(at('/ns/onto/import'));
  const archive = await on.to.file('v3/console/ext/config/export', { namespaceId: 'from' });
  await page.locator('input[type=file]').setInputFiles({ name: 'from.zip', mimeType: 'application/zip', buffer: archive });
  await page.getByText('0 new, 1 different, 1 identical').waitFor();

  await page.goto(at('/compare?left=from&right=onto'));
  await page.getByRole('row', { name: /app\.yaml.*Different.*Type, Tags, Description/ }).getByRole('button').click();
  await dialog.getByRole('definition').filter({ hasText: 'text → yaml' }).waitFor();
  await dialog.getByRole('button', { name: 'Copy entire config' }).click();
  await dialog.getByRole('button', { name: /^Copy to onto/ }).click();
  await eventually('the copy', async () => {
    const { type, desc, configTags } = JSON.parse(await on.to.get('v1/cs/configs', { show: 'all', tenant: 'onto', group: 'DEFAULT_GROUP', dataId: 'app.yaml' }));
    return `${type} ${desc} ${configTags}` === 'yaml new a,b';
  });
  await done(page);
});
