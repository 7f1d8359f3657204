import type { ServiceRef } from './catalog';
import type { RolloutServiceRollout } from './generated';
import { get, type Params } from './http';
import type { Write } from './preview';
import type { Guard } from './rollouts';
import { everywhere } from './types';

export const guardOf = (rollout: RolloutServiceRollout | null): Guard => ({ ...rollout, action: rollout?.guard });

const root = 'v3/admin/governance/split';

/** These keys share their prefixes with the keys that live updates invalidate. */
export const serviceRolloutKeys = {
  of: (ref: ServiceRef) => ['service', ref.namespaceId, ref.groupName, ref.serviceName, 'split'] as const,
  list: (ns: string) => ['services', ns, 'splits'] as const,
};

export const getTraffic = (ref: ServiceRef) => get(root, ref);
export const listServiceRollouts = (namespaceId: string) => get(`${root}/list`, everywhere({ namespaceId, pageSize: 200 }));
export const saveServiceRollout = (params: Params): Write => ({ method: 'PUT', path: root, params });
export const stopServiceRollout = (action: 'hold' | 'back', params: Params): Write => ({ method: 'POST', path: `${root}/${action}`, params });
export const endServiceRollout = (params: Params): Write => ({ method: 'DELETE', path: root, params });
