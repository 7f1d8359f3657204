import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { ChevronLeft, ChevronRight, ZoomIn, ZoomOut } from 'lucide-react';
import { useEffect, useMemo } from 'react';
import { getLeader, leaderKey } from '../../api/cluster';
import type { LiveFigures, LiveMarks } from '../../api/generated';
import { getMarks, getMetrics, overviewKeys, ranges, type Range } from '../../api/overview';
import { client } from '../../app/client';
import { lastTick, streamNode } from '../../app/live';
import { useAddress } from '../../app/query';
import { useServer } from '../../app/server';
import { useT } from '../../i18n';
import { useStore } from '../../lib/store';
import { absolute, clock } from '../../lib/time';
import { Button, IconButton } from '../../ui/button';
import { Chart, type Mark } from '../../ui/chart';
import { cx } from '../../ui/cx';
import { Select } from '../../ui/field';
import { PageHead } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { MarkList } from './marks';
import { appendTick, oneNodeLoader } from './ticks';
import { addressOf, between, covering, moved, scaled, windowOf, type Window } from './zoom';

const group = [
  ['requests', ['http.rate', 'http.errors'], '/s'],
  ['latency', ['http.millis', 'push.millis'], 'ms'],
  ['pushes', ['push.rate', 'push.failures'], '/s'],
  ['pushTraffic', ['push.bytes'], 'bytes'],
  ['instances', ['instances', 'instances.unhealthy'], 'count'],
  ['clients', ['clients', 'subscribers', 'listeners', 'connections'], 'count'],
  ['load', ['cpu'], 'ratio'],
  ['memory', ['memory'], 'bytes'],
  ['goroutines', ['goroutines'], 'count'],
] as const;

const spans: Record<Range, number> = { '15m': 900, '1h': 3600, '6h': 21_600, '24h': 86_400 }; // seconds
const rangeOf = (span: number) => (Object.keys(spans) as Range[]).find((range) => spans[range] === span) ?? '24h';

const shown = ['15m', '1h']; // ranges with the finest resolution, which advance on each tick

const loadMetrics = oneNodeLoader(getMetrics);

function useTicks(range: Range) {
  useEffect(() => {
    if (!shown.includes(range)) return undefined;
    return lastTick.subscribe(() => {
      const tick = lastTick.get();
      if (tick) client.setQueryData<LiveFigures>(overviewKeys.metrics(range, tick.node), (old) => appendTick(old, tick, spans[range]));
    });
  }, [range]);
}

// Returns the samples within a time window.
function part(data: LiveFigures, zoom: Window | undefined): Pick<LiveFigures, 't' | 'series'> {
  if (!zoom) return data;
  const from = data.t.findIndex((at) => at >= zoom.from);
  const to = data.t.findLastIndex((at) => at <= zoom.to);
  if (from < 0 || to < from) return { t: [], series: {} };
  return { t: data.t.slice(from, to + 1), series: Object.fromEntries(Object.entries(data.series).map(([name, values]) => [name, values.slice(from, to + 1)])) };
}

function marksOf(data: LiveMarks | undefined): Mark[] {
  if (!data) return [];
  return [...data.releases.map(({ at }) => ({ at, kind: 'release' })), ...data.leaders.map(({ at }) => ({ at, kind: 'leader' }))];
}

/** Shows the time window, with buttons that pan and zoom it without a pointer. */
function Zoom({ zoom, span, onZoom }: { zoom: Window | undefined; span: number; onZoom: (window: Window | undefined) => void }) {
  const t = useT();
  const { zoom: texts } = t.overview;
  const now = Date.now();
  const seen = zoom ?? { from: now - span * 1000, to: now };
  const none = zoom ? false : texts.notZoomed;
  const action = (run: (window: Window, now: number) => Window) => onZoom(run(seen, Date.now()));
  return (
    <div role="group" aria-label={texts.label} className="flex flex-wrap items-center gap-1 text-xs text-fg-2">
      <IconButton label={texts.closer} icon={ZoomIn} onClick={() => action((window, at) => scaled(window, 0.5, at))} />
      <IconButton
        label={none || texts.wider}
        icon={ZoomOut}
        aria-disabled={!zoom || undefined}
        className={zoom ? '' : 'opacity-50'}
        onClick={() => zoom && action((window, at) => scaled(window, 2, at))}
      />
      <IconButton label={texts.earlier} icon={ChevronLeft} onClick={() => action((window, at) => moved(window, -0.5, at))} />
      <IconButton
        label={none || texts.later}
        icon={ChevronRight}
        aria-disabled={!zoom || undefined}
        className={zoom ? '' : 'opacity-50'}
        onClick={() => zoom && action((window, at) => moved(window, 0.5, at))}
      />
      <span role="status" className="px-1 tabular-nums">
        {zoom ? texts.window(absolute(zoom.from), clock(zoom.to)) : texts.hint}
      </span>
      {zoom && <Button onClick={() => onZoom(undefined)}>{texts.reset}</Button>}
    </div>
  );
}

