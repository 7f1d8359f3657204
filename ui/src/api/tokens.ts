import { accessKeys } from './access';
import { del, get, post } from './http';

export interface Permission {
  resource: string;
  action: string;
}

/** A named token: a revocable credential for an application or a script. */
export interface Token {
  name: string;
  username: string;
  admin: boolean;
  scope: Permission[] | null;
  created: number;
  expires: number;
  lastUsed: number;
  /** The original expiry, if the server's lifetime limit shortens the token. */
  requestedExpiry?: number;
  /** Warnings about permissions in the scope that can never match. */
  warnings?: string[];
}

const root = 'v3/console/ext';

export const tokensQuery = { queryKey: [...accessKeys.all, 'tokens'], queryFn: () => get<Token[]>(`${root}/tokens`) };

export const createToken = (name: string, seconds: string, admin: boolean, scope: Permission[]) =>
  post<Token & { secret: string }>(`${root}/token`, { name, duration: `${seconds}s`, admin: String(admin), scope: JSON.stringify(scope) });

export const revokeToken = ({ name, username }: Token) => del<boolean>(`${root}/token`, { name, username });
