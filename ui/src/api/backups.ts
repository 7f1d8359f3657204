import { address, del, get, post } from './http';
import type { Write } from './preview';
import type { Answering } from './types';

const root = 'v3/console/ext';

export interface Backup {
  name: string;
  size: number;
  created: string;
  scheduled: boolean;
  node?: string;
}

interface Schedule {
  node: string;
  target: string;
  intervalSeconds: number;
  keep: number;
  error?: string;
}

export const backupsQuery = { queryKey: ['backups'], queryFn: () => get<{ schedule: Schedule; backups: Backup[]; nodes?: Answering[] }>(`${root}/backups`) };
export const createBackup = () => post<Backup>(`${root}/backups`, {});
export const deleteBackup = (backup: string) => del(`${root}/backups`, { backup });
export const verifyBackup = (backup: string) => get(`${root}/backups/verify`, { backup });
export const backupAddress = (backup: string) => address(`${root}/backups/file`, { backup });

/** Selects a namespace, or one item in it, as of a backup or a point in time. */
export type Past = { namespaceId: string; backup?: string; at?: number; groupName?: string; name?: string };

export type Entry = {
  kind: string;
  groupName: string;
  name: string;
  part: string;
  since: 'same' | 'changed' | 'deleted' | 'added' | 'unknown';
  digest: string;
  /** An application has added this config, so a restore deletes it only if it is selected. */
  selfPublished?: boolean;
};

export const keyOf = (entry: Entry) => [entry.kind, entry.groupName, entry.name, entry.part].join('\n');

type Version = { attributes: string; content: string; type: string } | null;

export const viewPast = (past: Past) => get<{ entries: Entry[]; digest: string }>(`${root}/timemachine`, past);
export const getVersions = (past: Past, entry: Entry) =>
  get<{ past: Version; present: Version }>(`${root}/timemachine/item`, { ...past, ...entry, digest: undefined, masked: true });
export const namespacesIn = (backup: string) => get<{ namespaceId: string; name: string }[]>(`${root}/timemachine/namespaces`, { backup });

/** Selected items are guarded by their own digests. */
export const restorePast = (past: Past, chosen: Entry[] | undefined, listDigest: string, prune: boolean): Write => ({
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
