import { del, post, put, type Params } from './http';

/** A request that changes something. The same value is previewed and then performed. */
export interface Write {
  method: 'POST' | 'PUT' | 'DELETE';
  path: string;
  params: Params;
  /** The user already sees the secrets of this content, so the preview does not mask them. */
  unmasked?: boolean;
  /** The write is a POST request that runs a long job, whose progress the open dialog shows. */
  long?: boolean;
}

export interface Warning {
  key: string;
  message: string;
  params?: Record<string, string>;
}

export interface AttributeChange {
  name: string;
  before: string;
  after: string;
}

/** The percentage of traffic or listeners that one version has before and after a write. */
export interface TrafficChange {
  name: string;
  canary?: boolean;
  before: number;
  after: number;
}

export interface ValueChange {
  profile?: string;
  key: string;
  action: string;
  before?: string;
  after?: string;
  secret?: boolean;
}

/** The keys of a config whose effective value changes. */
export interface ValueChanges {
  keys: ValueChange[];
  total: number;
}

/** The change to one subject, as its clients would see it. */
export interface Effect {
  kind: string;
  namespaceId?: string;
  groupName?: string;
  name: string;
  part?: string;
  action: string;
  before: string | null;
  after: string | null;
  type?: string;
  truncated?: boolean;
  secretsDiffer?: boolean;
  values?: ValueChanges;
  attributes?: AttributeChange[];
  clients?: { affected: number; total: number; incomplete?: boolean };
  traffic?: TrafficChange[];
  warnings?: Warning[];
}

/** The secrets of one config that a restore or an undo would give an earlier value. */
export interface EarlierSecrets {
  namespaceId?: string;
  groupName?: string;
  name: string;
  part?: string;
  keys: string[];
  accountChanges?: boolean;
  cannotKeep?: boolean;
}

export type SecretsChoice = 'keep' | 'restore';

/** What a write would do, as computed by the server. */
export interface Preview {
  action: string;
  namespaceId: string;
  requiresApproval: boolean;
  effects: Effect[];
  earlierSecrets?: EarlierSecrets[];
}

const senders = { POST: post, PUT: put, DELETE: del };

/** Performs a write. With extra.propose, the result is a change request. */
export const perform = <T>({ method, path, params, long = false }: Write, extra: object) => senders[method]<T>(path, { ...params, ...extra }, { long });

export const dryRun = (write: Write) => perform<Preview>({ ...write, path: `${write.path}/dry-run` }, { masked: write.unmasked ? undefined : true });
