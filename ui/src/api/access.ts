import type { AccountsGrantView, AuthGroupClaim } from './generated';
import { del, get, post, put } from './http';
import type { Page } from './types';

export const accessKeys = {
  all: ['access'] as const,
  users: (name: string, page: number, size: number) => ['access', 'users', name, page, size] as const,
  login: (name: string) => ['access', 'login', name] as const,
  roles: (user: string, role: string, page: number, size: number) => ['access', 'roles', user, role, page, size] as const,
  permissions: (role: string, page: number, size: number) => ['access', 'permissions', role, page, size] as const,
};

const fuzzy = (text: string) => (text ? `*${text}*` : '');

/** The maximum length of a username or a role, in characters. */
export const maxNameLength = 50;

export const listUsers = (name: string, page: number, size: number) =>
  get('v3/auth/user/list', { username: fuzzy(name), search: 'blur', pageNo: page, pageSize: size });

export const createUser = (username: string, password: string) => post('v3/auth/user', { username, password });

export const resetPassword = (username: string, newPassword: string) => put('v3/console/ext/user/password', { username, newPassword });

/** What happens to the tokens that are in use. Without a choice, the server rejects the deletion and names them. 'revoke' also cuts off the user's other clients. */
export type TokenChoice = 'transfer' | 'revoke';

export const deleteUser = (username: string, tokens?: TokenChoice) =>
  del('v3/console/ext/user', { username, transferTokens: tokens === 'transfer', force: tokens === 'revoke' });

export const listRoles = (username: string, role: string, page: number, size: number) =>
  get('v3/auth/role/list', { username: fuzzy(username), role: fuzzy(role), search: 'blur', pageNo: page, pageSize: size });

export const countUsersOf = async (role: string) => (await get('v3/auth/role/list', { role, search: 'accurate', pageNo: 1, pageSize: 1 })).totalCount;

export const adminRole = 'ROLE_ADMIN';

export const bindRole = (role: string, username: string) =>
  role === adminRole ? post('v3/console/ext/user/admin', { username }) : post('v3/auth/role', { role, username });

export const unbindRole = (role: string, username: string) => put('v3/console/ext/user/roles', { username, remove: JSON.stringify([role]) });

export const listPermissions = (role: string, page: number, size: number) =>
  // The endpoint returns a boolean only without the parameter search.
  get('v3/auth/permission/list', { role: fuzzy(role), search: 'blur', pageNo: page, pageSize: size }) as Promise<Page<AccountsGrantView>>;

/** Grants a permission, and returns the server's warning if the permission can never match. */
export async function grant({ role, resource, action }: AccountsGrantView): Promise<string> {
  let warning = '';
  await post('v3/auth/permission', { role, resource, action }, { onWarning: (text) => (warning = text) });
  return warning;
}

export const revoke = ({ role, resource, action }: AccountsGrantView) => del('v3/console/ext/permission', { role, resource, action });

export type ClaimSource = AuthGroupClaim['source'];

export const loginReportQuery = (username: string) => ({
  queryKey: accessKeys.login(username),
  queryFn: () => get('v3/console/ext/user/login', { username }),
});
