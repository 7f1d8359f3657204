import type { ClientsClient, ClientsUse } from './generated';
import type { ConfigName } from './config';
import { get } from './http';
import type { ServiceName } from './naming';

export type UseState = ClientsUse['state'];
export type ClientState = ClientsClient['state'];

/** Identifies a client among those at its address. */
export interface ClientIdentity {
  ip: string;
  app: string;
  /** The user or token that the client logs in with. */
  account?: string;
  /** Set for a row that has only requests without valid credentials. */
  sender?: string;
}

const ext = 'v3/console/ext';
const named = (c: ConfigName) => ({ namespaceId: c.ns, groupName: c.group, dataId: c.dataId });

/** The query for a page of clients. only is 'denied' or 'outdated'; any other value selects all clients. */
export const fleetQuery = (namespaceId: string, q: string, only: string, pageNo: number, pageSize: number) => ({
  queryKey: ['clients', namespaceId, q, only, pageNo, pageSize],
  queryFn: () =>
    get(`${ext}/fleet`, {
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
  queryFn: () => get(`${ext}/fleet/client`, { client: ip, app, account, sender }),
});

export const loudestQuery = {
  queryKey: ['loudest'],
  queryFn: () => get(`${ext}/fleet/loudest`),
};

export const usersQuery = (c: ConfigName) => ({
  queryKey: ['config', c.ns, c.group, c.dataId, 'users'],
  queryFn: () => get(`${ext}/config/usedby`, named(c)),
});

export const explainConfig = (c: ConfigName, clientIp: string, connection: string, language: string) =>
  get('v3/admin/cs/explain', { ...named(c), clientIp, connection, language });

export const explainService = (s: ServiceName, clientIp: string, instance: string, language: string) =>
  get('v3/admin/ns/explain', { namespaceId: s.ns, groupName: s.group, serviceName: s.service, clientIp, instance, language });
