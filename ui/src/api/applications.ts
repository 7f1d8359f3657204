import { accessKeys } from './access';
import type { AccountsTokenView, AuthPermission } from './generated';
import { get, post, put } from './http';

const root = 'v3/console/ext';

/** Lists all applications, each with only the most recent clients of its passwords. */
export const applicationsQuery = {
  queryKey: [...accessKeys.all, 'applications'],
  queryFn: () => get(`${root}/applications`),
};

export const applicationQuery = (name: string) => ({
  queryKey: [...accessKeys.all, 'application', name],
  queryFn: () => get(`${root}/application`, { name }),
});

export const applicationUseQuery = (name: string) => ({
  queryKey: [...accessKeys.all, 'application use', name],
  queryFn: () => get(`${root}/application/use`, { name }),
});

/** Lists the running clients that a new password for a user would cut off. */
export const runningClientsQuery = (username: string) => ({
  queryKey: [...accessKeys.all, 'clients', username],
  queryFn: () => get(`${root}/user/clients`, { username }),
});

export const createApplication = (name: string, permissions: AuthPermission[]) =>
  post(`${root}/application`, { name, permissions: JSON.stringify(permissions) });

export const adoptUser = (name: string) => post(`${root}/application`, { name, fromUser: true });

/** Adds a permission to an application, and keeps its other permissions. */
export const addPermission = (name: string, { resource, action }: AuthPermission) =>
  post(`${root}/application`, { name, fromUser: true, permissions: JSON.stringify([{ resource, action }]) });

export const adoptToken = (name: string, token: AccountsTokenView) => post(`${root}/application`, { name, fromToken: token.name, username: token.username });

export const setPermissions = (name: string, permissions: AuthPermission[]) => put(`${root}/application`, { name, permissions: JSON.stringify(permissions) });

export const rotatePassword = (name: string) => post(`${root}/application/rotation`, { name });

/** Finishing a rotation ends the previous password, and canceling it ends the new one. */
export type RotationEnd = 'finish' | 'cancel';

export const endRotation = (name: string, end: RotationEnd, force: boolean) => post(`${root}/application/rotation/${end}`, { name, force });
