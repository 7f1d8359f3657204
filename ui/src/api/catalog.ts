import type { CatalogVersion } from './generated';
import { del, get, put, send, type Params, type Routes } from './http';

export const lifecycles = ['planned', 'live', 'deprecated', 'retired'] as const;
export const criticalities = ['critical', 'high', 'medium', 'low'] as const;
export type Lifecycle = CatalogVersion['lifecycle'];

export type Stage = Pick<CatalogVersion, 'lifecycle' | 'sunset' | 'successor'>;

export type ServiceRef = Record<'namespaceId' | 'groupName' | 'serviceName', string>;

export interface Rows<T> {
  total: number;
  rows: T[];
}

export type Coverage = Pick<Routes['GET'][`${typeof root}/dependency`], 'since' | 'lossy' | 'answered'>;

const root = 'v3/admin/governance';

export const catalogKeys = { all: ['cards'] as const, of: (what: string, asked: Params) => ['cards', what, asked] as const };

export const getCatalogEntry = (ref: ServiceRef) => get(`${root}/card`, ref);
export const getCatalogEntryHistory = (ref: ServiceRef) => get(`${root}/card/history`, ref);
export const saveCatalogEntry = (ref: ServiceRef, fields: Params) => put(`${root}/card`, { ...ref, ...fields });
export const deleteCatalogEntry = (ref: ServiceRef, revision: number) => del(`${root}/card`, { ...ref, revision });
export const getDependencies = (asked: Params) => get(`${root}/dependency`, asked);
export const getFindings = (asked: Params) => get(`${root}/findings`, asked);

export async function exported(what: 'card' | 'dependency', query: Params): Promise<string> {
  const answer = await send({ method: 'GET', path: `${root}/${what}/export`, query });
  if (typeof answer !== 'string') return JSON.stringify(answer, null, 2);
  return query.format === 'csv' ? `\ufeff${answer}` : answer; // fetch strips the byte order mark
}
