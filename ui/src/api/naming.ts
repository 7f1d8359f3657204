import type { BrowseInstanceLine, NamingChecker } from './generated';
import { del, get, post, put } from './http';
import type { Write } from './preview';
import { everywhere } from './types';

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

export const getService = (s: ServiceName) => get(`${root}/service`, named(s));

const fields = (s: ServiceName, form: ServiceForm) => ({
  ...named(s),
  protectThreshold: form.protectThreshold,
  metadata: JSON.stringify(form.metadata),
  selector: JSON.stringify(form.selector),
  ephemeral: form.ephemeral,
});

export const createService = (s: ServiceName, form: ServiceForm) => post(`${root}/service`, fields(s, form));

export const updateService = (s: ServiceName, form: ServiceForm) => put(`${root}/service`, fields(s, form));

export const deleteService = (s: ServiceName) => del(`${root}/service`, named(s));

export const listSubscribers = (s: ServiceName, page: number, size: number) =>
  get(`${root}/service/subscribers`, { ...named(s), pageNo: page, pageSize: size });

export interface PersistentInstance {
  ip: string;
  port: number;
  clusterName: string;
}

export const registerPersistent = (s: ServiceName, instance: PersistentInstance, weight: number, metadata: Record<string, string>) =>
  post(`${root}/instance`, { ...named(s), ...instance, weight, metadata: JSON.stringify(metadata), ephemeral: false });

export const deregisterPersistent = (s: ServiceName, instance: PersistentInstance) => del(`${root}/instance`, { ...named(s), ...instance, ephemeral: false });

export interface ClusterForm {
  cluster: string;
  port: number;
  ownPort: boolean;
  checker: NamingChecker;
  metadata: Record<string, string>;
}

export const updateCluster = (s: ServiceName, form: ClusterForm) =>
  put(`${root}/service/cluster`, {
    ...named(s),
    clusterName: form.cluster,
    checkPort: form.port,
    useInstancePort4Check: form.ownPort,
    healthChecker: JSON.stringify(form.checker),
    metadata: JSON.stringify(form.metadata),
  });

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

export const queryServices = (q: ServiceQuery, signal?: AbortSignal) => get(`${ext}/services`, { ...everywhere(q) }, signal);

export const queryInstances = (q: InstanceQuery, signal?: AbortSignal) => get(`${ext}/instances`, { ...everywhere(q) }, signal);

type BatchAction = 'enable' | 'disable' | 'weight' | 'metadata' | 'deregister' | 'reset';

export const batchWrite = (namespaceId: string, action: BatchAction, value: string, rows: BrowseInstanceLine[]): Write => ({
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

export const batch = (...args: Parameters<typeof batchWrite>) => post(`${ext}/instances/batch`, batchWrite(...args).params);

/** Tells a client to reconnect to another node. If to is empty, the server chooses the node. */
export const moveClient = (clientId: string, to: string) => post(`${ext}/client/move`, { clientId, ...(to && { to }) });

export const getActivity = (s: ServiceName, signal?: AbortSignal) => get(`${ext}/services/activity`, named(s), signal);
