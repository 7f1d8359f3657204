import { del, get, post, postFile, put, send, type Params } from './http';

const root = 'v3/admin/dns';

/** The DNS server status and listen address of the node that serves the console. */
export interface DnsState {
  enabled: boolean;
  bindAddress: string;
  port: number;
  suffix: string;
}

export type RecordType = 'A' | 'AAAA' | 'CNAME' | 'SERVICE' | 'SRV' | 'TXT' | 'MX' | 'PTR' | 'NS' | 'CAA';

export interface DnsRecord {
  id: string;
  name: string;
  type: RecordType;
  value: string;
  ttl?: number;
  weight: number;
  networks?: string[];
  check?: string;
  failing: boolean;
  /** The reason why the health check fails or is skipped. */
  cause?: string;
}

export interface ZoneSummary {
  name: string;
  ttl: number;
  networks?: string[];
  comment?: string;
  serial: number;
  recordCount: number;
  failingCount: number;
}

export interface Zone extends ZoneSummary {
  records: DnsRecord[];
}

/** The target zone of a write. If serial is set, the server rejects the write after any other change to the zone. */
export interface ZoneRef {
  zone: string;
  serial?: number | undefined;
}

export type Imported = Record<'added' | 'changed' | 'removed' | 'unchanged', number> & { skipped?: string[]; warnings?: string[] };

export interface AnswerLine {
  name: string;
  type: string;
  ttl: number;
  value: string;
}

export interface Answer {
  rcode: string;
  records: AnswerLine[];
  additional: AnswerLine[];
  /** The name that only an upstream DNS server could resolve. */
  foreign?: string;
  cause?: string;
}

export const dnsKeys = {
  all: ['dns'],
  state: ['dns', 'state'],
  zones: ['dns', 'zones'],
  zone: (name: string) => ['dns', 'zone', name],
  lookup: (question: Params) => ['dns', 'lookup', question],
  names: (ns: string, group: string, service: string) => ['dns', 'names', ns, group, service],
};

export const getDnsState = () => get<DnsState>(`${root}/state`);
export const lookUp = (question: Params) => get<Answer>(`${root}/lookup`, question);
export const getNames = (namespaceId: string, groupName: string, serviceName: string) =>
  get<DnsState & { names: string[]; aliases: string[] }>(`${root}/names`, { namespaceId, groupName, serviceName });

export const listZones = () => get<ZoneSummary[]>(`${root}/zone/list`);
export const getZone = (zone: string) => get<Zone>(`${root}/zone`, { zone });
export const createZone = (zone: string, fields: Params) => post(`${root}/zone`, { zone, ...fields });
export const updateZone = (ref: ZoneRef, fields: Params) => put(`${root}/zone`, { ...ref, ...fields });
export const deleteZone = (ref: ZoneRef) => del(`${root}/zone`, { ...ref });
export const exportZone = (zone: string) => send({ method: 'GET', path: `${root}/zone/export`, query: { zone } }) as Promise<string>;

export function importZone(ref: ZoneRef, file: Blob, how: { replace: boolean; dryRun: boolean; skipUnsupported: boolean }) {
  const body = new FormData();
  body.set('file', file);
  return postFile<Imported>(`${root}/zone/import`, body, { ...ref, ...how }, () => undefined);
}

export const addRecord = (ref: ZoneRef, fields: Params) => post(`${root}/record`, { ...ref, ...fields });
export const updateRecord = (ref: ZoneRef, id: string, fields: Params) => put(`${root}/record`, { ...ref, id, ...fields });
export const deleteRecord = (ref: ZoneRef, id: string) => del(`${root}/record`, { ...ref, id });
