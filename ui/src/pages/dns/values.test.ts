import { expect, test } from 'vitest';
import type { RecordType } from '../../api/dns';
import { digCommand, fullName, joinCheck, joinValue, networkList, splitCheck, splitValue } from './values';

test.each<[RecordType, string, string[]]>([
  ['A', '192.0.2.7', ['192.0.2.7']],
  ['TXT', '"a  b" "c"', ['"a  b" "c"']],
  ['SRV', '0 10 80 a.example.', ['0', '10', '80', 'a.example.']],
  ['MX', '10 a.example.', ['10', 'a.example.']],
  ['CAA', '0 issue "ca.example; id=1"', ['0', 'issue', '"ca.example; id=1"']],
  ['SERVICE', 'prod##G@@a@@b', ['prod', 'G', 'a@@b']],
])('a value of %s passes its form unchanged', (type, value, parts) => {
  expect(splitValue(type, value)).toEqual(parts);
  expect(joinValue(type, parts)).toBe(value);
});

test.each(['', 'tcp:5432', 'http:80', 'http:80/a?b=c'])('the check "%s" passes its form unchanged', (check) => {
  expect(joinCheck(splitCheck(check))).toBe(check);
});

test('what people type gets the spelling of the server', () => {
  expect(joinValue('CAA', ['0', 'issue ', 'ca.example; id=1'])).toBe('0 issue "ca.example; id=1"');
  expect(joinCheck({ kind: 'http', port: '80', path: 'health' })).toBe('http:80/health');
  expect(joinCheck({ kind: 'tcp', port: '80', path: '/health' })).toBe('tcp:80');
  expect(networkList(' 10.0.0.0/8， ::1 ')).toBe('10.0.0.0/8,::1');
  expect(['@', 'www', 'www.a.test.', 'www.a.test', 'a.test', 'xa.test'].map((name) => fullName(name, 'a.test'))).toEqual([
    'a.test',
    'www.a.test',
    'www.a.test',
    'www.a.test',
    'a.test',
    'xa.test.a.test',
  ]);
});

test('the dig command names an address that answers, and a name is one word of it', () => {
  expect(digCommand({ bindAddress: '127.0.0.1', port: 53 }, 'host', 'a.nacos')).toBe('dig @127.0.0.1 -p 53 a.nacos');
  expect(digCommand({ bindAddress: '0.0.0.0', port: 53 }, '[::1]', '-a$b.nacos')).toBe("dig @::1 -p 53 -q '-a$b.nacos'");
});
