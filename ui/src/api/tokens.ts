import { accessKeys } from './access';
import { del, get, post, put } from './http';

export interface Permission {
  resource: string;
  action: string;
}

/** A named token: a revocable credential for a person's scripts. */
export interface Token {
  name: string;
  username: string;
  admin: boolean;
  scope: Permission[] | null;
  created: number;
  /** For a token with idleSeconds, the time at which it expires unless it is used again. */
  expires: number;
  /** If set, each use moves expires to that long after the use. */
  idleSeconds?: number;
  /** The end of the maximum lifetime. Neither use nor an extension goes past it. */
  latestExpiry?: number;
  /** The token is in use, and expires soon or has just expired. */
  expiring?: boolean;
  lastUsed: number;
  /** The original expiry, if the server's lifetime limit shortens the token. */
  requestedExpiry?: number;
  /** Warnings about permissions in the scope that can never match. */
  warnings?: string[];
}

const root = 'v3/console/ext';

export const tokensQuery = { queryKey: [...accessKeys.all, 'tokens'], queryFn: () => get<Token[]>(`${root}/tokens`) };

export const tokenKey = ({ username, name }: Token) => `${username} ${name}`;

// An empty lifetime selects the server's default.
const durationOf = (seconds: string) => (seconds ? `${seconds}s` : undefined);

export const createToken = (name: string, seconds: string, admin: boolean, scope: Permission[]) =>
  post<Token & { secret: string }>(`${root}/token`, { name, duration: durationOf(seconds), admin: String(admin), scope: JSON.stringify(scope) });

export const extendToken = ({ name, username }: Token, seconds: string) => put<unknown>(`${root}/token`, { name, username, duration: durationOf(seconds) });

export const revokeToken = ({ name, username }: Token) => del<boolean>(`${root}/token`, { name, username });
