import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { checks } from './doctor.zh';

const params = (text) => [...new Set(text.match(/\{\w+\}/g))].sort();

test('each check of a server is translated, with its parameters', () => {
  const read = (name) => readFileSync(new URL(`../../../../service/monitoring/doctor/${name}`, import.meta.url), 'utf8');
  const table = read('checks.go').split('// Checks of the links and differences between nodes.')[1] + read('checks_database.go');
  const server = [...table.matchAll(/"(\w+)", (?:Bad|Warn|Note), (".*",\s+".*")/g)].map(([, id, texts]) => [id, params(texts)]);
  expect(Object.entries(checks).map(([id, texts]) => [id, params(texts.join())])).toEqual(server);
});
