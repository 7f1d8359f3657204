import type { DomainsRecordView } from './generated';
import { del, get, post, postFile, put, send, type Params } from './http';

const root = 'v3/admin/dns';

export type RecordType = DomainsRecordView['type'];

export type Zone = Awaited<ReturnType<typeof getZone>>;

/** The target zone of a write. If serial is set, the server rejects the write after any other change to the zone. */
export interface ZoneRef {
  zone: string;
  serial?: number | undefined;
}

export const dnsKeys = {
  all: ['dns'],
  state: ['dns', 'state'],
  zones: ['dns', 'zones'],
  zone: (name: string) => ['dns', 'zone', name],
  lookup: (question: Params) => ['dns', 'lookup', question],
  names: (ns: string, group: string, service: string) => ['dns', 'names', ns, group, service],
};

export const getDnsState = () => get(`${root}/state`);
export const lookUp = (question: Params) => get(`${root}/lookup`, question);
export const getNames = (namespaceId: string, groupName: string, serviceName: string) => get(`${root}/names`, { namespaceId, groupName, serviceName });

export const listZones = () => get(`${root}/zone/list`);
export const getZone = (zone: string) => get(`${root}/zone`, { zone });
export const createZone = (zone: string, fields: Params) => post(`${root}/zone`, { zone, ...fields });
export const updateZone = (ref: ZoneRef, fields: Params) => put(`${root}/zone`, { ...ref, ...fields });
export const deleteZone = (ref: ZoneRef) => del(`${root}/zone`, { ...ref });
export const exportZone = (zone: string) => send({ method: 'GET', path: `${root}/zone/export`, query: { zone } }) as Promise<string>;

export function importZone(ref: ZoneRef, file: Blob, how: { replace: boolean; dryRun: boolean; skipUnsupported: boolean }) {
  const body = new FormData();
  body.set('file', file);
  return postFile(`${root}/zone/import`, body, { ...ref, ...how }, () => undefined);
}

export const addRecord = (ref: ZoneRef, fields: Params) => post(`${root}/record`, { ...ref, ...fields });
export const updateRecord = (ref: ZoneRef, id: string, fields: Params) => put(`${root}/record`, { ...ref, id, ...fields });
export const deleteRecord = (ref: ZoneRef, id: string) => del(`${root}/record`, { ...ref, id });
