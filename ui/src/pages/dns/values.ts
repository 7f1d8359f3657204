import type { RecordType } from '../../api/dns';
import type { DomainsRecordView, DomainsStateView } from '../../api/generated';
import type { Dictionary } from '../../i18n/dictionary';

/** One field of a record's value. */
export interface Part {
  key: keyof Dictionary['dns']['parts'];
  example?: string;
  initial?: string;
  /** The field needs only a third of a line. */
  short?: boolean;
  /** The largest value of a numeric field. */
  max?: number;
}

const host: Part = { key: 'host', example: 'host.example.com' };
const short = (key: Part['key'], initial = ''): Part => ({ key, initial, short: true });
const numeric = (key: Part['key'], initial = '', max = 65_535): Part => ({ ...short(key, initial), max });

/** The fields of each record type, in zone file order. */
export const partsOf: Record<RecordType, Part[]> = {
  A: [{ key: 'ipv4', example: '192.0.2.7' }],
  AAAA: [{ key: 'ipv6', example: '2001:db8::7' }],
  CNAME: [host],
  SERVICE: [short('namespace', 'public'), short('group', 'DEFAULT_GROUP'), short('service')],
  SRV: [numeric('priority', '0'), numeric('share', '10'), numeric('port'), host],
  TXT: [{ key: 'text' }],
  MX: [numeric('priority', '10'), host],
  PTR: [host],
  NS: [host],
  CAA: [numeric('flags', '0', 255), short('tag', 'issue'), { key: 'value', example: 'ca.example.com' }],
};

export const recordTypes = Object.keys(partsOf) as RecordType[];

export const initialParts = (type: RecordType) => partsOf[type].map((part) => part.initial ?? '');

/** Splits a record value in the server's format into its fields. */
export function splitValue(type: RecordType, value: string): string[] {
  if (type === 'SERVICE') return /^(.*?)##(.*?)@@(.*)$/.exec(value)?.slice(1) ?? ['public', 'DEFAULT_GROUP', value];
  const words = value.split(' ');
  const last = partsOf[type].length - 1;
  return [...words.slice(0, last), words.slice(last).join(' ')];
}

export function joinValue(type: RecordType, typed: string[]): string {
  const parts = typed.map((part) => part.trim());
  const [a, b, c = ''] = parts;
  if (type === 'SERVICE') return `${a}##${b}@@${c}`;
  if (type === 'CAA' && !c.startsWith('"')) return `${a} ${b} "${c.replace(/["\\]/g, '\\$&')}"`;
  return parts.join(' ');
}

export function splitCheck(check = '') {
  const [, kind = '', port = '', path = ''] = /^(\w+):([^/]*)(.*)$/.exec(check) ?? [];
  return { kind, port, path };
}

export function joinCheck({ kind, port, path }: ReturnType<typeof splitCheck>): string {
  return kind && `${kind}:${port.trim()}${kind === 'http' ? path.trim().replace(/^(?=[^/])/, '/') : ''}`;
}

/** Normalizes a list of networks to the comma-separated form that the server accepts. */
export const networkList = (typed: string) =>
  typed
    .split(/[\s,;，；、]+/)
    .filter(Boolean)
    .join(',');

/** Returns a record's fully qualified name. A name with a trailing dot is already qualified. */
export function fullName(name: string, zone: string): string {
  if (name === '@') return zone;
  if (name.endsWith('.')) return name.slice(0, -1);
  return `.${name.toLowerCase()}`.endsWith(`.${zone}`) ? name : `${name}.${zone}`; // matches the server's interpretation
}

/** Reports whether a record contains every word of a filter. */
export function matches(record: DomainsRecordView, zone: string, filter: string): boolean {
  const text = [record.name, fullName(record.name, zone), record.value, record.networks, record.check].join(' ').toLowerCase();
  return filter
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

/** The props of a text field for a name, an address or a number. */
export const literal = { autoCapitalize: 'none', className: 'wrap-anywhere [&_input]:font-mono' };

export const isLoopback = (address: string) => address.startsWith('127.') || address === '::1';

/** Returns a dig command that queries this node. If the node listens on all addresses, the command uses the page's host. */
export function digCommand({ bindAddress, port }: Pick<DomainsStateView, 'bindAddress' | 'port'>, pageHost: string, name: string): string {
  const server = ['', '0.0.0.0', '::'].includes(bindAddress) ? pageHost.replace(/[[\]]/g, '') : bindAddress;
  const word = /^[\w.-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
  return `dig @${server} -p ${port} ${/^[-+@]/.test(name) ? '-q ' : ''}${word}`;
}
