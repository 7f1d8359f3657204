import type { ReplaceMatch } from './generated';
import { get, post } from './http';
import type { Write } from './preview';

const root = 'v3/console/ext/keys';

/** A search query. The value may be a secret, so it is sent in the request body and never in a URL. */
export interface Sought {
  key: string;
  secretValue: string;
  /** Makes each occurrence a hit. Without it, each config value is one hit. */
  match?: 'word' | 'substring' | undefined;
}

/** Identifies the stable version of a config or one of its rollouts. */
export type Copy = Pick<ReplaceMatch, 'namespaceId' | 'groupName' | 'dataId' | 'grayName' | 'md5'>;

export type Problem = NonNullable<ReplaceMatch['locked']>;

export interface Replacement extends Sought {
  secretReplacement: string;
  selection: (Copy & { hits: number[] })[];
}

/** Two configs. The fields without a prefix name the destination. */
export interface Transfer {
  sourceNamespaceId: string;
  sourceGroupName: string;
  sourceDataId: string;
  namespaceId: string;
  groupName: string;
  dataId: string;
}

export type ChosenKeys = Transfer & { sourceMd5: string; targetMd5: string; keys: string };

const formOf = (r: Replacement) => ({
  ...r,
  selection: JSON.stringify(r.match ? r.selection.map(({ hits, ...copy }) => ({ ...copy, occurrences: hits })) : r.selection),
});

export const find = (sought: Sought, signal: AbortSignal) => post(`${root}/find`, { ...sought }, { signal });
export const previewReplacement = (r: Replacement) => post(`${root}/replace/preview`, formOf(r), { long: true });
export const replaceIn = (namespaceId: string, r: Replacement): Write => ({
  method: 'POST',
  path: `${root}/replace`,
  params: { namespaceId, ...formOf(r) },
  long: true,
});
export const compareKeys = (transfer: Transfer) => get(`${root}/compare`, { ...transfer });
export const copyKeys = (chosen: ChosenKeys): Write => ({ method: 'POST', path: `${root}/copy`, params: { ...chosen } });

/** Formatted content, and the text that it was made from. */
export interface Rewrite {
  type: string;
  dataId: string;
  content: string;
  baseContent: string;
}

/** Returns the keys whose values the rewrite changed unintentionally. */
export const checkRewrite = (rewrite: Rewrite) => post(`${root}/check`, { ...rewrite });

/** Reports whether the server finds no syntax error in content. */
export const isValid = async (type: string, content: string) => (await checkRewrite({ type, dataId: '', content, baseContent: '' })).valid;
