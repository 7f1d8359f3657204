import { ApiError } from './errors';
import type { ConfigImported, ConfigReleaseText, ConfigsConfigOne, ConfigsImportPlan } from './generated';
import { address, get, post, postFile, type Step } from './http';
import type { Said } from './policy';
import type { Write, SecretsChoice } from './preview';
import { everywhere, paging } from './types';

/** Identifies a config. */
export interface ConfigName {
  ns: string;
  group: string;
  dataId: string;
}

const root = 'v3/console/ext';
const named = (c: ConfigName) => ({ namespaceId: c.ns, groupName: c.group, dataId: c.dataId });

export type FacetName = 'groupName' | 'type' | 'appName' | 'tags';

interface ConfigQuery {
  namespaceId: string;
  q?: string | undefined;
  groupName?: string | undefined;
  appName?: string | undefined;
  type?: string | undefined;
  tags?: string | undefined;
  content?: string | undefined;
  user?: string | undefined;
  state?: string | undefined;
  dataId?: string | undefined;
  desc?: string | undefined;
  /** The maximum age of the last change, as a key of agoes. */
  changed?: string | undefined;
  sort?: string | undefined;
  order?: string | undefined;
  pageNo: number;
  pageSize: number;
}

/** The periods of the "recently changed" filter, in milliseconds. */
export const agoes: Record<string, number> = { '1h': 3_600_000, '1d': 86_400_000, '7d': 604_800_000, '30d': 2_592_000_000 };

/** Converts URL search parameters to a config list query. */
export function configList(ns: string, search: Record<string, string | undefined>): ConfigQuery {
  return {
    namespaceId: search.in === 'all' ? '' : ns,
    q: search.q,
    dataId: search.id,
    groupName: search.group,
    appName: search.app,
    type: search.type,
    tags: search.tags,
    content: search.content,
    desc: search.desc,
    user: search.by,
    state: search.state,
    changed: search.changed,
    sort: search.sort,
    order: search.order,
    ...paging(search, 50),
  };
}

/** Returns the filter of a list query without pagination and sorting, to select the matches on all pages. */
export function matching({ namespaceId: _, pageNo: _page, pageSize: _size, sort: _sort, order: _order, changed, ...filter }: ConfigQuery) {
  const ago = agoes[changed ?? ''];
  return { ...filter, changedAfter: ago && Date.now() - ago };
}

/** The server's placeholder for a masked secret. In a publish, it stands for the config's current value at that place. */
export const maskToken = '___MASKED___';

/** Returns the content that clients received before and after a version. Outside a rollout, they receive the stable version. */
export const receivedContent = ({ previous, content, marked, stable = '' }: ConfigReleaseText) => ({
  before: previous ?? stable,
  after: marked || content || stable,
});

export interface Current {
  /** The rollout name, if this is the state of a rollout. */
  grayName?: string;
  exists: boolean;
  md5: string;
  content: string;
  type: string;
  user: string;
  modified: number;
  version: string;
}

/** Returns the config's current state from a compare-and-set conflict, or undefined for any other error. */
export const currentIn = (error: unknown) => (error instanceof ApiError && error.conflict ? (error.data as { current?: Current } | null)?.current : undefined);

export const configKeys = {
  list: (q: ConfigQuery) => ['configs', q.namespaceId, 'list', q] as const,
  lists: (ns: string) => ['configs', ns] as const,
  one: (c: ConfigName) => ['config', c.ns, c.group, c.dataId] as const,
  full: (c: ConfigName) => ['config', c.ns, c.group, c.dataId, 'full'] as const,
  versions: (c: ConfigName, page: number) => ['config', c.ns, c.group, c.dataId, 'versions', page] as const,
  version: (c: ConfigName, nid: string) => ['config', c.ns, c.group, c.dataId, 'version', nid] as const,
  convergence: (c: ConfigName) => ['config', c.ns, c.group, c.dataId, 'convergence'] as const,
  listeners: (q: ListenerQuery) => ['listeners', q.namespaceId, q] as const,
  recycle: (ns: string, q: string) => ['recycle', ns, q] as const,
};

export function queryConfigs({ changed, ...q }: ConfigQuery, signal?: AbortSignal) {
  const ago = agoes[changed ?? ''];
  return get(`${root}/configs`, { ...everywhere(q), changedAfter: ago && Date.now() - ago, facets: true }, signal);
}

/** Fetches a config. Secrets are included only if masked is false and the user may reveal them. */
export const getFull = (c: ConfigName, masked = true) => get(`${root}/config`, { ...named(c), masked });

interface Wanted {
  line?: number;
  name?: string;
  md5?: string | undefined;
}

/** Reveals secrets of a config. The server records the request in the audit log. */
export const reveal = (c: ConfigName, wanted: Wanted) => post(`${root}/config/reveal`, { ...named(c), ...wanted });

