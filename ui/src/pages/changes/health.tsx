import { useQuery } from '@tanstack/react-query';
import { Toolbar } from 'radix-ui';
import { useLayoutEffect, useRef, useState, type ReactNode } from 'react';
import { useNavigate } from '@tanstack/react-router';
import type { AlarmView } from '../../api/generated';
import { get } from '../../api/http';
import { alarmsKey, listAlarms } from '../../api/reliability';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { absolute, clock, duration, number } from '../../lib/time';
import { ServerText } from '../../ui/advice';
import { cx } from '../../ui/cx';
import { linkLook } from '../../ui/link';
import { Card } from '../../ui/page';
import { routeOf } from '../alarms/possiblecause';
import { SeverityBadge } from '../alarms/severity';
import { day, groupByTime, minute, ticksOf, type Tick } from './axis';
import { anchorOf } from './list';
import { hasEvent, type Row } from './rows';
import { summary } from './sentence';
import { useWords } from './words';

/** The time ranges that can be selected. The server retains its metrics for a day. */
export const spans: Record<string, number> = { '15m': 15 * minute, '1h': 60 * minute, '6h': 360 * minute, '24h': day, '7d': 7 * day };

const alarmsAtFirst = 2; // more would push the list of changes off a laptop screen
const alarmsPerPage = 10;
const markerWidth = 26; // pixels, including the gap to the next marker
const refreshInterval = 10_000;

const show = (row: Row) => document.getElementById(anchorOf(row))?.focus();

interface Axis {
  from: number;
  to: number;
  /** In pixels. */
  width: number;
  ticks: Tick[];
}

const percentOf = ({ from, to }: Axis, at: number) => Math.max(0, Math.min(100, ((at - from) / (to - from)) * 100));
const placeAt = (axis: Axis, at: number) => ({ left: `${percentOf(axis, at)}%` });
const timeText = (at: number) => (Date.now() - at > day ? absolute(at) : clock(at));

function tickText({ at, unit }: Tick, offset: number, language: string): string {
  if (unit === 'second' || unit === 'minute') return clock(at, unit === 'second');
  const parts = unit === 'day' ? ({ day: 'numeric' } as const) : ({ year: 'numeric' } as const);
  return new Intl.DateTimeFormat(language === 'zh' ? 'zh-CN' : 'en-GB', { month: 'short', ...parts, timeZone: 'UTC' }).format(at + offset);
}

function useWidth() {
  const ref = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const element = ref.current!;
    const observer = new ResizeObserver(() => setWidth(element.clientWidth));
    observer.observe(element);
    setWidth(element.clientWidth);
    return () => observer.disconnect();
  }, []);
  return [ref, width] as const;
}

/** One row of the chart, with a grid line at each tick. */
function Track({ axis, className, children }: { axis: Axis; className: string; children: ReactNode }) {
  return (
    <div className={cx('relative rounded bg-sunken', className)}>
      {axis.ticks.map(({ at }) => (
        <span key={at} className="absolute inset-y-0 w-px bg-line" style={placeAt(axis, at)} />
      ))}
      {children}
    </div>
  );
}

/** The changes as markers. They are one tab stop, and the arrow keys move between them. */
function ChangeMarkers({ axis, rows }: { axis: Axis; rows: Row[] }) {
  const words = useWords();
  const groups = groupByTime(rows, (row) => row.head.at, ((axis.to - axis.from) * markerWidth) / Math.max(1, axis.width));
  return (
    <Track axis={axis} className="h-7">
      <Toolbar.Root aria-label={words.health.changes(rows.length)}>
        {groups.map((group) => {
          const [first, latest] = [group[0], group.at(-1)!];
          const label = `${timeText(latest.head.at)} ${summary(latest, words)}${group.length > 1 ? words.andOthers(group.length - 1) : ''}`;
          return (
            <Toolbar.Button
              key={first.head.id}
              title={label}
              aria-label={`${group.length} · ${label}`}
              onClick={() => show(latest)}
              className="absolute top-0.5 grid size-6 -translate-x-1/2 place-items-center rounded-full border-2 border-sunken bg-accent text-[11px] leading-none font-medium text-accent-fg hover:bg-accent-hover"
              style={placeAt(axis, first.head.at)}
            >
              {group.length}
            </Toolbar.Button>
          );
        })}
      </Toolbar.Root>
    </Track>
  );
}

function AlarmRow({ axis, alarm, rows }: { axis: Axis; alarm: AlarmView; rows: Row[] }) {
  const words = useWords();
  const navigate = useNavigate();
  const cause = alarm.possibleCause;
  const row = rows.find((one) => hasEvent(one, cause?.id));
  const level = alarm.severity === 'error' ? 'bad' : 'warn';
  const start = percentOf(axis, alarm.since);
  return (
    <li>
      <div className="flex flex-wrap items-center justify-between gap-x-6 pb-0.5">
        <p className="min-w-0">
          <SeverityBadge severity={alarm.severity} />
          <span className="mx-2 whitespace-nowrap text-fg-2 tabular-nums">{timeText(alarm.since)}</span>
          <ServerText text={alarm.summary} />
          {alarm.ended ? <span className="text-fg-2"> {words.health.ended(duration((alarm.ended - alarm.since) / 1000))}</span> : null}
        </p>
        {cause && (
          <p className="min-w-0 text-xs text-fg-2">
            <button type="button" onClick={() => (row ? show(row) : void navigate(routeOf(cause.link)))} className="min-h-6 text-left">
              {words.health.relations[cause.relation](duration(Math.max(0, (alarm.since - cause.at) / 1000)))}
              <span className={linkLook}>{row ? summary(row, words) : <ServerText text={cause.summary} />}</span>
            </button>
          </p>
        )}
      </div>
      <Track axis={axis} className="h-2.5">
        <span
          className={cx('absolute inset-y-0 min-w-1 rounded-sm', level === 'bad' ? 'bg-bad' : 'bg-warn', Boolean(alarm.ended) && 'opacity-60')}
          style={{ left: `${start}%`, width: `${percentOf(axis, alarm.ended || axis.to) - start}%` }}
        />
        {cause && cause.at >= axis.from && (
          <span className="absolute -top-px size-3 -translate-x-1/2 rounded-full border-2 border-surface bg-accent" style={placeAt(axis, cause.at)} />
        )}
      </Track>
    </li>
  );
}

