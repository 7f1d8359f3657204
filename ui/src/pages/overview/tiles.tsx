import { Link } from '@tanstack/react-router';
import type { Overview } from '../../api/overview';
import type { Search } from '../../app/query';
import { mayGlobal, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { number, short } from '../../lib/time';
import { cx } from '../../ui/cx';

/** What is said of a number, and the filter that lists it. The first that holds is shown. */
type Note = [holds: unknown, text: string, tone?: 'text-bad' | 'text-warn' | undefined, search?: Search];

function Tile({ label, to, search, value, notes }: { label: string; to: string; search?: Search; value: string; notes: Note[] }) {
  const [, text, tone, filter] = notes.find(([holds]) => holds) ?? [];
  return (
    <Link
      to={to}
      search={{ ...search, ...filter }}
      className="grid grid-cols-[minmax(0,1fr)_auto] content-start items-baseline gap-x-2 rounded-lg border border-line bg-surface px-3 py-2 hover:border-line-strong"
    >
      <span className="truncate text-sm text-fg-2">{label}</span>
      <span className="text-base font-semibold tabular-nums">{value}</span>
      <span className={cx('col-span-2 text-xs wrap-anywhere empty:hidden', tone ?? 'text-fg-3')}>{text}</span>
    </Link>
  );
}

/** The numbers are of all namespaces, and so are the lists that they open. */
export function Tiles({ data: { tiles, verdict }, ns }: { data: Overview; ns: string }) {
  const t = useT();
  const seesServer = mayGlobal(useMe(), 'cluster', 'r');
  const all: Search = tiles.namespaces > 1 || ns !== 'public' ? { in: 'all' } : {};
  const at = `/ns/${encodeURIComponent(ns)}`;
  const { nodes, services, instances, configs, listeners, pushes } = tiles;
  const count = (kind: string) => Number(verdict.reasons.find((one) => one.key === kind)?.params.n ?? 0);
  // Instances of SDKs vanish instead of turning unhealthy: only the alarms know that they are missing.
  const [down, shrunk] = [count('service_down'), count('service_shrunk')];
  const sick = instances ? instances.total - instances.healthy : 0;
  const texts = t.overview;
  return (
    <div className="grid grid-cols-2 content-start gap-2 sm:grid-cols-3 xl:grid-cols-2">
      {services && (
        <Tile
          label={t.nav.services}
          to={`${at}/services`}
          search={all}
          value={short(services.total)}
          notes={[
            [down, texts.down(down), 'text-bad', { state: 'down' }],
            [services.unhealthy, texts.unhealthy(services.unhealthy), 'text-bad', { state: 'unhealthy' }],
            [services.offline, texts.offline(services.offline), 'text-bad', { state: 'offline' }],
            [shrunk, texts.shrunk(shrunk), 'text-warn'],
            [services.empty, texts.empty(services.empty)],
          ]}
        />
      )}
      {instances && (
        <Tile
          label={t.nav.instances}
          to={`${at}/instances`}
          search={all}
          value={short(instances.total)}
          notes={[
            [sick, texts.unhealthy(sick), 'text-bad', { health: 'unhealthy' }],
            [down + shrunk, texts.missing],
            [instances.disabled, texts.offline(instances.disabled)],
            [instances.total, texts.allHealthy],
          ]}
        />
      )}
      {configs && (
        <Tile label={t.nav.configs} to={`${at}/configs`} search={all} value={short(configs.total)} notes={[[configs.gray, texts.gray(configs.gray)]]} />
      )}
      {seesServer && tiles.clients != null && (
        <Tile
          label={t.nav.clients}
          to={`${at}/clients`}
          search={all}
          value={short(Math.max(tiles.clients, listeners?.clients ?? 0))}
          notes={[
            [count('config_behind') && listeners?.behind, t.config.behind(listeners?.behind ?? 0), 'text-warn', { view: 'listeners', state: 'behind' }],
            [listeners?.clients, texts.listening(listeners?.clients ?? 0)],
          ]}
        />
      )}
      {seesServer && pushes && (
        <Tile
          label={texts.pushes}
          to="/cluster/charts"
          value={short(pushes.total)}
          notes={[
            [pushes.failedLately, texts.failed(pushes.failedLately), 'text-warn'],
            [pushes.avgMillis >= 0, texts.takes(number(pushes.avgMillis, 1))],
          ]}
        />
      )}
      {seesServer && nodes && (
        <Tile
          label={t.nav.nodes}
          to="/cluster/nodes"
          value={`${nodes.up}/${nodes.total}`}
          notes={[
            [nodes.up < nodes.total, texts.down(nodes.total - nodes.up), 'text-warn'],
            [true, texts.allUp],
          ]}
        />
      )}
    </div>
  );
}
