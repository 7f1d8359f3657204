import { get } from './http';

interface TopologyQuery {
  namespaceId: string;
  focus?: string | undefined;
  depth?: string | undefined;
  days?: number | undefined;
  groupBy?: string | undefined;
}

export const topologyKeys = { one: (q: TopologyQuery) => ['topology', q.namespaceId, q] as const };

export const getTopology = (q: TopologyQuery, signal?: AbortSignal) => get('v3/console/ext/topology', { ...q }, signal);
