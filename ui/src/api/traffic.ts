import type { IntentionEntry, RolloutPlan } from './generated';
import type { ServiceRef } from './catalog';
import { del, get, post, put, type Params } from './http';
import type { Write } from './preview';

export type PlanKind = RolloutPlan['kind'];

export const callerKinds = ['app', 'user', 'address'] as const;

export type Mode = IntentionEntry['mode'];

const root = 'v3/admin/governance';

export const trafficKeys = { all: ['traffic'] as const, of: (what: string, asked: Params) => ['traffic', what, asked] as const };

export const listPlans = (ref: ServiceRef) => get(`${root}/plan/list`, ref);
export const previewPlan = (asked: Params) => get(`${root}/plan/preview`, asked);
export const startPlan = (params: Params): Write => ({ method: 'POST', path: `${root}/plan`, params });
export const undoPlan = (params: Params): Write => ({ method: 'POST', path: `${root}/plan/undo`, params });
export const listKeptDrains = (asked: Params) => get(`${root}/drain/list`, asked);
export const startKeptDrain = (asked: Params) => post(`${root}/drain`, asked);
export const endKeptDrain = (asked: Params) => del(`${root}/drain`, asked);
export const getIntentions = (ref: ServiceRef) => get(`${root}/intention`, ref);
export const saveIntentions = (asked: Params) => put(`${root}/intention`, asked);
export const deleteIntentions = (asked: Params) => del(`${root}/intention`, asked);
export const getDenied = (ref: ServiceRef) => get(`${root}/intention/denied`, ref);
export const listIntentions = (asked: Params) => get(`${root}/intention/list`, asked);
export const listCallers = (asked: Params, signal: AbortSignal) => get('v3/console/ext/callers', asked, signal);
export const countDenied = (namespaceId: string) => get('v3/console/ext/callers/denied', { namespaceId });
