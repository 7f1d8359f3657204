import type { Level } from '../../ui/status';

/** The status level for each node state. */
export const levels: Record<string, Level> = { UP: 'ok', READY: 'ok', STARTING: 'info', SUSPICIOUS: 'warn', DOWN: 'bad', ISOLATION: 'bad' };
