import { accessKeys } from './access';
import type { AccountsTokenView, AuthPermission } from './generated';
import { del, get, post, put } from './http';

const root = 'v3/console/ext';

export const tokensQuery = { queryKey: [...accessKeys.all, 'tokens'], queryFn: () => get(`${root}/tokens`) };

export const tokenKey = ({ username, name }: AccountsTokenView) => `${username} ${name}`;

// An empty lifetime selects the server's default.
const durationOf = (seconds: string) => (seconds ? `${seconds}s` : undefined);

export const createToken = (name: string, seconds: string, admin: boolean, scope: AuthPermission[]) =>
  post(`${root}/token`, { name, duration: durationOf(seconds), admin: String(admin), scope: JSON.stringify(scope) });

export const extendToken = ({ name, username }: AccountsTokenView, seconds: string) => put(`${root}/token`, { name, username, duration: durationOf(seconds) });

export const revokeToken = ({ name, username }: AccountsTokenView) => del(`${root}/token`, { name, username });
