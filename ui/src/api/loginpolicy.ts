import { accessKeys } from './access';
import { get, post, put } from './http';

/** The rules of the login policy. 0 turns a rule off. */
export interface LoginRules {
  minLength: number;
  minClasses: number;
  expirySeconds: number;
  maxFailures: number;
  lockoutSeconds: number;
  idleSeconds: number;
  ssoOnly: boolean;
  rejectPasswords?: boolean;
}

export interface LoginAccount {
  username: string;
  /** 'person' or 'application'. It is absent for an unmarked account. */
  type?: string;
  usedBySdk?: boolean;
  lockedUntil?: number;
  lockedByAddress?: string;
  lockedByClient?: string;
  passwordExpires?: number;
}

export interface LoginPolicy {
  rules: LoginRules;
  accounts: LoginAccount[];
}

const root = 'v3/console/ext';

export const loginPolicyQuery = { queryKey: [...accessKeys.all, 'policy'], queryFn: () => get<LoginPolicy>(`${root}/login-policy`) };

/** Changes the given rules. marks maps usernames to their new types. */
export function changeLoginPolicy(rules: Partial<LoginRules>, marks: Map<string, string>, newAdmin: string) {
  const marked = (type: string) => JSON.stringify([...marks.keys()].filter((user) => marks.get(user) === type));
  return put<LoginRules>(`${root}/login-policy`, { ...rules, applications: marked('application'), people: marked('person'), newAdmin });
}

export const unlockUser = (username: string) => post<boolean>(`${root}/user/unlock`, { username });
