import type { ServiceRef } from './catalog';
import type { SlaSummary } from './generated';
import { del, get, post, put, type Params } from './http';

export type ServiceState = SlaSummary['state'];

export type Condition = string;

export const changeKinds = ['configs', 'instances', 'services', 'traffic', 'approvals', 'dns', 'access', 'alarms', 'server'] as const;

const sla = 'v3/admin/governance/sla';
const alarm = 'v3/admin/governance/alarm';

export const slaKey = ['sla'];
export const alarmsKey = ['alarms'];

export const getReport = (ref: ServiceRef) => get(sla, ref);
export const saveObjective = (fields: Params) => put(`${sla}/objective`, fields);
export const resetObjective = (ref: ServiceRef) => del(`${sla}/objective`, ref);

export const listAlarms = (asked: Params) => get(`${alarm}/list`, asked);
export const getCause = (asked: Params) => get(`${alarm}/cause`, asked);
export const receiversQuery = { queryKey: [...alarmsKey, 'receivers'], queryFn: () => get(`${alarm}/receiver/list`) };
export const saveReceiver = (fields: Params) => put(`${alarm}/receiver`, fields);
export const deleteReceiver = (name: string) => del(`${alarm}/receiver`, { name });
export const testReceiver = (name: string) => post(`${alarm}/receiver/test`, { name });
export const silencesQuery = { queryKey: [...alarmsKey, 'silences'], queryFn: () => get(`${alarm}/silence/list`) };
export const addSilence = (fields: Params) => post(`${alarm}/silence`, fields);
export const endSilence = (id: string) => del(`${alarm}/silence`, { id });

export const listConditions = (language: string) => get(`${alarm}/condition/list`, { language });
