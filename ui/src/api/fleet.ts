import type { ConfigName, Listener } from './config';
import { get } from './http';
import type { ServiceName } from './naming';
import type { Answering, Page } from './types';

export type UseState = 'denied' | 'empty' | 'unhealthy' | 'off' | 'ok';
export type ClientState = UseState | 'behind' | 'missing' | 'gray' | 'reads';

/** An access that was denied to a client, or would have been. user and resource are both empty if the viewer cannot read the resource. */
export interface Denial {
  /** Empty if authentication failed. */
  user: string;
  resource: string;
  action: string;
  at: number;
  /** missing_permission, no_credentials, rejected_token, rejected_password, public_password or failed_login. */
  reason?: string;
  /** The request was allowed, because it needed no login. */
  observed?: boolean;
  agent?: string;
  /** The path of a management call. */
  endpoint?: string;
  /** The existing account whose password was rejected. */
  login?: string;
  /** Set if the client sent a namespace's display name instead of its ID. */
  namespaceName?: string;
  namespaceId?: string;
}

/** Identifies a client among those at its address. */
export interface ClientIdentity {
  ip: string;
  app: string;
  /** The user or token that the client logs in with. */
  account?: string;
  /** Set for a row that has only requests without valid credentials. */
  sender?: string;
}

/** A client: one application at one IP address. */
export interface Client {
  name?: string;
  /** The name is neither the client's account nor the name that it reports. */
  inferred?: boolean;
  account?: string;
  sender?: string;
  app: string;
  ip: string;
  /** One of the services that the client registers. */
  serviceName: string;
  agent: string;
  nodes: string[];
  lastSeen: number;
  state: ClientState;
  /** The latest real denial. */
  denial?: Denial;
  /** All denials and would-be denials. */
  denials?: Denial[];
  registers: number;
  subscribes: number;
  listens: number;
  reads: number;
}

/** An instance that a client registers or, if ip is absent, a service that it subscribes to. */
export interface Use {
  namespaceId: string;
  groupName: string;
  serviceName: string;
  ip?: string;
  port?: number;
  state: UseState;
}

/** A config that a client uses. The state 'reads' means that the client reads it without listening. */
export type ClientConfig = Omit<Listener, 'state'> & { state: Listener['state'] | 'reads' };

export interface Connection {
  clientId: string;
  node: string;
  movable: boolean;
}

export interface ClientFull extends Client {
  detail: { connections: Connection[]; instances: Use[]; subscriptions: Use[]; lookups?: Use[]; configs: ClientConfig[] };
  answered: Answering[];
}

export interface User {
  name?: string;
  inferred?: boolean;
  account?: string;
  app: string;
  ip: string;
  listens: boolean;
  lastRead: number;
  reads: number;
}

export interface Explanation {
  gets: boolean;
  summary: string;
  steps: { outcome: 'yes' | 'no' | 'note'; reason: string; subject: string; text: string }[] | null;
  /** The services of the same name that have instances, if the requested service has none. */
  similar?: { namespaceId: string; groupName: string; name: string }[];
}

/** The request counts of a client in the last minute. */
export interface LoudClient {
  /** Empty if the limit applies to the account at all addresses. */
  address: string;
  /** Empty for unauthenticated requests. */
  account: string;
  requests: number;
  rejected: number;
  /** The most requests to one node in one second. */
  peak: number;
}

const ext = 'v3/console/ext';
const named = (c: ConfigName) => ({ namespaceId: c.ns, groupName: c.group, dataId: c.dataId });

/** The query for a page of clients. only is 'denied' or 'outdated'; any other value selects all clients. */
export const fleetQuery = (namespaceId: string, q: string, only: string, pageNo: number, pageSize: number) => ({
  queryKey: ['clients', namespaceId, q, only, pageNo, pageSize],
  queryFn: () =>
    get<Page<Client> & { truncated: boolean; nodes: Answering[]; observedSince: number }>(`${ext}/fleet`, {
      namespaceId,
      q,
      denied: only === 'denied' ? 'true' : undefined,
      outdated: only === 'outdated' ? 'true' : undefined,
      pageNo,
      pageSize,
    }),
});

/** The query for one client. Instead of an address, ip can be a client ID. */
export const clientQuery = ({ ip, app, account = '', sender = '' }: ClientIdentity) => ({
  queryKey: ['client', ip, app, account, sender],
  queryFn: () => get<ClientFull>(`${ext}/fleet/client`, { client: ip, app, account, sender }),
});

export const loudestQuery = {
  queryKey: ['loudest'],
  queryFn: () => get<{ rate: number; burst: number; items: LoudClient[]; nodes: Answering[] }>(`${ext}/fleet/loudest`),
};

export const usersQuery = (c: ConfigName) => ({
  queryKey: ['config', c.ns, c.group, c.dataId, 'users'],
  queryFn: () => get<{ items: User[]; misses: Listener[]; truncated: boolean; nodes: Answering[] }>(`${ext}/config/usedby`, named(c)),
});

export const explainConfig = (c: ConfigName, clientIp: string, connection: string, language: string) =>
  get<Explanation>('v3/admin/cs/explain', { ...named(c), clientIp, connection, language });

export const explainService = (s: ServiceName, clientIp: string, instance: string, language: string) =>
  get<Explanation>('v3/admin/ns/explain', { namespaceId: s.ns, groupName: s.group, serviceName: s.service, clientIp, instance, language });
