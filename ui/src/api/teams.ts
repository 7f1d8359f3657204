import { accessKeys } from './access';
import { del, get, put, type Params } from './http';

export type Level = '' | 'r' | 'rw';

/** What a team may do with all configs and all services of a namespace. */
export interface Rights {
  namespaceId: string;
  config: Level;
  naming: Level;
  /** Its members own the namespace. */
  owner?: boolean;
}

/** A role with its users, permissions and receivers. */
export interface Team {
  name: string;
  admin: boolean;
  members: string[];
  rights: Rights[];
  /** The permissions that rights cannot express. */
  other: { resource: string; action: string }[];
  receivers: string[];
  /** The caller may change its members, and delete it. */
  mayStaff: boolean;
}

/** What it does not name stays as it is. */
export interface TeamChange {
  join: string[];
  leave: string[];
  passwords: Record<string, string>;
  rights: Rights[];
  newNamespaces: string[];
  tell: string[];
  untell: string[];
}

/** Whether a name is that of a user or a group of a directory or a provider, which have no password here. */
export const isOutside = (name: string) => /^(LDAP|OIDC|GROUP)_/.test(name);

const root = 'v3/console/ext';

export const teamsQuery = { queryKey: [...accessKeys.all, 'teams'], queryFn: () => get<Team[]>(`${root}/teams`) };

export const userNamesQuery = { queryKey: [...accessKeys.all, 'names'], queryFn: () => get<string[]>('v3/auth/user/search', { username: '' }) };

export const saveTeam = (name: string, change: TeamChange, receiver: Params) =>
  put<boolean>(`${root}/team`, { name, ...Object.fromEntries(Object.entries(change).map(([key, value]) => [key, JSON.stringify(value)])), ...receiver });

export const deleteTeam = (name: string) => del<boolean>(`${root}/team`, { name });
