import type { AccountsSessionLine } from './generated';
import { del, get } from './http';

const path = 'v3/console/ext/sessions';

export const sessionsKeys = {
  all: ['sessions'] as const,
  list: (q: string, page: number, size: number) => ['sessions', q, page, size] as const,
};

export const listSessions = (q: string, page: number, size: number) => get(path, { q, pageNo: page, pageSize: size });

export const endSession = (row: AccountsSessionLine) => del(path, { username: row.username, id: row.id });

/** Revokes all sessions of a user except the current one. */
export const endSessions = (username: string) => del(path, { username, others: true });
