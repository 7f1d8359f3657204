import type { CatalogEntryVersion } from './catalog';
import { del, get, post, put } from './http';
import type { Write } from './preview';
import type { Board, Summary } from './reliability';
import { everywhere, type Answering, type HealthChecker, type Page, type ServiceDetail, type Subscriber } from './types';

/** Identifies a service. */
export interface ServiceName {
  ns: string;
  group: string;
  service: string;
}

export interface ServiceForm {
  protectThreshold: number;
  metadata: Record<string, string>;
  selector: { type: string; expression?: string };
  ephemeral: boolean;
}

const root = 'v3/console/ns';
const ext = 'v3/console/ext';
const named = (s: ServiceName) => ({ namespaceId: s.ns, groupName: s.group, serviceName: s.service });

export const namingKeys = {
  service: (s: ServiceName) => ['service', s.ns, s.group, s.service] as const,
  subscribers: (s: ServiceName, page: number, size: number) => ['service', s.ns, s.group, s.service, 'subscribers', page, size] as const,
  services: (q: ServiceQuery) => ['services', q.namespaceId, q] as const,
  servicesIn: (ns: string) => ['services', ns] as const,
  instances: (q: InstanceQuery) => ['instances', q.namespaceId, q] as const,
  instancesIn: (ns: string) => ['instances', ns] as const,
  activity: (s: ServiceName) => ['service', s.ns, s.group, s.service, 'activity'] as const,
};

export const getService = (s: ServiceName) => get<ServiceDetail>(`${root}/service`, named(s));

const fields = (s: ServiceName, form: ServiceForm) => ({
  ...named(s),
  protectThreshold: form.protectThreshold,
  metadata: JSON.stringify(form.metadata),
  selector: JSON.stringify(form.selector),
  ephemeral: form.ephemeral,
});

export const createService = (s: ServiceName, form: ServiceForm) => post<string>(`${root}/service`, fields(s, form));

export const updateService = (s: ServiceName, form: ServiceForm) => put<string>(`${root}/service`, fields(s, form));

export const deleteService = (s: ServiceName) => del<string>(`${root}/service`, named(s));

export const listSubscribers = (s: ServiceName, page: number, size: number) =>
  get<Page<Subscriber>>(`${root}/service/subscribers`, { ...named(s), pageNo: page, pageSize: size });

export interface PersistentInstance {
  ip: string;
  port: number;
  clusterName: string;
}

export const registerPersistent = (s: ServiceName, instance: PersistentInstance, weight: number, metadata: Record<string, string>) =>
  post<string>(`${root}/instance`, { ...named(s), ...instance, weight, metadata: JSON.stringify(metadata), ephemeral: false });

export const deregisterPersistent = (s: ServiceName, instance: PersistentInstance) =>
  del<string>(`${root}/instance`, { ...named(s), ...instance, ephemeral: false });

export interface ClusterForm {
  cluster: string;
  port: number;
  ownPort: boolean;
  checker: HealthChecker;
  metadata: Record<string, string>;
}

export const updateCluster = (s: ServiceName, form: ClusterForm) =>
  put<string>(`${root}/service/cluster`, {
    ...named(s),
    clusterName: form.cluster,
    checkPort: form.port,
    useInstancePort4Check: form.ownPort,
    healthChecker: JSON.stringify(form.checker),
    metadata: JSON.stringify(form.metadata),
  });

export interface ServiceRow {
  namespaceId: string;
  groupName: string;
  serviceName: string;
  kind: 'ephemeral' | 'persistent';
  clusters: number;
  instances: number;
  healthy: number;
  disabled: number;
  /** The number of instances that are healthy and receive traffic. */
  serving: number;
  /** The typical number of serving instances, or 0 if the service has never had any. */
  usual: number;
  /** The number of registered instances, or the typical number while the service is down or has low capacity. */
  expected: number;
  state: 'up' | 'shrunk' | 'flapping' | 'down' | 'unknown' | 'gone';
  level: 'bad' | 'warn' | 'ok' | 'idle';
  subscribers: number;
  protectThreshold: number;
  protected: boolean;
  described: boolean;
  may: string;
  /** False if the service went down and was removed, or has only a catalog entry. */
  registered: boolean;
  /** Present only if the request sets details. */
  card?: Omit<CatalogEntryVersion, 'revision' | 'modified' | 'author' | 'removed'> & { usesDeprecated?: string[]; stillCalled?: boolean };
  sla?: Summary;
}

