import { accessKeys } from './access';
import { del, get, post } from './http';

export interface Permission {
  resource: string;
  action: string;
}

/** The credential of a program. */
export interface Token {
  name: string;
  username: string;
  admin: boolean;
  scope: Permission[] | null;
  created: number;
  expires: number;
  lastUsed: number;
}

const root = 'v3/console/ext';

export const tokensQuery = { queryKey: [...accessKeys.all, 'tokens'], queryFn: () => get<Token[]>(`${root}/tokens`) };

export const createToken = (name: string, days: string, admin: boolean, scope: Permission[]) =>
  post<Token & { secret: string }>(`${root}/token`, { name, duration: `${Number(days) * 24}h`, admin: String(admin), scope: JSON.stringify(scope) });

export const revokeToken = ({ name, username }: Token) => del<boolean>(`${root}/token`, { name, username });
