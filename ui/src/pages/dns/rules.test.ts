import { expect, test, vi } from 'vitest';
import { networksRule, recordNameRule } from './rules';

vi.mock('../../i18n', async () => {
  const { dns } = await import('../../i18n/en/dns');
  return { texts: () => dns };
});

test('a network is an address, a CIDR range or a predefined name', () => {
  expect(networksRule('10.0.0.0/8，fd00::/8 ::1 fe80::1%eth0; 192.0.2.7 loopback')).toBe(false);
  for (const text of ['10.0.0/8', '10.0.0.0/33', '10.0.0.256', 'fd00:::/8', '10.0.0.0/']) expect(networksRule(text)).toContain(text);
});

test('a record name is inside its zone, and the apex has no CNAME record', () => {
  for (const name of ['@', '*', '*.dev', '_ldap._tcp', 'WWW.a.test.']) expect(recordNameRule(name, 'A', 'a.test')).toBe(false);
  for (const name of ['', 'a b', 'a..b', 'a.*', 'www.b.test.']) expect(recordNameRule(name, 'A', 'a.test')).toBeTruthy();
  expect(recordNameRule('a.test', 'CNAME', 'a.test')).toContain('CNAME');
});
