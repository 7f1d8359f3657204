import type { LiveGlance, LiveVerdict, SlaHealth } from './generated';
import { get } from './http';

export type Verdict = LiveVerdict['level'];

/** The server sends the tiles as an untyped map. */
export type Tiles = {
  nodes: { up: number; total: number } | null;
  services: { total: number; empty: number; unhealthy: number; offline: number; protected: number } | null;
  instances: { total: number; healthy: number; disabled: number } | null;
  configs: { total: number; gray: number } | null;
  namespaces: number;
  subscribers: number | null;
  clients: number | null;
  listeners: { clients: number; configs: number; behind: number } | null;
  pushes: { total: number; failed: number; failedLately: number; avgMillis: number; maxMillis: number } | null;
};

export type Series = 'services' | 'healthyInstances' | 'clients' | 'listeners' | 'requests';

export type HealthLevel = SlaHealth['level'];

export interface Overview extends LiveGlance {
  tiles: Tiles;
}

/** A live sample of one node's metrics. */
export interface Tick {
  node: string;
  t: number;
  values: Record<string, number>;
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
  get('v3/console/ext/overview', { language, namespaces: only.join(',') || undefined, ...(ns && { namespaceId: ns }) }) as Promise<Overview>;

export const getHealthMap = (only: string[]) => get('v3/console/ext/health-map', { namespaces: only.join(',') || undefined });

export const getPending = () => get('v3/console/ext/pending');

export const getMetrics = (range: Range, node?: string) => get('v3/console/ext/metrics', { range, node });

export const getMarks = (from: number, to?: number) => get('v3/console/ext/marks', { from: Math.round(from), to });
