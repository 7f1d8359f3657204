import { get, put } from './http';

const root = 'v3/console/ext/namespace';

export const colors = ['red', 'orange', 'yellow', 'green', 'teal', 'blue', 'purple', 'gray'] as const;

export type Color = (typeof colors)[number];

/** A namespace policy: the input that the console requires before a write, and the namespace's color and label. */
export interface Policy {
  namespaceId: string;
  protected: boolean;
  noteRequired: boolean;
  color: Color | '';
  label: string;
}

/** The user's input for a write: the ID of a protected namespace as confirmation, and a change note. */
export interface Said {
  confirm?: string | undefined;
  note?: string | undefined;
  /** Submits the write as a change request. */
  propose?: true | undefined;
}

export const policiesKey = ['namespaces', 'policies'] as const;

export const listPolicies = () => get<Policy[]>(`${root}/policies`);

/** Changes the given fields of a policy. */
export const setPolicy = (namespaceId: string, fields: Partial<Policy>) => put<boolean>(`${root}/policy`, { namespaceId, ...fields });
