import { Link } from '@tanstack/react-router';
import type { ReactNode } from 'react';
import type { Overview, Series } from '../../api/overview';
import type { Search } from '../../app/query';
import { mayGlobal, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { number, short } from '../../lib/time';
import { cx } from '../../ui/cx';
import { countLevels, useHealthMap } from './healthmap';
import { Sparkline } from './sparkline';

/** A remark under a figure, with the list filter that explains it. The first note that applies is shown. */
type Note = [applies: unknown, text: string, tone?: 'text-bad' | 'text-warn' | undefined, search?: Search];

const format = (value: number) => (value < 100_000 ? number(value, value < 100 ? 1 : 0) : short(value));

interface FigureProps {
  label: string;
  to: string;
  search?: Search;
  value: string;
  notes: Note[];
  children?: ReactNode;
}

function Figure({ label, to, search, value, notes, children }: FigureProps) {
  const [, text, tone, filter] = notes.find(([applies]) => applies) ?? [];
  return (
    <Link
      to={to}
      search={{ ...search, ...filter }}
      className="flex min-w-0 flex-[1_1_9rem] flex-col overflow-hidden rounded-xl border border-line bg-surface pt-2.5 hover:border-line-strong sm:max-lg:basis-1/4"
    >
      <span className="truncate px-3 text-sm text-fg-2">{label}</span>
      <span className="px-3 text-2xl font-semibold tabular-nums">{value}</span>
      <span className={cx('min-h-4 px-3 text-xs wrap-anywhere', tone ? `${tone} font-medium` : 'text-fg-3')}>{text}</span>
      <span className={cx('mt-auto block h-7 2xl:h-12', tone ?? 'text-accent-text')}>{children}</span>
    </Link>
  );
}

/** The key figures. The lists that they open cover all namespaces, unless exactly one is selected. */
export function Figures({ data: { tiles, trends, incidents }, ns, only }: { data: Overview; ns: string; only: string[] }) {
  const t = useT();
  const texts = t.overview;
  const seesCluster = mayGlobal(useMe(), 'cluster', 'r');
  const all: Search = only.length !== 1 && (tiles.namespaces > 1 || ns !== 'public') ? { in: 'all' } : {};
  const at = `/ns/${encodeURIComponent(ns)}`;
  const { nodes, services, instances, configs, listeners, pushes } = tiles;
  const map = useHealthMap(services?.total, only).data;
  const levels = countLevels(map?.services ?? []);
  const unhealthy = instances ? instances.total - instances.healthy : 0;
  // An ephemeral instance disappears instead of becoming unhealthy, so only the state of its service shows the loss.
  const missing = map?.services.some(({ state, healthy, total }) => (state === 'shrunk' || state === 'down') && healthy < total);
  const outdated = incidents.some(({ problems }) => problems.some(({ kind }) => kind === 'config_behind')) ? (listeners?.behind ?? 0) : 0;
  const requests = trends.requests?.findLast((value) => value !== null) ?? 0;
  const trend = (series: Series) => (
    <span title={texts.trend(texts.trends[series])} className="block h-full">
      <Sparkline values={trends[series] ?? []} />
    </span>
  );
  return (
    <div className="flex flex-wrap gap-3 empty:hidden">
      {services && (
        <Figure
          label={t.nav.services}
          to={`${at}/services`}
          search={all}
          value={format(map?.total ?? services.total)}
          notes={[
            [levels.bad, texts.critical(levels.bad), 'text-bad'],
            [levels.warn, texts.degraded(levels.warn), 'text-warn'],
            [levels.idle, texts.empty(levels.idle)],
            [levels.ok, texts.allHealthy],
          ]}
        >
          {trend('services')}
        </Figure>
      )}
      {instances && (
        <Figure
          label={t.nav.instances}
          to={`${at}/instances`}
          search={all}
          value={format(instances.total)}
          notes={[
            [unhealthy, texts.unhealthy(unhealthy), 'text-warn', { health: 'unhealthy' }],
            [missing, texts.missing, 'text-warn'],
            [instances.disabled, texts.offline(instances.disabled)],
            [instances.total, texts.allHealthy],
          ]}
        >
          {trend('healthyInstances')}
        </Figure>
      )}
      {configs && (
        <Figure
          label={t.nav.configs}
          to={`${at}/configs`}
          search={all}
          value={format(configs.total)}
          notes={[
            [configs.gray, texts.gray(configs.gray)],
            [configs.total, texts.inUse(listeners?.configs ?? 0)],
          ]}
        />
      )}
      {seesCluster && (tiles.clients != null || listeners) && (
        <Figure
          label={t.nav.clients}
          to={`${at}/clients`}
          search={all}
          value={format(Math.max(tiles.clients ?? 0, listeners?.clients ?? 0))}
          notes={[
            [outdated, t.config.behind(outdated), 'text-warn', { view: 'listeners', state: 'behind' }],
            [listeners?.clients, texts.listening(listeners?.clients ?? 0)],
          ]}
        >
          {trend(trends.clients ? 'clients' : 'listeners')}
        </Figure>
      )}
      {seesCluster && trends.requests && (
        <Figure
          label={texts.charts.requests}
          to="/cluster/charts"
          value={format(requests)}
          notes={[
            [pushes?.failedLately, texts.failedPushes(pushes?.failedLately ?? 0), 'text-warn'],
            [true, texts.perSecond],
          ]}
        >
          {trend('requests')}
        </Figure>
      )}
      {seesCluster && nodes && (
        <Figure
          label={t.nav.nodes}
          to="/cluster/nodes"
          value={`${nodes.up}/${nodes.total}`}
          notes={[
            [nodes.up < nodes.total, texts.down(nodes.total - nodes.up), 'text-warn'],
            [true, texts.allUp],
          ]}
        >
          <span className="flex h-full items-center gap-1 px-3">
            {Array.from({ length: nodes.total }, (_, i) => i).map((i) => (
              <span key={i} className={cx('h-1.5 flex-1 rounded-full', i < nodes.up ? 'bg-ok' : 'bg-bad')} />
            ))}
          </span>
        </Figure>
      )}
    </div>
  );
}
