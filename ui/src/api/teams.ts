import { accessKeys } from './access';
import type { TeamRights } from './generated';
import { del, get, put, type Params } from './http';

/** 'rp' applies only to configs. It allows reading and proposing changes. */
export type Level = TeamRights['config'];

/** A partial update of a team. Anything that it does not list is unchanged. */
export interface TeamChange {
  join: string[];
  leave: string[];
  passwords: Record<string, string>;
  rights: TeamRights[];
  newNamespaces: string[];
  tell: string[];
  untell: string[];
}

/** Reports whether a name belongs to an LDAP or OIDC user or group, which has no local password. */
export const isOutside = (name: string) => /^(LDAP|OIDC|GROUP)_/.test(name);

const root = 'v3/console/ext';

export const teamsQuery = { queryKey: [...accessKeys.all, 'teams'], queryFn: () => get(`${root}/teams`) };

export const userNamesQuery = { queryKey: [...accessKeys.all, 'names'], queryFn: () => get('v3/auth/user/search', { username: '' }) };

export const saveTeam = (name: string, change: Partial<TeamChange>, receiver: Params = {}) =>
  put(`${root}/team`, { name, ...Object.fromEntries(Object.entries(change).map(([key, value]) => [key, JSON.stringify(value)])), ...receiver });

export const deleteTeam = (name: string) => del(`${root}/team`, { name });

/** Evaluates an unsaved approval policy. levels holds unsaved config access, by team. */
export const participantsQuery = (namespaceId: string, approvers: string[], levels: Record<string, Level>) => ({
  queryKey: [...accessKeys.all, 'approval', namespaceId, approvers, levels],
  queryFn: () => get(`${root}/teams/approval`, { namespaceId, approvers: approvers.join(','), levels: JSON.stringify(levels) }),
});
