import type { ServiceRef, Coverage, Edge, Party } from './catalog';
import { del, get, post, put, type Params } from './http';
import type { Warning, Write } from './preview';
import type { Answering, Page } from './types';

export type PlanKind = 'ramp' | 'drain' | 'swap' | 'zone';

export interface Plan {
  id: number;
  kind: PlanKind;
  instances: string;
  state: 'shifting' | 'confirming' | 'settling' | 'done' | 'undoing' | 'undone';
  held?: 'unhealthy' | 'last';
  step: number;
  steps: number;
  targets: { ip: string; port: number; clusterName: string; up: boolean; was?: number; from: number; to: number; released?: boolean }[];
  delivery: { subscribers: number; pending: number; addresses?: string[]; silentNodes?: number };
  author?: string;
  started: number;
  warnings?: Warning[];
}

export const callerKinds = ['app', 'user', 'address'] as const;

export type Mode = 'observe' | 'enforce';

/** A service's intentions. If it has none, only revision is set, to 0. */
export interface Intentions {
  revision: number;
  mode?: Mode;
  default?: 'allow' | 'deny';
  /** Callers in the form kind:name. */
  allow?: string[];
  deny?: string[];
  sentinelApp?: string;
  sentinelResources?: string[];
  dubbo?: string[];
  rules?: { groupName: string; dataId: string; inSync: boolean }[];
  modified?: number;
  author?: string;
}

export type Limit = Intentions & { groupName: string; serviceName: string; mode: Mode };

/** A service, an application or an address that calls a service. */
export interface CallerRow extends Pick<Edge, 'via' | 'inferred' | 'queries' | 'lastSeen'> {
  from: Party;
  /** The number of the caller's clients that subscribe or are denied. clients lists only a sample. */
  known: number;
  denied: number;
  /** The predicted result of the next lookup, for a caller that has made none since the intention changed. */
  outlook?: 'allowed' | 'denied' | 'unknown';
  clients: {
    ip: string;
    address: string;
    port?: number;
    app?: string;
    user?: string;
    agent?: string;
    subscribed: boolean;
    denied: boolean;
    lookups?: number;
  }[];
}

export interface Denial {
  address: string;
  user?: string;
  app?: string;
  lookups: number;
  subscribed: boolean;
  lastSeen: number;
}

/** A drain of an address that lasts until it is ended. */
export interface KeptDrain {
  namespaceId: string;
  address: string;
  ip: string;
  /** 0 means all ports. */
  port: number;
  author: string;
  started: number;
  /** The services that have an instance at the address now. */
  services: { groupName: string; serviceName: string }[];
}

const root = 'v3/admin/governance';

export const trafficKeys = { all: ['traffic'] as const, of: (what: string, asked: Params) => ['traffic', what, asked] as const };

export const listPlans = (ref: ServiceRef) => get<Plan[]>(`${root}/plan/list`, ref);
export const previewPlan = (asked: Params) => get<Plan>(`${root}/plan/preview`, asked);
export const startPlan = (params: Params): Write => ({ method: 'POST', path: `${root}/plan`, params });
export const undoPlan = (params: Params): Write => ({ method: 'POST', path: `${root}/plan/undo`, params });
export const listKeptDrains = (asked: Params) => get<KeptDrain[]>(`${root}/drain/list`, asked);
export const startKeptDrain = (asked: Params) => post(`${root}/drain`, asked);
export const endKeptDrain = (asked: Params) => del(`${root}/drain`, asked);
export const getIntentions = (ref: ServiceRef) => get<Intentions>(`${root}/intention`, ref);
export const saveIntentions = (asked: Params) => put(`${root}/intention`, asked);
export const deleteIntentions = (asked: Params) => del(`${root}/intention`, asked);
export const getDenied = (ref: ServiceRef) => get<{ callers: Denial[]; lossy: boolean; answered: Answering[] }>(`${root}/intention/denied`, ref);
export const listIntentions = (asked: Params) => get<Page<Limit>>(`${root}/intention/list`, asked);
export const listCallers = (asked: Params, signal: AbortSignal) =>
  get<Page<CallerRow> & Coverage & { mode?: Mode; denied: number; blocked: number; unknown: number; incomplete: boolean }>(
    'v3/console/ext/callers',
    asked,
    signal,
  );
export const countDenied = (namespaceId: string) =>
  get<{ counts: Record<string, number>; lossy: boolean; answered: Answering[] }>('v3/console/ext/callers/denied', { namespaceId });
