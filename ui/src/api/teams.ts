import { accessKeys } from './access';
import { del, get, put, type Params } from './http';

/** 'rp' applies only to configs. It allows reading and proposing changes. */
export type Level = '' | 'r' | 'rp' | 'rw';

/** A team's permissions on all configs and all services of a namespace. */
export interface Rights {
  namespaceId: string;
  config: Level;
  naming: Level;
  /** True if the team's members own the namespace. */
  owner?: boolean;
}

/** A role with its users, permissions and receivers. */
export interface Team {
  name: string;
  admin: boolean;
  members: string[];
  rights: Rights[];
  /** The permissions that do not fit the per-namespace form of rights. */
  other: { resource: string; action: string }[];
  receivers: string[];
  /** Whether the user may change the team's members and delete the team. */
  mayStaff: boolean;
}

/** A partial update of a team. Anything that it does not list is unchanged. */
export interface TeamChange {
  join: string[];
  leave: string[];
  passwords: Record<string, string>;
  rights: Rights[];
  newNamespaces: string[];
  tell: string[];
  untell: string[];
}

/** Reports whether a name belongs to an LDAP or OIDC user or group, which has no local password. */
export const isOutside = (name: string) => /^(LDAP|OIDC|GROUP)_/.test(name);

const root = 'v3/console/ext';

export const teamsQuery = { queryKey: [...accessKeys.all, 'teams'], queryFn: () => get<Team[]>(`${root}/teams`) };

export const userNamesQuery = { queryKey: [...accessKeys.all, 'names'], queryFn: () => get<string[]>('v3/auth/user/search', { username: '' }) };

export const saveTeam = (name: string, change: Partial<TeamChange>, receiver: Params = {}) =>
  put<boolean>(`${root}/team`, { name, ...Object.fromEntries(Object.entries(change).map(([key, value]) => [key, JSON.stringify(value)])), ...receiver });

export const deleteTeam = (name: string) => del<boolean>(`${root}/team`, { name });

export interface People {
  names: string[];
  /** The number of further names, which the user may not see. */
  hidden: number;
}

export interface Participation {
  submitters: People;
  approvers: People;
  warning?: { key: string; message: string };
}

/** Evaluates an unsaved approval policy. levels holds unsaved config access, by team. */
export const participantsQuery = (namespaceId: string, approvers: string[], levels: Record<string, Level>) => ({
  queryKey: [...accessKeys.all, 'approval', namespaceId, approvers, levels],
  queryFn: () => get<Participation>(`${root}/teams/approval`, { namespaceId, approvers: approvers.join(','), levels: JSON.stringify(levels) }),
});
