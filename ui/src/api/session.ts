import { del, get, put, send } from './http';
import type { Answering } from './types';

export interface Capabilities {
  version: string;
  compatible: string;
  uiBuild: string;
  mode: string;
  function: string;
  modules: { config: boolean; naming: boolean };
  features: Record<string, boolean>;
  auth: {
    enforced: boolean;
    loginRequired: boolean;
    setupNeeded: boolean;
    setupHere: boolean;
    /** The default name of the first administrator. */
    setupUser?: string;
    setupReplaces?: boolean;
    /** True if clients must log in once the first administrator exists. */
    closes?: boolean;
    /** True if only the server's own machine can use the console without a login. */
    localOnly?: boolean;
    system: string;
    // The parts of the login policy that are turned on.
    minLength?: number;
    minClasses?: number;
    idleSeconds?: number;
    lockout?: boolean;
    ssoOnly?: boolean;
  };
  limits: { maxContent: number; maxImport: number; maxPage: number; maxTokenLifetime?: number };
}

type Right = '' | 'r' | 'rp' | 'w' | 'rw';
export type Area = 'users' | 'roles' | 'permissions' | 'namespaces' | 'cluster' | 'audit' | 'switches' | 'settings';

export interface Me {
  username: string;
  admin: boolean;
  loginRequired: boolean;
  expires: number;
  roles: string[];
  global: Record<Area, Right>;
  /**
   * The user's permissions on each whole namespace. part is set if the user has permissions on only some of its
   * resources, and reads if those include read access.
   */
  namespaces: Record<string, { config: Right; naming: Right; part: boolean; reads: boolean; owner?: boolean }>;
  /** The position of the event stream at the time of this response. */
  events: EventsAt;
}

/** A position in a server's event stream. epoch identifies the server run, and seq the last event. */
export interface EventsAt {
  epoch: string;
  seq: number;
}

const root = 'v3/console/ext';

const quiet = async <T>(call: Parameters<typeof send>[0]) => ((await send({ ...call, anonymous: true })) as { data: T }).data;

export const getCapabilities = () => quiet<Capabilities>({ method: 'GET', path: `${root}/capabilities` });

export const getMe = () => quiet<Me>({ method: 'GET', path: `${root}/me` });

export const logIn = (username: string, password: string) => quiet<Me>({ method: 'POST', path: `${root}/session`, form: { username, password } });

export const logOut = () => del<boolean>(`${root}/session`, {});

export const setUp = (username: string, password: string, code: string) =>
  quiet<Me>({ method: 'POST', path: `${root}/setup`, form: { username, password, code: code || undefined } });

export const changePassword = (old: string, next: string) => quiet<boolean>({ method: 'PUT', path: `${root}/me/password`, form: { old, new: next } });

export const changeExpiredPassword = (username: string, old: string, next: string) =>
  quiet<boolean>({ method: 'PUT', path: `${root}/password`, form: { username, old, new: next } });

/** Prompts for a login if the session has ended. Unlike getMe, it does not count as activity. */
export const requireSession = () => get<unknown>(`${root}/prefs`);

export interface Explanation {
  allowed: boolean;
  reason: string;
  resource: string;
  role: string;
  pattern: string;
  action: string;
}

export interface Question {
  username: string;
  action: string;
  namespaceId: string;
  groupName: string;
  type: string;
  name: string;
}

export const explain = (q: Question) => get<Explanation>(`${root}/rights/explain`, { ...q });

interface Setting {
  key: string;
  value: string;
  source: string;
  secret: boolean;
  doc: string;
}

interface ServerSettings {
  sections: { title: string; items: Setting[] }[];
  derived: { key: string; value: string }[];
}

export const getSettings = () => get<ServerSettings>(`${root}/settings`);

export interface NamedValue {
  name: string;
  value: unknown;
}

export const getSwitches = () => get<NamedValue[]>(`${root}/switches`);

export const putSwitch = (name: string, value: string) => put<unknown>(`${root}/switches`, { name, value });

export interface AuditRow {
  time: string;
  user: string;
  address: string;
  method: string;
  path: string;
  resource: string;
  params: unknown;
  outcome: string;
  error: string;
  before: unknown;
  after: unknown;
}

export interface Cursor<T> {
  items: T[];
  next: string;
}

interface AuditQuery {
  user?: string | undefined;
  outcome?: string | undefined;
  contains?: string | undefined;
  cursor?: string | undefined;
}

export const getAudit = (q: AuditQuery) => get<Cursor<AuditRow> & { nodes?: Answering[] }>(`${root}/audit`, { ...q, limit: 100 });

export interface Sample {
  language: string;
  title: string;
  code: string;
}

/** Returns code samples for the page's address, which a proxy may not pass on to the server. */
export const getSamples = (query: { namespaceId: string; groupName: string; dataId?: string; serviceName?: string }) =>
  get<Sample[]>(`${root}/samples`, { ...query, origin: location.origin });

export interface Found {
  kind: 'config' | 'service' | 'instance' | 'namespace' | 'user' | 'content' | 'deleted' | 'client';
  namespaceId: string;
  groupName: string;
  name: string;
  detail: string;
  snippet: string;
  line: number;
  /** The rollout that contains the matching line. */
  grayName?: string;
  /** True if the name matches except for a typo. */
  near?: boolean;
}

export const search = (q: string, kinds: string, prefer: string, signal?: AbortSignal) =>
  get<{ items: Found[]; truncated: boolean }>(`${root}/search`, { q, kinds, prefer, limit: 40 }, signal);
