import { get, post } from './http';

const root = 'v3/console/ext/database';

export interface MissingData {
  configs: { namespaceId: string; groupName: string; dataId: string; listeners: number }[];
  tables: string[];
  missingNamespaces: string[];
  listeners: number;
  incomplete: boolean;
  digest: string;
}

export const getMissing = () => get<{ held: MissingData; lost: MissingData; until?: string; restoring: boolean }>(`${root}/missing`);
export const acceptDatabase = (expect: string) => post(`${root}/accept`, { expect });
export const dismissLosses = (expect: string) => post(`${root}/dismiss`, { expect });

/** Writes the held data back, in as many requests as needed. */
export async function writeBack(expect: string): Promise<void> {
  const { remaining, digest } = await post<{ remaining: number; digest?: string }>(`${root}/write-back`, { expect });
  if (remaining && digest) await writeBack(digest);
}
