import { configKeys, type ConfigName, type Listener } from './config';
import { get } from './http';
import type { Write } from './preview';
import type { Answering } from './types';

const root = 'v3/console/ext/config';
const named = (c: ConfigName) => ({ namespaceId: c.ns, groupName: c.group, dataId: c.dataId });

/** A running gray copy of a config. The one named beta has addresses and terms, and can be widened. */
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
  /** The listeners of the config, those of them that are served this copy, and those that hold it. */
  total: number;
  chosen: number;
  have: number;
}

/** A listener with the copy that it is served and the one that it holds; empty is the main version. */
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

// Below the overview's key, which the change of any config renews.
export const rolloutsQuery = (ns: string) => ({
  queryKey: ['overview', 'config rollouts', ns],
  queryFn: () => get<Rollouts>(`${root}/rollouts`, { namespaceId: ns }),
});

/** The queries that an act on a rollout outdates. */
export const staleAfter = (c: ConfigName) => [configKeys.one(c), ['configs', c.ns], ['releases', c.ns], ['overview']];

export const widen = (rollout: Rollout, betaIps: string): Write => ({
  method: 'POST',
  path: `${root}/gray/widen`,
  params: { ...named(configOf(rollout)), betaIps, expectBetaIps: rollout.addresses?.join(','), expectGray: rollout.md5 },
});
