import type { ServiceRef } from './catalog';
import type { PossibleCause } from './changes';
import { del, get, post, put, type Params } from './http';
import type { HealthLevel } from './overview';
import type { Answering, Page } from './types';

export type ServiceState = 'down' | 'shrunk' | 'flapping' | 'up' | 'unknown' | 'gone';
export type Timing = Record<'count' | 'meanMillis' | 'maxMillis', number>;
export type Objective = Record<'target' | 'days' | 'minShare', number> & { saved: boolean; revision?: number; atMinShare?: boolean };

interface Tally {
  observedSeconds: number;
  downSeconds: number;
  outages: number;
  drops: number;
  timeToDetect?: Timing;
  timeToNotify?: Timing;
}

export interface Summary extends Tally, ServiceRef {
  state: ServiceState;
  serving: number;
  usual: number;
  health: { level: HealthLevel; serving: number; expected: number };
  subscribers: number;
  objective: Objective;
  /** In percent, or null if nothing was observed. */
  availability: number | null;
  budgetSeconds: number;
  /** The remaining error budget in percent. It is negative if the budget is exceeded. */
  budgetLeft: number;
  burnRate: number;
  daily: (Tally & { date: string })[];
}

export interface Report extends Summary {
  recentOutages: { start: number; downSeconds: number; ongoing?: boolean }[];
  instances: { ip: string; port: number; state: ServiceState; availability: number | null; downSeconds: number; drops: number }[];
  answered: Answering[];
}

export interface Board {
  counts: Record<'down' | 'degraded' | 'burning' | 'overspent' | 'fine', number>;
  settling: boolean;
  lossy: boolean;
  answered: Answering[];
}

export type Condition = string;

export interface Alarm {
  id: string;
  state: 'firing' | 'resolved' | 'dropped';
  condition: Condition;
  severity: 'error' | 'warning' | 'note';
  subject: { kind: 'service' | 'config' | 'node' | 'receiver' | 'draft' | 'sync'; namespaceId?: string; groupName?: string; name: string };
  title: string;
  summary: string;
  advice: string;
  owner?: string;
  team?: string;
  since: number;
  notified?: number;
  ended?: number;
  silenced?: boolean;
  possibleCause?: PossibleCause;
}

interface Delivery {
  at: number;
  error?: string;
}

export const changeKinds = ['configs', 'instances', 'services', 'traffic', 'approvals', 'dns', 'access', 'alarms', 'server'] as const;
export type ChangeKind = (typeof changeKinds)[number];

export interface Receiver {
  name: string;
  type: 'webhook' | 'dingtalk' | 'wecom' | 'feishu' | 'slack' | 'mail';
  language: string;
  timeZone?: string;
  /** The scheme and host only, because the rest of the URL is a secret. */
  origin: string;
  hasSecret: boolean;
  user?: string;
  from?: string;
  to?: string[];
  conditions?: Condition[];
  namespaces?: string[];
  teams?: string[];
  noAlarms?: boolean;
  changes?: ChangeKind[];
  lastDelivery?: Delivery;
}

export interface Silence {
  id: string;
  condition?: Condition;
  namespaceId?: string;
  groupName?: string;
  name?: string;
  until: number;
  comment?: string;
  author?: string;
}

const sla = 'v3/admin/governance/sla';
const alarm = 'v3/admin/governance/alarm';

export const slaKey = ['sla'];
export const alarmsKey = ['alarms'];

export const getReport = (ref: ServiceRef) => get<Report>(sla, ref);
export const saveObjective = (fields: Params) => put(`${sla}/objective`, fields);
export const resetObjective = (ref: ServiceRef) => del(`${sla}/objective`, ref);

export const listAlarms = (asked: Params) => get<Page<Alarm>>(`${alarm}/list`, asked);
export const getCause = (asked: Params) => get<{ possibleCause?: PossibleCause }>(`${alarm}/cause`, asked);
export const receiversQuery = { queryKey: [...alarmsKey, 'receivers'], queryFn: () => get<Receiver[]>(`${alarm}/receiver/list`) };
export const saveReceiver = (fields: Params) => put(`${alarm}/receiver`, fields);
export const deleteReceiver = (name: string) => del(`${alarm}/receiver`, { name });
export const testReceiver = (name: string) => post<Delivery>(`${alarm}/receiver/test`, { name });
export const silencesQuery = { queryKey: [...alarmsKey, 'silences'], queryFn: () => get<Silence[]>(`${alarm}/silence/list`) };
export const addSilence = (fields: Params) => post(`${alarm}/silence`, fields);
export const endSilence = (id: string) => del(`${alarm}/silence`, { id });

export const listConditions = (language: string) =>
  get<{ id: Condition; title: string; severity: Alarm['severity']; forSeconds: number }[]>(`${alarm}/condition/list`, { language });
