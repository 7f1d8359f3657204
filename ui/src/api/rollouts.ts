import { configKeys, type ConfigName } from './config';
import type { ConfigsRolloutOne, ListenersRollout, RolloutProgress } from './generated';
import { get, post, type Params } from './http';
import type { Write } from './preview';

const root = 'v3/console/ext/config';
const named = (c: ConfigName) => ({ namespaceId: c.ns, groupName: c.group, dataId: c.dataId });

export const guardActions = ['back', 'hold', 'none'] as const;

/** The guard of a config rollout or a service rollout. Without an action, there is no guard. */
export interface Guard {
  action?: 'hold' | 'back' | undefined;
  healthPath?: string;
  healthPort?: number;
}

/** Explains a verdict, or why an automatic rollout does not advance. */
export type Cause = Pick<RolloutProgress, 'reason' | 'addresses' | 'message'>;

/** Reports whether a config has an automatic rollout that has not ended. */
export const isAutomatic = (status: ConfigsRolloutOne | undefined) => ['running', 'waiting', 'paused'].includes(status?.progress?.state ?? '');

/** How often a page polls a config's status, in milliseconds. No event reports a fetch by a listener, or its health. */
export const statusInterval = 3000;

export const configOf = (rollout: ListenersRollout): ConfigName => ({ ns: rollout.namespaceId, group: rollout.groupName, dataId: rollout.dataId });

export const rolloutQuery = (c: ConfigName) => ({
  queryKey: [...configKeys.one(c), 'rollout'],
  queryFn: () => get(`${root}/rollout`, named(c)),
});

// The key is under 'overview', so that any config change invalidates it.
export const rolloutsQuery = (ns: string) => ({
  queryKey: ['overview', 'config rollouts', ns],
  queryFn: () => get(`${root}/rollouts`, { namespaceId: ns }),
});

/** Returns the query keys that a rollout action invalidates. */
export const staleAfter = (c: ConfigName) => [configKeys.one(c), ['configs', c.ns], ['releases', c.ns], ['overview']];

export const adjustRollout = (rollout: ListenersRollout, betaIps: string, guard: Params): Write => ({
  method: 'POST',
  path: `${root}/gray/widen`,
  params: { ...named(configOf(rollout)), ...guard, betaIps, expectBetaIps: rollout.addresses?.join(','), expectGray: rollout.md5 },
});

/** Pauses an automatic rollout, or stops waiting for the canaries of a rollback to recover. */
export const halt = (c: ConfigName) => post(`${root}/rollout/halt`, named(c));

export const checkRepair = (c: ConfigName) => get(`${root}/repair`, named(c));

/** Makes Java clients apply the current version again. */
export const repair = (c: ConfigName) => post(`${root}/repair`, named(c));
