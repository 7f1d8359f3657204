import { data, del, get, put, type DataOf, type Endpoint, type Params } from './http';

export type Area = 'users' | 'roles' | 'permissions' | 'namespaces' | 'cluster' | 'audit' | 'switches' | 'settings';

const root = 'v3/console/ext';

const quiet = <const E extends Endpoint>(call: E & { form?: Params }) => data<DataOf<E>>({ ...call, anonymous: true });

export const getCapabilities = () => quiet({ method: 'GET', path: `${root}/capabilities` });

export const getMe = () => quiet({ method: 'GET', path: `${root}/me` });

export const logIn = (username: string, password: string) => quiet({ method: 'POST', path: `${root}/session`, form: { username, password } });

export const logOut = () => del(`${root}/session`, {});

export const setUp = (username: string, password: string, code: string) =>
  quiet({ method: 'POST', path: `${root}/setup`, form: { username, password, code: code || undefined } });

export const changePassword = (old: string, next: string) => quiet({ method: 'PUT', path: `${root}/me/password`, form: { old, new: next } });

export const changeExpiredPassword = (username: string, old: string, next: string) =>
  quiet({ method: 'PUT', path: `${root}/password`, form: { username, old, new: next } });

/** Prompts for a login if the session has ended. Unlike getMe, it does not count as activity. */
export const requireSession = () => get(`${root}/prefs`);

export interface Question {
  username: string;
  action: string;
  namespaceId: string;
  groupName: string;
  type: string;
  name: string;
}

export const explain = (q: Question) => get(`${root}/rights/explain`, { ...q });

export const getSettings = () => get(`${root}/settings`);

export const getSwitches = () => get(`${root}/switches`);

export const putSwitch = (name: string, value: string) => put(`${root}/switches`, { name, value });

interface AuditQuery {
  user?: string | undefined;
  outcome?: string | undefined;
  contains?: string | undefined;
  cursor?: string | undefined;
}

export const getAudit = (q: AuditQuery) => get(`${root}/audit`, { ...q, limit: 100 });

/** Returns code samples for the page's address, which a proxy may not pass on to the server. */
export const getSamples = (query: { namespaceId: string; groupName: string; dataId?: string; serviceName?: string }) =>
  get(`${root}/samples`, { ...query, origin: location.origin });

export const search = (q: string, kinds: string, prefer: string, signal?: AbortSignal) => get(`${root}/search`, { q, kinds, prefer, limit: 40 }, signal);
