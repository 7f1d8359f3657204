import { useQuery } from '@tanstack/react-query';
import { useEffect } from 'react';
import { getLeader, leaderKey } from '../api/cluster';
import type { LiveLeader } from '../api/generated';
import { createStore } from '../lib/store';

/** Which writes the server currently rejects because the cluster has no leader. */
type Refused = 'none' | 'some' | 'all';
export const refused = createStore<Refused>('none');

const every = 15_000; // polling interval in milliseconds, for changes that no event reports

const refusedWith = ({ needed, all, leader }: LiveLeader): Refused => (!needed || leader ? 'none' : all ? 'all' : 'some');

/** Tracks whether the cluster has a leader. */
export function useLeader(): Refused {
  const { data } = useQuery({ queryKey: leaderKey, queryFn: getLeader, refetchInterval: ({ state }) => (state.data?.needed ? every : false) });
  const now = data ? refusedWith(data) : 'none';
  useEffect(() => refused.set(now), [now]);
  return now;
}
