import { del, get, put, send, type Params } from './http';
import type { Answering } from './types';

export const lifecycles = ['planned', 'live', 'deprecated', 'retired'] as const;
export const criticalities = ['critical', 'high', 'medium', 'low'] as const;
export type Lifecycle = (typeof lifecycles)[number];

export interface Stage {
  lifecycle: Lifecycle;
  sunset?: string;
  /** The replacement service, as group@@service. */
  successor?: string;
}

export interface CatalogEntryVersion extends Stage {
  description?: string;
  owner?: string;
  team?: string;
  contacts?: string[];
  links?: { title?: string; url: string }[];
  tags?: string[];
  criticality?: (typeof criticalities)[number];
  /** 0 if the catalog entry has never been saved. */
  revision: number;
  modified?: number;
  author?: string;
  removed?: boolean;
}

export type ServiceRef = Record<'namespaceId' | 'groupName' | 'serviceName', string>;

export interface CatalogEntry extends CatalogEntryVersion, ServiceRef {
  derivedFrom?: string[];
  registered: boolean;
  instances: number;
  usesDeprecated?: Call[];
  stillCalledBy?: Call[];
  stillCalledByCount?: number;
}

export interface Party {
  kind: 'service' | 'config' | 'application' | 'account' | 'client' | 'others';
  namespaceId?: string;
  groupName?: string;
  name: string;
}

export interface Edge {
  from: Party;
  to: Party;
  via: ('subscription' | 'listener' | 'query' | 'dns')[];
  lastSeen: number;
  queries: number;
  clients: number;
  inferred: boolean;
}

export type Call = Edge & Stage;

export interface Rows<T> {
  total: number;
  rows: T[];
}

export interface Coverage {
  since: number;
  lossy: boolean;
  answered: Answering[];
}

const root = 'v3/admin/governance';

export const catalogKeys = { all: ['cards'] as const, of: (what: string, asked: Params) => ['cards', what, asked] as const };

export const getCatalogEntry = (ref: ServiceRef) => get<CatalogEntry>(`${root}/card`, ref);
export const getCatalogEntryHistory = (ref: ServiceRef) => get<CatalogEntryVersion[]>(`${root}/card/history`, ref);
export const saveCatalogEntry = (ref: ServiceRef, fields: Params) => put(`${root}/card`, { ...ref, ...fields });
export const deleteCatalogEntry = (ref: ServiceRef, revision: number) => del(`${root}/card`, { ...ref, revision });
export const getDependencies = (asked: Params) =>
  get<Coverage & { usedBy: Rows<Edge>; uses: Rows<Edge>; impact: Rows<Party & { distance: number }> }>(`${root}/dependency`, asked);
export const getFindings = (asked: Params) =>
  get<Coverage & { deprecatedCalls: Rows<Call>; cycles: Rows<Party[]>; unused: Rows<Party> }>(`${root}/findings`, asked);

export async function exported(what: 'card' | 'dependency', query: Params): Promise<string> {
  const answer = await send({ method: 'GET', path: `${root}/${what}/export`, query });
  if (typeof answer !== 'string') return JSON.stringify(answer, null, 2);
  return query.format === 'csv' ? `\ufeff${answer}` : answer; // fetch strips the byte order mark
}
