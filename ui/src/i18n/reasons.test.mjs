// Compares the texts of errors with the keys and reasons in the Go source.
import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test, vi } from 'vitest';
import { ApiError } from '../api/errors';
import { en } from './en';
import { errorText, fieldErrorText } from './errors';
import { zh } from './zh';

vi.mock('./index', async () => {
  const { en } = await import('./en');
  return { texts: () => en };
});

const root = fileURLToPath(new URL('../../../', import.meta.url));
const read = (name) => readFileSync(root + name, 'utf8');
const go = ['service', 'controller', 'middleware', 'cmd/node']
  .flatMap((dir) => readdirSync(root + dir, { recursive: true }).map((name) => `${dir}/${name}`))
  .filter((name) => name.endsWith('.go') && !name.endsWith('_test.go'))
  .map(read)
  .join('\n');

const all = (pattern, text = go) => [...text.matchAll(pattern)].map((match) => match[1]);

const keys = new Set([
  ...all(/\.Keyed\("(\w+)"[,)]/g),
  ...all(/Refuse\([\w.]+, [\w.]+, "(\w+)"/g),
  ...all(/(?:service\.\w+:|Key:|return) "(\w+)"/g, read('controller/dialect/keyed_error.go')),
  ...['access_in_use', 'sso_name', 'review_failed', 'review_outdated', 'rolled_back_gets_traffic'], // computed; see the next test
]);

const reasons = new Set([
  ...all(/\b(?:Because|badTarget)\("(\w+)"[,)]/g),
  ...all(/(?:Params: |illegal\(.*)map\[string\]string\{"reason": "(\w+)"[,}]/g),
  ...all(/return "(not_\w+)"/g, read('controller/form/typed.go')),
  ...all(/\b(?:archive|file)Errorf\("(\w+)"/g).map((name) => `archive_${name}`),
]);

test('the Go source computes a key or a reason only in the places that this file knows', () => {
  const computed = new Set(all(/\b(?<!\) )((?:Keyed|Because)\((?!"\w+"[,)])[^,)]*)/g));
  expect([...computed].sort()).toEqual([
    'Because(conversion.Reason(',
    'Because(reason',
    'Keyed("review_" + string(d.State',
    'Keyed(KeyAccessInUse',
    'Keyed(keySSOName',
    'Keyed(w.Key',
  ]);
});

test.each([
  ['English', en],
  ['Chinese', zh],
])('every key and reason has a text in %s, and every reason is used', (_, t) => {
  expect([...keys].filter((key) => !t.errorKeys[key] && !t.genericKeys[key])).toEqual([]);
  const translated = Object.keys({ ...t.fieldReasons, ...t.errorReasons }).filter((name) => !name.startsWith('skipped_'));
  expect([...reasons].filter((reason) => !translated.includes(reason))).toEqual([]);
  expect(translated.filter((reason) => !reasons.has(reason))).toEqual([]);
});

test('the server sends each value that the text of a reason uses', () => {
  const lacking = [];
  for (const [call, reason] of go.matchAll(/\bBecause\("(\w+)".*/g)) {
    const sent = reason.startsWith('zone_file_') ? read('service/dns/zones/parse.go') : call; // see messageList.rejection
    const params = new Proxy({}, { get: (_, name) => void (sent.includes(`"${name}", `) || lacking.push(`${name} in ${call}`)) });
    for (const t of [en, zh]) (t.fieldReasons[reason] ?? t.errorReasons[reason])(params);
  }
  expect(lacking).toEqual([]);
});

const refusal = (status, data, key, params = {}) => ApiError.from('POST', 'x', status, { code: 1, data, error: { key, params } });

test('a shared reason names its field, except at that field', () => {
  const error = refusal(400, 'too long', 'invalid', { reason: 'too_long', limit: '3', field: 'dataId' });
  expect(fieldErrorText(error)).toBe('Enter at most 3 characters.');
  expect(errorText(error)).toBe('Data ID: Enter at most 3 characters.');
});

test('a rejected zone file lists its lines, translated if they have a reason', () => {
  const lines = JSON.stringify([
    { line: '2', message: 'untranslated', reason: 'zone_comment' },
    { line: '3', message: 'rare cause' },
  ]);
  expect(zh.errorReasons.zone_file_invalid({ lines, more: '4' }).split('\n').slice(0, 3)).toEqual([
    '第 2 行：注释必须以分号（;）开头。',
    '第 3 行：rare cause',
    '另有 4 行未显示。',
  ]);
});

test('a generic key shows the whole message, and no cause of its own', () => {
  const message = `<a> ${'is taken\n'.repeat(60)}`;
  const error = refusal(409, message, 'conflict');
  expect(errorText(error)).toBe(`The request conflicts with the current state. (${message})`);
  expect(error.conflict).toBe(false);
});

test.each([401, 403, 404, 409])('status %i from a proxy implies no cause', (status) => {
  const error = ApiError.from('GET', 'x', status, '<h1>token expired</h1>');
  expect(errorText(error)).toBe(`The request failed with HTTP status ${status}. (token expired)`);
  expect([error.expired, error.forbidden, error.missing, error.conflict]).not.toContain(true);
});
