import type { ServiceRef } from './catalog';
import { get, type Params } from './http';
import type { Warning, Write } from './preview';
import type { Guard } from './rollouts';
import type { Plan } from './traffic';
import { everywhere, type Page } from './types';

export interface ServiceRollout {
  instances?: string;
  others?: string;
  share: number;
  rise?: { target: number };
  guard?: 'hold' | 'back';
  healthPath?: string;
  healthPort?: number;
  stopped?: { act: 'hold' | 'back'; from: number; reason?: string };
  enables?: string;
  plan?: number;
}

export const guardOf = (rollout: ServiceRollout | null): Guard => ({ ...rollout, action: rollout?.guard });

export interface Side {
  name: string;
  instances: number;
  serving: number;
  share: number;
}

export interface Traffic extends ServiceRef {
  split: ServiceRollout | null;
  state: 'none' | 'rising' | 'steady' | 'held' | 'all' | 'back';
  revision: number;
  modified?: number;
  author?: string;
  chosen: Side;
  others: Side;
  versions: Side[];
  plans: Plan[];
  warnings?: Warning[];
  instances?: { ip: string; port: number; clusterName: string; chosen: boolean; weight: number; effectiveWeight: number; share: number }[];
  callers?: {
    groups: { app: string; framework?: string; weights: 'ignored' | 'optional' | 'unknown'; count: number; addresses: string[] }[];
    silentNodes?: number;
  };
}

const root = 'v3/admin/governance/split';

/** These keys share their prefixes with the keys that live updates invalidate. */
export const serviceRolloutKeys = {
  of: (ref: ServiceRef) => ['service', ref.namespaceId, ref.groupName, ref.serviceName, 'split'] as const,
  list: (ns: string) => ['services', ns, 'splits'] as const,
};

export const getTraffic = (ref: ServiceRef) => get<Traffic>(root, ref);
export const listServiceRollouts = (namespaceId: string) => get<Page<Traffic>>(`${root}/list`, everywhere({ namespaceId, pageSize: 200 }));
export const saveServiceRollout = (params: Params): Write => ({ method: 'PUT', path: root, params });
export const stopServiceRollout = (action: 'hold' | 'back', params: Params): Write => ({ method: 'POST', path: `${root}/${action}`, params });
export const endServiceRollout = (params: Params): Write => ({ method: 'DELETE', path: root, params });
