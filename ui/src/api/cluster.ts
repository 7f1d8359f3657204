import { get } from './http';

export const clusterKey = ['cluster'] as const;
export const leaderKey = ['leader'] as const;

/** Runs a consistency check across all nodes. It takes a few seconds if they differ. */
export const compareNodes = () => get('v3/console/ext/cluster/compared');

export const getLeader = () => get('v3/console/ext/leader');

export const getCluster = () => get('v3/console/ext/cluster');
