import type { RestoreEntry } from './generated';
import { address, del, get, post } from './http';
import type { Write } from './preview';

const root = 'v3/console/ext';

export const backupsQuery = { queryKey: ['backups'], queryFn: () => get(`${root}/backups`) };
export const createBackup = () => post(`${root}/backups`, {});
export const deleteBackup = (backup: string) => del(`${root}/backups`, { backup });
export const verifyBackup = (backup: string) => get(`${root}/backups/verify`, { backup });
export const backupAddress = (backup: string) => address(`${root}/backups/file`, { backup });

/** Selects a namespace, or one item in it, as of a backup or a point in time. */
export type Past = { namespaceId: string; backup?: string; at?: number; groupName?: string; name?: string };

export const keyOf = (entry: RestoreEntry) => [entry.kind, entry.groupName, entry.name, entry.part].join('\n');

export const viewPast = (past: Past) => get(`${root}/timemachine`, past);
export const getVersions = (past: Past, entry: RestoreEntry) => get(`${root}/timemachine/item`, { ...past, ...entry, digest: undefined, masked: true });
export const namespacesIn = (backup: string) => get(`${root}/timemachine/namespaces`, { backup });

/** Selected items are guarded by their own digests. */
export const restorePast = (past: Past, chosen: RestoreEntry[] | undefined, listDigest: string, prune: boolean): Write => ({
  method: 'POST',
  path: `${root}/timemachine/restore${chosen ? '/chosen' : ''}`,
  long: true,
  params: {
    ...past,
    items: chosen && JSON.stringify(chosen.map(({ kind, groupName, name, part }) => ({ kind, groupName, name, part }))),
    expect: chosen ? chosen.map((entry) => entry.digest).join() : listDigest,
    prune,
  },
});
