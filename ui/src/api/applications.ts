import { accessKeys } from './access';
import { get, post, put } from './http';
import type { Permission, Token } from './tokens';

/** A client that has used a password. Clients with the same address and name count as one. */
export interface PasswordClient {
  /** Empty for the entry that stands for all clients beyond the server's limit. */
  address: string;
  client: string;
  lastUsed: number;
  running: boolean;
}

export interface PasswordState {
  /** The password is the secret of a former token, which Nacos rejects. */
  token?: boolean;
  lastUsed: number;
  clients: PasswordClient[];
}

/** A user that is marked as an application. */
export interface Application {
  name: string;
  /** The permissions of the application's own role. */
  permissions: Permission[];
  /** The application's other roles. */
  roles: string[];
  disabled?: boolean;
  /** Absent for an LDAP user. */
  current?: PasswordState;
  /** The password that a rotation is replacing. */
  previous?: PasswordState;
  rotationStarted?: number;
}

interface Reported {
  /** The nodes that did not report their clients. */
  unreachable: string[];
}

export interface ApplicationChange {
  password?: string;
  /** The adopted token had permissions that its creator lacks. */
  narrowed?: boolean;
  warnings?: string[];
}

const root = 'v3/console/ext';

/** Lists all applications, each with only the most recent clients of its passwords. */
export const applicationsQuery = {
  queryKey: [...accessKeys.all, 'applications'],
  queryFn: () => get<Reported & { items: Application[] }>(`${root}/applications`),
};

export const applicationQuery = (name: string) => ({
  queryKey: [...accessKeys.all, 'application', name],
  queryFn: () => get<Reported & Application>(`${root}/application`, { name }),
});

/** The narrowest permission for some of an application's requests. */
export interface Need extends Permission {
  lastUsed: number;
  granted: boolean;
  /** The last request was denied, not let through. */
  denied: boolean;
  /** Only calls of the admin or console API need the permission. */
  management: boolean;
  /** No permission can grant this access. */
  adminOnly: boolean;
}

export const applicationUseQuery = (name: string) => ({
  queryKey: [...accessKeys.all, 'application use', name],
  queryFn: () => get<Reported & { needs: Need[]; unused: Permission[]; incomplete: boolean }>(`${root}/application/use`, { name }),
});

/** Lists the running clients that a new password for a user would cut off. */
export const runningClientsQuery = (username: string) => ({
  queryKey: [...accessKeys.all, 'clients', username],
  queryFn: () => get<Reported & { items: PasswordClient[]; application: boolean }>(`${root}/user/clients`, { username }),
});

export const createApplication = (name: string, permissions: Permission[]) =>
  post<ApplicationChange>(`${root}/application`, { name, permissions: JSON.stringify(permissions) });

export const adoptUser = (name: string) => post<ApplicationChange>(`${root}/application`, { name, fromUser: true });

/** Adds a permission to an application, and keeps its other permissions. */
export const addPermission = (name: string, { resource, action }: Permission) =>
  post<ApplicationChange>(`${root}/application`, { name, fromUser: true, permissions: JSON.stringify([{ resource, action }]) });

export const adoptToken = (name: string, token: Token) =>
  post<ApplicationChange>(`${root}/application`, { name, fromToken: token.name, username: token.username });

export const setPermissions = (name: string, permissions: Permission[]) =>
  put<ApplicationChange>(`${root}/application`, { name, permissions: JSON.stringify(permissions) });

export const rotatePassword = (name: string) => post<{ password: string }>(`${root}/application/rotation`, { name });

/** Finishing a rotation ends the previous password, and canceling it ends the new one. */
export type RotationEnd = 'finish' | 'cancel';

export const endRotation = (name: string, end: RotationEnd, force: boolean) =>
  post<{ ended: boolean; cutOff: PasswordClient[] }>(`${root}/application/rotation/${end}`, { name, force });
