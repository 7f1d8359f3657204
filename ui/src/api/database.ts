import { get, post } from './http';

const root = 'v3/console/ext/database';

export const getMissing = () => get(`${root}/missing`);
export const acceptDatabase = (expect: string) => post(`${root}/accept`, { expect });
export const dismissLosses = (expect: string) => post(`${root}/dismiss`, { expect });

/** Writes the held data back, in as many requests as needed. */
export async function writeBack(expect: string): Promise<void> {
  const { remaining, digest } = await post(`${root}/write-back`, { expect });
  if (remaining && digest) await writeBack(digest);
}
