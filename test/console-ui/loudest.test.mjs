// Tests the list of the loudest clients, on a server with a rate limit.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessibility } from './browser.mjs';
import { done, stage } from './stage.mjs';

const on = stage({ oneNode: 'exceeds the rate limit of one node', settings: { 'pharos.rate-limit.requests': '1', 'pharos.rate-limit.trusted-proxies': 'loopback' }, fill: () => undefined });
const { skip, at } = on;

test('the loudest client is listed first, with its rejected requests', { skip }, async () => {
  const page = await on.open();
  await page.goto(at('/ns/public/clients?in=all'));
  await page.getByRole('link', { name: 'Loudest clients' }).click();
  await page.waitForURL(/clients\?in=all&view=loudest$/);
  await page.getByText('Each client is limited to 1 request per second on each node, with bursts of 10.').waitFor();
  await page.getByText('No requests in the last minute').waitFor();

  const url = new URL('/nacos/v1/ns/service/list?pageNo=1&pageSize=1', on.server.local);
  const send = (address) => fetch(url, { headers: { 'X-Forwarded-For': address } }).then((response) => response.text());
  const responses = await Promise.all([send('10.0.0.1'), ...Array.from({ length: 80 }, () => send('10.0.0.2'))]);
  const rejected = responses.filter((text) => text.startsWith('tps over limit')).length;
  assert.ok(rejected > 0);

  await page.reload();
  const cells = (row) => page.locator('tbody tr').nth(row).getByRole('cell');
  await cells(1).first().waitFor();
  const withoutPeak = async (row) => (await cells(row).allTextContents()).toSpliced(3, 1);
  assert.deepEqual(await withoutPeak(0), ['10.0.0.2', 'Not authenticated', '80', String(rejected)]);
  assert.deepEqual(await withoutPeak(1), ['10.0.0.1', 'Not authenticated', '1', '–']);
  assert.deepEqual(await accessibility(page), []);
  await done(page);
});