function ServingInstances({ axis }: { axis: Axis }) {
  const words = useT().changes;
  const range = ['15m', '1h', '6h'].find((one) => Date.now() - axis.from <= spans[one]!) ?? '24h';
  const { data } = useQuery({
    queryKey: ['serving instances', range],
    queryFn: () => get('v3/console/ext/metrics', { range, series: 'instances.serving' }),
    refetchInterval: refreshInterval,
  });
  const points = (data?.t ?? []).flatMap((at, i) => {
    const count = data?.series['instances.serving']?.[i];
    return typeof count === 'number' && at >= axis.from && at <= axis.to ? [{ x: percentOf(axis, at), count }] : [];
  });
  const counts = points.map((point) => point.count);
  const [least, most] = [Math.min(...counts), Math.max(...counts)];
  if (points.length < 2 || most === 0) return null;
  const y = (count: number) => (most === least ? 50 : 85 - ((count - least) / (most - least)) * 70);
  return (
    <div>
      <p className="pb-1 text-xs text-fg-2">{words.health.instances(least === most ? number(most) : `${number(least)}–${number(most)}`)}</p>
      <Track axis={axis} className="h-8">
        <svg aria-hidden viewBox="0 0 100 100" preserveAspectRatio="none" className="relative block size-full text-ok">
          <path
            d={points.map(({ x, count }, i) => (i ? `H${x}V${y(count)}` : `M${x} ${y(count)}`)).join('')}
            fill="none"
            stroke="currentColor"
            strokeWidth={2}
            vectorEffect="non-scaling-stroke"
          />
        </svg>
      </Track>
    </div>
  );
}

interface Props {
  rows: Row[];
  ns: string | undefined;
  /** If it is undefined, the axis starts before the oldest row, but at most a day ago. */
  from: number | undefined;
  to: number | undefined;
  span: number | undefined;
}

/** Changes, alarms and serving instances on one time axis. */
export function HealthStrip({ rows, ns, ...asked }: Props) {
  const words = useT().changes;
  const { language, utc } = useStore(settings);
  const [ref, width] = useWidth();
  const [limit, setLimit] = useState(alarmsAtFirst);
  const query = useQuery({
    queryKey: [...alarmsKey, 'beside changes', language],
    queryFn: async () =>
      (await Promise.all([false, true].map((ended) => listAlarms({ ended, language, pageNo: 1, pageSize: 500 })))).flatMap((page) => page.pageItems ?? []),
  });
  const now = Date.now();
  const to = Math.min(asked.to ?? now, now);
  const fitting = Math.min(day, Math.max(5 * minute, (to - (rows.at(-1)?.head.at ?? to)) * 1.1));
  const from = Math.min(asked.from ?? to - (asked.span ?? fitting), to - 1000);
  const offset = utc ? 0 : -new Date(to).getTimezoneOffset() * minute;
  const axis = { from, to, width, ticks: ticksOf(from, to, width, offset) };

  const changes = rows.filter(({ head }) => head.at >= from);
  const inView = ({ subject, since, ended }: AlarmView) => since <= to && (ended || now) >= from && (!ns || !subject.namespaceId || subject.namespaceId === ns);
  const alarms = (query.data ?? [])
    .filter((alarm) => alarm.severity !== 'note' && inView(alarm))
    .sort((a, b) => Number(b.severity === 'error') - Number(a.severity === 'error') || b.since - a.since);
  const alarmCount = alarms.length ? words.health.alarms(alarms.length) : query.data ? words.health.quiet : query.error ? words.health.unknown : '…';
  return (
    <Card className="mb-3">
      <div ref={ref} role="group" aria-label={words.health.title} className="flex flex-col gap-2">
        <p className="text-xs font-medium text-fg-2">
          {words.health.changes(changes.length)} · {alarmCount}
          {alarms.length > limit && (
            <button type="button" onClick={() => setLimit(limit + alarmsPerPage)} className={cx(linkLook, '-my-1 ml-3 min-h-6')}>
              {words.health.more(alarms.length - limit)}
            </button>
          )}
        </p>
        {changes.length + alarms.length > 0 && (
          <>
            <div>
              <div aria-hidden className="relative h-5 text-xs text-fg-3 tabular-nums">
                {axis.ticks.map((tick) => (
                  <span key={tick.at} className="absolute -translate-x-1/2 whitespace-nowrap" style={placeAt(axis, tick.at)}>
                    {tickText(tick, offset, language)}
                  </span>
                ))}
              </div>
              {changes.length > 0 && <ChangeMarkers axis={axis} rows={changes} />}
            </div>
            {alarms.length > 0 && (
              <ul className="flex flex-col gap-2">
                {alarms.slice(0, limit).map((alarm) => (
                  <AlarmRow key={`${alarm.id} ${alarm.since}`} axis={axis} alarm={alarm} rows={rows} />
                ))}
              </ul>
            )}
            {(alarms.length <= limit || limit > alarmsAtFirst) && <ServingInstances axis={axis} />}
          </>
        )}
      </div>
    </Card>
  );
}
