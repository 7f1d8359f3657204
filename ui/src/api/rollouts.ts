import { configKeys, type ConfigName, type Listener } from './config';
import { get } from './http';
import type { Write } from './preview';
import type { Answering } from './types';

const root = 'v3/console/ext/config';
const named = (c: ConfigName) => ({ namespaceId: c.ns, groupName: c.group, dataId: c.dataId });

/** A running config rollout. The rollout named beta targets addresses and terms, and its target can be changed. */
export interface Rollout {
  namespaceId: string;
  groupName: string;
  dataId: string;
  name: string;
  addresses?: string[];
  tag?: string;
  rule: string;
  md5: string;
  modified: number;
  may: string;
  /** The number of listeners. Of these, chosen counts those that the rollout targets, and have those that hold its content. */
  total: number;
  chosen: number;
  have: number;
}

/** A listener, with the rollout that it is served (gets) and the one that it holds (has). Empty means the stable version. */
export interface Holding extends Omit<Listener, 'near'> {
  gets: string;
  has: string;
}

interface Rollouts {
  rollouts: Rollout[];
  truncated: boolean;
  nodes: Answering[];
}

export const configOf = (rollout: Rollout): ConfigName => ({ ns: rollout.namespaceId, group: rollout.groupName, dataId: rollout.dataId });

export const rolloutQuery = (c: ConfigName) => ({
  queryKey: [...configKeys.one(c), 'rollout'],
  queryFn: () => get<Rollouts & { clients: Holding[] }>(`${root}/rollout`, named(c)),
});

// The key is under 'overview', so that any config change invalidates it.
export const rolloutsQuery = (ns: string) => ({
  queryKey: ['overview', 'config rollouts', ns],
  queryFn: () => get<Rollouts>(`${root}/rollouts`, { namespaceId: ns }),
});

/** Returns the query keys that a rollout action invalidates. */
export const staleAfter = (c: ConfigName) => [configKeys.one(c), ['configs', c.ns], ['releases', c.ns], ['overview']];

export const widen = (rollout: Rollout, betaIps: string): Write => ({
  method: 'POST',
  path: `${root}/gray/widen`,
  params: { ...named(configOf(rollout)), betaIps, expectBetaIps: rollout.addresses?.join(','), expectGray: rollout.md5 },
});