/** Selects the node that the charts describe. A standalone server has no choice. */
function NodeChoice({ chosen, onChoose }: { chosen: string; onChoose: (node: string) => void }) {
  const t = useT();
  const { data } = useQuery({ queryKey: leaderKey, queryFn: getLeader });
  if (!data?.self || !data.others?.length) return null;
  return (
    <Select aria-label={t.overview.chartsChoice} className="w-auto" value={chosen} onChange={(event) => onChoose(event.target.value)}>
      <option value="">{t.overview.chartsAnyNode}</option>
      {[data.self, ...data.others].sort().map((node) => (
        <option key={node}>{node}</option>
      ))}
    </Select>
  );
}

interface ChartsProps {
  range: Range;
  /** The node that the user has chosen. If it is empty, the charts follow the node of the live stream. */
  chosen: string;
  zoom: Window | undefined;
  onZoom: (window: Window | undefined) => void;
}

/** Charts the server's recent metrics, or a zoomed window of the retained metrics. */
function Charts({ range, chosen, zoom, onZoom }: ChartsProps) {
  const t = useT();
  // For a zoomed window, request the finest available resolution, regardless of the selected range.
  const asked = zoom ? rangeOf(covering(zoom, Object.values(spans), Date.now())) : range;
  useTicks(asked);
  const live = useStore(streamNode);
  const node = chosen || live;
  const fineInterval = node === live ? 60_000 : 5000; // only the stream's node sends live points
  const query = useQuery({
    queryKey: overviewKeys.metrics(asked, node),
    queryFn: () => (chosen ? getMetrics(asked, chosen) : loadMetrics(asked, node)),
    refetchInterval: shown.includes(asked) ? fineInterval : 30_000,
    placeholderData: keepPreviousData,
  });
  const marked = useQuery({
    queryKey: overviewKeys.marks(zoom?.from ?? range, zoom?.to),
    queryFn: () => (zoom ? getMarks(zoom.from, zoom.to) : getMarks(Date.now() - spans[range] * 1000)),
    refetchInterval: 30_000,
    placeholderData: keepPreviousData,
  });
  const marks = useMemo(() => marksOf(marked.data), [marked.data]);
  const { modules } = useServer();
  const absent: string[] = modules.naming ? [] : ['pushes', 'pushTraffic', 'instances'];
  const names = t.overview.series as Record<string, string>;
  const pointed = (ends?: [number, number]) => onZoom(ends && between(...ends, Date.now()));
  return (
    <Loaded query={query}>
      {(all) => {
        const data = part(all, zoom);
        return (
          <div className="flex flex-col gap-3">
            <div className="flex flex-wrap items-center justify-between gap-x-3 gap-y-1">
              <Zoom zoom={zoom} span={spans[range]} onZoom={onZoom} />
              <p className="text-xs wrap-anywhere text-fg-2">{t.overview.chartsNode(all.node)}</p>
            </div>
            <div className="grid gap-3 md:grid-cols-2 xl:grid-cols-3">
              {group.map(([key, series, unit]) => {
                const lines = series.map((name) => ({ name: names[name] ?? name, values: data.series[name] ?? data.t.map(() => null) }));
                return (
                  !absent.includes(key) && (
                    <Chart
                      key={key}
                      title={t.overview.charts[key]}
                      t={data.t}
                      lines={lines}
                      unit={unit}
                      span={spans[range]}
                      window={zoom}
                      marks={marks}
                      onZoom={pointed}
                    />
                  )
                );
              })}
            </div>
            {marked.data && <MarkList marks={marked.data} />}
          </div>
        );
      }}
    </Loaded>
  );
}

/** The metric charts of one node. */
export function ChartsPage() {
  const t = useT();
  const [search, change] = useAddress();
  const range: Range = ranges.find((one) => one === search.range) ?? '15m';
  const chosen = search.node ?? '';
  return (
    <>
      <PageHead
        title={t.nav.places.charts}
        text={t.overview.chartsText}
        actions={
          <>
            <NodeChoice chosen={chosen} onChoose={(node) => change({ node: node || undefined })} />
            <div role="radiogroup" aria-label={t.overview.range} className="flex rounded-md border border-line bg-surface p-0.5">
              {ranges.map((one) => (
                <button
                  key={one}
                  type="button"
                  role="radio"
                  aria-checked={one === range}
                  onClick={() => change({ range: one === '15m' ? undefined : one, ...addressOf(undefined) })}
                  className={cx('h-7 rounded px-2.5 text-xs', one === range ? 'bg-accent-soft font-medium text-accent-text' : 'text-fg-2 hover:bg-hover')}
                >
                  {t.overview.ranges[one]}
                </button>
              ))}
            </div>
          </>
        }
      />
      <Charts range={range} chosen={chosen} zoom={windowOf(search)} onZoom={(window) => change(addressOf(window), true)} />
    </>
  );
}
