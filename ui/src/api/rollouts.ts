import { configKeys, type ConfigName, type Listener } from './config';
import { get, post, type Params } from './http';
import type { Warning, Write } from './preview';
import type { Answering } from './types';

const root = 'v3/console/ext/config';
const named = (c: ConfigName) => ({ namespaceId: c.ns, groupName: c.group, dataId: c.dataId });

export const guardActions = ['back', 'hold', 'none'] as const;

/** The guard of a config rollout or a service rollout. Without an action, there is no guard. */
export interface Guard {
  action?: 'hold' | 'back' | undefined;
  healthPath?: string;
  healthPort?: number;
}

/** The instance of a config client. Its service is absent if there is none, or if the user cannot see it. */
export interface InstanceHealth {
  ip: string;
  app: string;
  canary: boolean;
  state: 'healthy' | 'failed' | 'starting' | 'stopped' | 'unguarded';
  reason?: string;
  namespaceId?: string;
  groupName?: string;
  serviceName?: string;
  port?: number;
  pathError?: string;
}

type Tally = Record<'healthy' | 'failed' | 'pending' | 'unguarded', number>;

/** Explains a verdict, or why an automatic rollout does not advance. */
export interface Cause {
  reason?: string;
  addresses?: string;
  message?: string;
}

/** The status of an automatic rollout. stages and share are percentages, where 0 means one canary in each service. */
export interface Progress extends Cause {
  state: 'running' | 'waiting' | 'paused' | 'promoted' | 'rolledBack';
  seconds: number;
  stageSeconds: number;
  stages: number[];
  share: number;
}

/** The canaries that still fail after a rollback. */
export interface Recovery {
  addresses: string;
  repair?: 'sent' | 'impossible';
}

export interface Suggestion {
  healthPath: string;
  healthPort?: number;
  source: 'previous' | 'spring';
}

export interface Health extends Cause {
  /** Absent without a rollout, and on a node that runs Pharos 0.6. */
  verdict?: 'healthy' | 'failing' | 'unknown';
  canary: Tally;
  others: Tally;
  instances: InstanceHealth[];
  truncated?: boolean;
}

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
  /** Set only in the list of all rollouts. */
  state?: 'steady' | 'failing' | 'held';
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

/** Why the guard paused or rolled back a rollout. fault has the values of an instance's reason. */
export interface Stopped {
  at: number;
  addresses: string;
  fault?: string;
  pathError?: string;
}

/** A node that runs Pharos 0.5 omits the state and the health. */
export interface RolloutStatus extends Rollouts {
  clients: Holding[];
  state?: 'none' | 'steady' | 'failing' | 'held' | 'back';
  guard?: Guard & { stopped?: Stopped };
  health?: Health;
  progress?: Progress;
  recovery?: Recovery;
  suggested?: Suggestion;
  warnings?: Warning[];
}

/** Reports whether a config has an automatic rollout that has not ended. */
export const isAutomatic = (status: RolloutStatus | undefined) => ['running', 'waiting', 'paused'].includes(status?.progress?.state ?? '');

/** How often a page polls a config's status, in milliseconds. No event reports a fetch by a listener, or its health. */
export const statusInterval = 3000;

export const configOf = (rollout: Rollout): ConfigName => ({ ns: rollout.namespaceId, group: rollout.groupName, dataId: rollout.dataId });

export const rolloutQuery = (c: ConfigName) => ({
  queryKey: [...configKeys.one(c), 'rollout'],
  queryFn: () => get<RolloutStatus>(`${root}/rollout`, named(c)),
});

// The key is under 'overview', so that any config change invalidates it.
export const rolloutsQuery = (ns: string) => ({
  queryKey: ['overview', 'config rollouts', ns],
  queryFn: () => get<Rollouts>(`${root}/rollouts`, { namespaceId: ns }),
});

/** Returns the query keys that a rollout action invalidates. */
export const staleAfter = (c: ConfigName) => [configKeys.one(c), ['configs', c.ns], ['releases', c.ns], ['overview']];

export const adjustRollout = (rollout: Rollout, betaIps: string, guard: Params): Write => ({
  method: 'POST',
  path: `${root}/gray/widen`,
  params: { ...named(configOf(rollout)), ...guard, betaIps, expectBetaIps: rollout.addresses?.join(','), expectGray: rollout.md5 },
});

/** Pauses an automatic rollout, or stops waiting for the canaries of a rollback to recover. */
export const halt = (c: ConfigName) => post(`${root}/rollout/halt`, named(c));

export const checkRepair = (c: ConfigName) => get<{ clients: number }>(`${root}/repair`, named(c));

/** Makes Java clients apply the current version again. */
export const repair = (c: ConfigName) => post(`${root}/repair`, named(c));
