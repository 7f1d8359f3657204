// Rules for the fields of zones and records. They match the checks in service/dns/zones.
import type { RecordType } from '../../api/dns';
import { integerFrom, required } from '../../form/rules';
import { texts } from '../../i18n';
import { fullName, networkList, splitCheck, type Part } from './values';

const maxNetworks = 32;

const isDomain = (name: string) => name.length <= 253 && /^([\w-]{1,63}\.)+$/.test(`${name}.`);
const isIPv4 = (text: string) => /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){4}$/.test(`${text}.`);

function isIPv6(text: string): boolean {
  try {
    return /^[\da-f:.]+$/i.test(text) && new URL(`http://[${text}]`).host !== '';
  } catch {
    return false;
  }
}

// The server checks the names of predefined networks, such as loopback.
function isNetwork(text: string): boolean {
  const [, address = '', bits = '0'] = /^([^/%]*)(?:\/(\d+)|%.*)?$/.exec(text) ?? [];
  return /^[a-z-]+$/i.test(text) || (isIPv4(address) && Number(bits) <= 32) || (isIPv6(address) && Number(bits) <= 128);
}

export const ttlRule = (ttl: string) => integerFrom(ttl, 0, 604_800);

export const domainRule = (name: string) => !isDomain(name.replace(/\.$/, '')) && texts().dns.badDomain;

export const clientRule = (address: string) => address !== '' && !isIPv4(address) && !isIPv6(address) && texts().dns.badClient;

export const checkRule = (check: string) => check !== '' && integerFrom(splitCheck(check).port, 1, 65_535);

export function networksRule(typed: string): string | false {
  const networks = networkList(typed).split(',').filter(Boolean);
  const invalid = networks.find((one) => !isNetwork(one));
  if (invalid) return texts().dns.badNetwork(invalid);
  return networks.length > maxNetworks && texts().dns.tooManyNetworks(maxNetworks);
}

export function recordNameRule(name: string, type: RecordType, zone: string): string | false {
  const words = texts().dns;
  const full = fullName(name, zone).toLowerCase();
  if (!isDomain(full.replace(/^\*\./, ''))) return words.badName;
  if (!`.${full}`.endsWith(`.${zone}`)) return words.outsideZone(zone);
  return type === 'CNAME' && full === zone && words.apexAlias;
}

export function partRule({ key, max }: Part, value: string): string | false {
  if (max) return integerFrom(value, 0, max);
  if (key === 'ipv4') return !isIPv4(value) && texts().dns.badAddress('IPv4', '192.0.2.7');
  if (key === 'ipv6') return !isIPv6(value) && texts().dns.badAddress('IPv6', '2001:db8::7');
  return required(value) || (key === 'host' && /\s|:\/\//.test(value) && texts().dns.badDomain);
}
