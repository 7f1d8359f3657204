import type { PossibleCause } from './changes';
import type { ChangeRequest } from './changerequests';
import type { Answering } from './types';
import { get } from './http';

export type Verdict = 'ok' | 'warn' | 'bad';

export interface Tiles {
  nodes: { up: number; total: number } | null;
  services: { total: number; empty: number; unhealthy: number; offline: number; protected: number } | null;
  instances: { total: number; healthy: number; disabled: number } | null;
  configs: { total: number; gray: number } | null;
  namespaces: number;
  subscribers: number | null;
  clients: number | null;
  listeners: { clients: number; configs: number; behind: number } | null;
  pushes: { total: number; failed: number; failedLately: number; avgMillis: number; maxMillis: number } | null;
}

export interface Problem {
  id: string;
  severity: 'info' | 'warn' | 'bad';
  kind: string;
  /** The start time, or 0 if unknown. */
  since: number;
  params: Record<string, string>;
  target?: { kind: string; namespaceId: string; groupName: string; name: string } | null;
}

/** The problems of one subject, worst first. */
export interface Incident {
  id: string;
  severity: Problem['severity'];
  target: NonNullable<Problem['target']> | null;
  since: number;
  /** The number of affected subscribers or listeners in the cluster; 0 if unknown. */
  affected: number;
  problems: [Problem, ...Problem[]];
  possibleCause?: PossibleCause;
}

export type Series = 'services' | 'healthyInstances' | 'clients' | 'listeners' | 'requests';

/** Samples of the last hour, oldest first and step seconds apart. */
export type Trends = { step: number } & Partial<Record<Series, (number | null)[]>>;

export type HealthLevel = 'bad' | 'warn' | 'ok' | 'idle';

export interface ServiceHealth {
  namespaceId: string;
  groupName: string;
  name: string;
  state: string;
  level: HealthLevel;
  healthy: number;
  serving: number;
  total: number;
}

export interface HealthMap {
  services: ServiceHealth[];
  total: number;
}

export interface Change {
  at: number;
  kind: 'create' | 'publish' | 'remove' | 'gray' | 'gray_remove';
  user: string;
  address: string;
  namespaceId: string;
  groupName: string;
  dataId: string;
  nid: string;
}

export interface Overview {
  at: number;
  verdict: { level: Verdict; reasons: { key: string; params: Record<string, string> }[] };
  tiles: Tiles;
  problems: Problem[];
  incidents: Incident[];
  omittedIncidents: number;
  trends: Trends;
  changes: Change[];
  nodes: Answering[] | null;
}

export interface Pending {
  errors: number;
  warnings: number;
  waiting: number;
  /** The change requests that have waited longest. */
  approvals: ChangeRequest[];
}

export interface Metrics {
  node: string;
  step: number;
  t: number[];
  series: Record<string, (number | null)[]>;
  units: Record<string, string>;
}

/** A live sample of one node's metrics. */
export interface Tick {
  node: string;
  t: number;
  values: Record<string, number>;
}

/** The publishes and leader changes to annotate on the metric charts. */
export interface Marks {
  releases: Change[];
  leaders: { at: number; leader: string; term: number }[];
  more: boolean;
}

export const ranges = ['15m', '1h', '6h', '24h'] as const;
export type Range = (typeof ranges)[number];

export const overviewKeys = {
  overview: (ns: string) => ['overview', ns] as const,
  /** Live events invalidate every key that starts with 'overview'. */
  healthMap: (live: boolean) => (live ? ['overview', 'health map', 'all'] : ['health map']),
  pending: ['pending'] as const,
  metrics: (range: Range, node: string) => ['metrics', range, node] as const,
  marks: (...part: unknown[]) => ['marks', ...part] as const,
};

export const getOverview = (ns: string, language = 'en', only: string[] = []) =>
  get<Overview>('v3/console/ext/overview', { language, namespaces: only.join(',') || undefined, ...(ns && { namespaceId: ns }) });

export const getHealthMap = (only: string[]) => get<HealthMap>('v3/console/ext/health-map', { namespaces: only.join(',') || undefined });

export const getPending = () => get<Pending>('v3/console/ext/pending');

export const getMetrics = (range: Range, node?: string) => get<Metrics>('v3/console/ext/metrics', { range, node });

export const getMarks = (from: number, to?: number) => get<Marks>('v3/console/ext/marks', { from: Math.round(from), to });
