import { accessKeys } from './access';
import type { PolicyRules } from './generated';
import { get, post, put } from './http';

const root = 'v3/console/ext';

export const loginPolicyQuery = { queryKey: [...accessKeys.all, 'policy'], queryFn: () => get(`${root}/login-policy`) };

/** Changes the given rules. marks maps usernames to their new types. */
export function changeLoginPolicy(rules: Partial<PolicyRules>, marks: Map<string, string>, newAdmin: string) {
  const marked = (type: string) => JSON.stringify([...marks.keys()].filter((user) => marks.get(user) === type));
  return put(`${root}/login-policy`, { ...rules, applications: marked('application'), people: marked('person'), newAdmin });
}

export const unlockUser = (username: string) => post(`${root}/user/unlock`, { username });
