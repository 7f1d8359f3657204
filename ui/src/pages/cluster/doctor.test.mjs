import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { checks } from './doctor.zh';

const params = (text) => [...new Set(text.match(/\{\w+\}/g))].sort();

test('each check of a server is translated, with its parameters', () => {
  const table = readFileSync(new URL('../../../../service/doctor/checks.go', import.meta.url), 'utf8').split(
    '// Checks of the links and differences between nodes.',
  )[1];
  const server = [...table.matchAll(/"(\w+)", (?:Bad|Warn|Note), (".*",\s+".*")/g)].map(([, id, texts]) => [id, params(texts)]);
  expect(Object.entries(checks).map(([id, texts]) => [id, params(texts.join())])).toEqual(server);
});
