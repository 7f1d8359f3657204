import type { Edge, Rows } from './catalog';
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
export interface Copy {
  namespaceId: string;
  groupName: string;
  dataId: string;
  grayName: string;
  md5: string;
}

export type Problem = 'rights' | 'secrets' | 'format' | 'changed' | 'unsafe' | 'invalid';

export interface Match extends Copy {
  hits: { line: number; path: string; snippet: string; fixed: boolean; parts?: [before: string, match: string, after: string] }[];
  locked?: Problem;
  usedBy: Rows<Edge>;
}

export interface Found {
  items: Match[];
  secret: boolean;
  truncated: boolean;
  searched: number;
  masked: number;
  unread: number;
  since: number;
  partial: boolean;
  /** Repeats the `match` of the query. */
  match?: Sought['match'];
}

export interface Replacement extends Sought {
  secretReplacement: string;
  selection: (Copy & { hits: number[] })[];
}

export interface Change extends Copy {
  lines: { line: number; before: string; after: string }[];
  problem?: Problem;
  review: boolean;
  outdates: string[];
}

export interface Applied {
  done: number;
  skipped: string[];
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

export interface KeyDifference {
  path: string;
  source: string | null;
  target: string | null;
  profile?: string;
  fixed: boolean;
}

export interface Compared {
  keys: KeyDifference[];
  total: number;
  locked?: Problem;
  sourceMd5: string;
  targetMd5: string;
  /** The comparison of the masked content, if the user may not see the secrets. */
  withoutSecrets?: { keys: KeyDifference[]; total: number };
}

export type ChosenKeys = Transfer & { sourceMd5: string; targetMd5: string; keys: string };

const formOf = (r: Replacement) => ({
  ...r,
  selection: JSON.stringify(r.match ? r.selection.map(({ hits, ...copy }) => ({ ...copy, occurrences: hits })) : r.selection),
});

export const find = (sought: Sought, signal: AbortSignal) => post<Found>(`${root}/find`, { ...sought }, { signal });
export const previewReplacement = (r: Replacement) => post<{ changes: Change[]; secret: boolean }>(`${root}/replace/preview`, formOf(r), { long: true });
export const replaceIn = (namespaceId: string, r: Replacement): Write => ({
  method: 'POST',
  path: `${root}/replace`,
  params: { namespaceId, ...formOf(r) },
  long: true,
});
export const compareKeys = (transfer: Transfer) => get<Compared>(`${root}/compare`, { ...transfer });
export const copyKeys = (chosen: ChosenKeys): Write => ({ method: 'POST', path: `${root}/copy`, params: { ...chosen } });

/** Formatted content, and the text that it was made from. */
export interface Rewrite {
  type: string;
  dataId: string;
  content: string;
  baseContent: string;
}

/** Returns the keys whose values the rewrite changed unintentionally. */
export const checkRewrite = (rewrite: Rewrite) => post<{ valid: boolean; checked: boolean; conflicts: string[] }>(`${root}/check`, { ...rewrite });

/** Reports whether the server finds no syntax error in content. */
export const isValid = async (type: string, content: string) => (await checkRewrite({ type, dataId: '', content, baseContent: '' })).valid;
