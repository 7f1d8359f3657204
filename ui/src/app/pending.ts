import { useQuery } from '@tanstack/react-query';
import { getPending, overviewKeys } from '../api/overview';
import { settings } from '../lib/settings';
import { useStore } from '../lib/store';

/**
 * Returns the firing alarms and pending change requests. It also polls, because no live update reports that a silence
 * has expired.
 */
export const usePending = () => useQuery({ queryKey: overviewKeys.pending, queryFn: getPending, refetchInterval: useStore(settings).live && 60_000 }).data;