export interface ServicePage extends Page<ServiceRow> {
  summary: { services: number; instances: number; unhealthy: number; empty: number; protected: number; down: number; degraded: number };
  board?: Board;
  /** The nodes that were queried for subscribers. */
  nodes?: Answering[];
}

interface ServiceQuery {
  namespaceId: string;
  serviceName?: string;
  details?: boolean;
  board?: boolean;
  text?: string | undefined;
  lifecycle?: string | undefined;
  criticality?: string | undefined;
  unowned?: string | undefined;
  q?: string | undefined;
  groupName?: string | undefined;
  state?: string | undefined;
  kind?: string | undefined;
  metadata?: string | undefined;
  sort?: string | undefined;
  order?: string | undefined;
  pageNo: number;
  pageSize: number;
}

export interface InstanceRow {
  namespaceId: string;
  groupName: string;
  serviceName: string;
  clusterName: string;
  ip: string;
  port: number;
  instanceId: string;
  healthy: boolean;
  enabled: boolean;
  /** A kept drain disables the instance. */
  kept?: boolean;
  weight: number;
  /** The weight that callers receive, if a rollout overrides it. */
  effectiveWeight?: number;
  ephemeral: boolean;
  metadata: Record<string, string> | null;
  clientId: string;
  lastBeat: number;
  operator: { weight: boolean; enabled: boolean; metadata: string[] | null };
  client: { weight: number; enabled: boolean; metadata: Record<string, string> | null } | null;
  may: string;
  /** The reason why the instance is unhealthy or not checked. */
  cause: string;
  since: number;
}

interface InstanceQuery {
  namespaceId: string;
  serviceName?: string | undefined;
  groupName?: string | undefined;
  q?: string | undefined;
  clusterName?: string | undefined;
  health?: string | undefined;
  enabled?: string | undefined;
  metadata?: string | undefined;
  sort?: string | undefined;
  order?: string | undefined;
  pageNo: number;
  pageSize: number;
}

/** An instance event, such as a registration or a health change. */
export interface Happening {
  at: number;
  kind: 'registered' | 'deregistered' | 'disconnected' | 'expired' | 'unhealthy' | 'healthy' | 'altered' | 'operated';
  ip: string;
  port: number;
  clusterName: string;
  by: string;
  set: { weight: number | null; enabled: boolean | null; metadata: boolean } | null;
  node: string;
}

interface ServiceActivity {
  items: Happening[];
  total: number;
  /** The time since which the event list is complete. */
  since: number;
  flapping: { ip: string; port: number; clusterName: string; changes: number; first: number; last: number }[];
  window: number;
  usual: number;
  nodes: Answering[];
}

export const queryServices = (q: ServiceQuery, signal?: AbortSignal) => get<ServicePage>(`${ext}/services`, { ...everywhere(q) }, signal);

export const queryInstances = (q: InstanceQuery, signal?: AbortSignal) => get<Page<InstanceRow>>(`${ext}/instances`, { ...everywhere(q) }, signal);

type BatchAction = 'enable' | 'disable' | 'weight' | 'metadata' | 'deregister' | 'reset';

interface BatchResult {
  done: number;
  failed: { serviceName: string; ip: string; port: number; error: string }[] | null;
}

export const batchWrite = (namespaceId: string, action: BatchAction, value: string, rows: InstanceRow[]): Write => ({
  method: 'POST',
  path: `${ext}/instances/batch`,
  params: {
    namespaceId,
    action,
    value,
    instances: JSON.stringify(
      rows.map(({ groupName, serviceName, clusterName, ip, port, ephemeral }) => ({ groupName, serviceName, clusterName, ip, port, ephemeral })),
    ),
  },
});

export const batch = (...args: Parameters<typeof batchWrite>) => post<BatchResult>(`${ext}/instances/batch`, batchWrite(...args).params);

interface Moved {
  clientId: string;
  from: string;
  to: string;
}

/** Tells a client to reconnect to another node. If to is empty, the server chooses the node. */
export const moveClient = (clientId: string, to: string) => post<Moved>(`${ext}/client/move`, { clientId, ...(to && { to }) });

export const getActivity = (s: ServiceName, signal?: AbortSignal) => get<ServiceActivity>(`${ext}/services/activity`, named(s), signal);