/** Returns the config with all secrets unmasked, after making an audited reveal request for them. */
export async function revealWhole(c: ConfigName, known: ConfigsConfigOne): Promise<ConfigsConfigOne> {
  if (known.masks?.length) await reveal(c, { md5: known.md5 ?? undefined });
  for (const gray of known.gray ?? []) {
    if (gray.content.includes(maskToken)) await reveal(c, { name: gray.name, md5: gray.md5 });
  }
  return getFull(c, false);
}

export type Choice = 'theirs' | 'mine' | 'both';

interface Edit {
  type: string;
  baseMd5: string;
  baseContent: string;
  content: string;
  /** The MD5 of the version to merge with. */
  expect: string;
  choices?: string;
  /** If false, the server fills the masks for a user who may reveal the secrets. */
  masked: boolean;
}

/** Combines an unpublished edit with the current version. It writes nothing. */
export const mergeEdit = (c: ConfigName, edit: Edit) => post(`${root}/config/merge`, { ...named(c), ...edit });

interface Publication {
  content: string;
  expect: string;
  type?: string | undefined;
  desc?: string | undefined;
  appName?: string | undefined;
  tags?: string | undefined;
  betaIps?: string | undefined;
  guard?: string;
  healthPath?: string;
  healthPort?: number;
  /** The duration of an automatic rollout. */
  seconds?: number;
  /** The MD5 of the stable version that the rollout's content is based on. */
  baseMd5?: string | undefined;
  tag?: string | undefined;
}

export const publish = (c: ConfigName, p: Publication): Write => ({ method: 'POST', path: `${root}/config/publish`, params: { ...named(c), ...p } });

export const promoteGray = (c: ConfigName, name: string, expect: string, expectGray: string): Write => ({
  method: 'POST',
  path: `${root}/config/gray/promote`,
  params: { ...named(c), name, expect, expectGray },
});

export const removeGray = (c: ConfigName, name: string): Write => ({ method: 'DELETE', path: `${root}/config/gray`, params: { ...named(c), name } });

export const listVersions = (c: ConfigName, pageNo: number, pageSize = 50) => get(`${root}/config/versions`, { ...named(c), pageNo, pageSize });

export const getVersion = (c: ConfigName, nid: string) => get(`${root}/config/version`, { ...named(c), nid, masked: true });

export const restore = (c: ConfigName, nid: string, expect: string): Write => ({
  method: 'POST',
  path: `${root}/config/restore`,
  params: { ...named(c), nid, expect },
});

export const listRecycle = (namespaceId: string, q: string, cursor: string) => get(`${root}/recycle`, { namespaceId, q, cursor, limit: 100 });

/** The polling interval of listener counts, in milliseconds. No live update reports the changes of listeners. */
export const listenerInterval = 5000;

export const convergenceQuery = (c: ConfigName) => ({ queryKey: configKeys.convergence(c), queryFn: () => getConvergence(c) });

/** Returns the current listeners that a rollout rule matches. */
export const previewGray = (c: ConfigName, kind: 'beta' | 'tag', value: string) =>
  post(`${root}/config/gray/preview`, { ...named(c), ...(kind === 'beta' ? { kind: 'ip', betaIps: value } : { kind: 'tag', tag: value }) });

/** Sends the change notification again to the given clients. */
export const repush = (c: ConfigName, addresses: string[]) => post(`${root}/config/repush`, { ...named(c), connections: addresses.join(',') });

const getConvergence = (c: ConfigName) => get(`${root}/config/convergence`, named(c));

interface ListenerQuery {
  namespaceId: string;
  q?: string | undefined;
  ip?: string | undefined;
  state?: string | undefined;
  pageNo: number;
  pageSize: number;
}

export const listListeners = (q: ListenerQuery) => get(`${root}/listeners`, { ...q });

export function previewImport(ns: string, file: File, tell: (step: Step) => void, secrets?: SecretsChoice): Promise<ConfigsImportPlan> {
  const body = new FormData();
  body.set('file', file, file.name);
  return postFile(`${root}/config/import/preview`, body, { namespaceId: ns, masked: true, secrets }, tell);
}

export type Policy = 'ABORT' | 'SKIP' | 'OVERWRITE';

export function importConfigs(
  ns: string,
  policy: Policy,
  file: Blob,
  said: Said & { secrets: SecretsChoice | undefined },
  tell: (step: Step) => void,
): Promise<ConfigImported> {
  const body = new FormData();
  body.set('policy', policy);
  body.set('file', file, 'import.zip');
  // Only Nacos's endpoint can be proposed. Like every proposed write, it then returns a change request, which useAction handles.
  const path = said.propose ? 'v3/console/cs/config/import' : (`${root}/config/import` as const);
  return postFile(path, body, { namespaceId: ns, ...said }, tell) as Promise<ConfigImported>;
}

export const exportAddress = (
  query: { namespaceId: string; ids?: string; dataId?: string; groupName?: string } | ({ namespaceId: string; query: true } & ReturnType<typeof matching>),
) => address(`${root}/config/export`, query);
