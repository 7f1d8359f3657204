import type { Answering } from './types';
import { get } from './http';

interface PeerSync {
  address: string;
  queue: number;
}

export interface ClusterNode {
  address: string;
  state: string;
  self: boolean;
  leader: boolean;
  version: string;
  lastSeen: number;
  error: string;
  load: { cpu: number; load: number; memory: number; connections: number; goroutines: number; uptime: number } | null;
  raft: { role: string; term: number; commit: number; applied: number; last: number; snapshot: number } | null;
  /** This node's view of its peers. It is null if the node is unreachable or has no peers. */
  sees: { address: string; state: string; lastSeen: number }[] | null;
  distro: { clients: number; owned: number; errors: number; mismatches: number; repaired: number; peers: PeerSync[] | null } | null;
}

export interface Cluster {
  mode: string;
  self: string;
  nodes: ClusterNode[];
  raft: { leader: string; term: number; voters: number; up: number; tolerates: number } | null;
  divergence: { kind: string; address: string; detail: string }[] | null;
  answered: { of: number; ok: number };
}

/** The leader status according to one node, which does not query its peers for it. */
export interface Leadership {
  needed: boolean;
  /** True if every write needs a leader, not only writes of persistent instances. */
  all: boolean;
  leader: string;
  term: number;
  since: number;
  /** The address of this node. others lists the addresses of its peers. */
  self?: string;
  others?: string[];
}

/** The result of a consistency check: the services and configs that differ between nodes. */
export interface Compared {
  at: number;
  items: { kind: 'service' | 'config'; namespaceId?: string; groupName?: string; name: string; states: { address: string; digest: string }[] }[];
  more: boolean;
  nodes: Answering[];
}

export const clusterKey = ['cluster'] as const;
export const leaderKey = ['leader'] as const;

/** Runs a consistency check across all nodes. It takes a few seconds if they differ. */
export const compareNodes = () => get<Compared>('v3/console/ext/cluster/compared');

export const getLeader = () => get<Leadership>('v3/console/ext/leader');

export const getCluster = () => get<Cluster>('v3/console/ext/cluster');
