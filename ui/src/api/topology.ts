import type { Lifecycle } from './catalog';
import type { ServiceRow } from './naming';
import type { Answering } from './types';
import { get } from './http';

export interface TopologyNode {
  id: string;
  kind: 'service' | 'application' | 'client' | 'group' | 'rest';
  groupName: string;
  name: string;
  health: 'ok' | 'warn' | 'bad' | 'empty' | 'unknown';
  instances: number;
  healthy: number;
  state?: ServiceRow['state'];
  serving: number;
  expected: number;
  subscribers: number;
  self: number;
  members: number;
  lifecycle?: Lifecycle;
}

export interface TopologyEdge {
  from: string;
  to: string;
  subscribers: number;
  inferred: boolean;
  queries?: number;
  lastSeen?: number;
  /** The mode of the service's intentions, if they deny some of the callers. */
  denied?: 'observe' | 'enforce';
}

/** The dependency graph of services and their callers. */
export interface Topology {
  nodes: TopologyNode[];
  edges: TopologyEdge[];
  alone: number;
  impact: { services: number; subscribers: number } | null;
  truncated: boolean;
  answered: Answering[];
}

interface TopologyQuery {
  namespaceId: string;
  focus?: string | undefined;
  depth?: string | undefined;
  days?: number | undefined;
  groupBy?: string | undefined;
}

export const topologyKeys = { one: (q: TopologyQuery) => ['topology', q.namespaceId, q] as const };

export const getTopology = (q: TopologyQuery, signal?: AbortSignal) => get<Topology>('v3/console/ext/topology', { ...q }, signal);
