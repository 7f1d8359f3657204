import type { SystemPolicyView } from './generated';
import { get, put } from './http';

const root = 'v3/console/ext/namespace';

export const colors = ['red', 'orange', 'yellow', 'green', 'teal', 'blue', 'purple', 'gray'] as const;

export type Color = (typeof colors)[number];

/** The user's input for a write: the ID of a protected namespace as confirmation, and a change note. */
export interface Said {
  confirm?: string | undefined;
  note?: string | undefined;
  /** Submits the write as a change request. */
  propose?: true | undefined;
}

export const policiesKey = ['namespaces', 'policies'] as const;

export const listPolicies = () => get(`${root}/policies`);

/** Changes the given fields of a policy. */
export const setPolicy = (namespaceId: string, fields: Partial<SystemPolicyView>) => put(`${root}/policy`, { namespaceId, ...fields });
