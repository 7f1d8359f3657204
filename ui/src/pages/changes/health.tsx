import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { get } from '../../api/http';
import type { Metrics } from '../../api/overview';
import { alarmsKey, listAlarms, type Alarm } from '../../api/reliability';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { absolute, clock, duration, number } from '../../lib/time';
import { ServerText } from '../../ui/advice';
import { cx } from '../../ui/cx';
import { linkLook } from '../../ui/link';
import { Card } from '../../ui/page';
import { State } from '../../ui/status';
import { anchorOf } from './list';
import type { Row } from './rows';
import { summary } from './sentence';

const minute = 60_000;
const day = 1440 * minute;

/** The lengths of time that can be chosen. The server keeps its figures for a day. */
export const spans: Record<string, number> = { '15m': 15 * minute, '1h': 60 * minute, '6h': 360 * minute, '24h': day, '7d': 7 * day };

const lanes = 4; // alarms that are drawn
const suspect = 30 * minute; // an earlier change is not named beside an alarm
const every = 10_000;

const show = (row: Row) => document.getElementById(anchorOf(row))?.focus();

// The last change before an alarm: of its own subject if there is one, else of its namespace, else any.
function lastBefore({ since, subject }: Alarm, rows: Row[]): Row | undefined {
  const recent = rows.filter(({ head }) => head.at <= since && since - head.at < suspect && head.action !== 'call');
  const near = recent.filter(({ head }) => head.subject.namespaceId === subject.namespaceId);
  return near.find(({ head }) => head.subject.name === subject.name) ?? near[0] ?? recent[0];
}

function Lane({ label, children }: { label: ReactNode; children: ReactNode }) {
  return (
    <div className="grid items-center gap-x-4 py-0.5 md:grid-cols-[22rem_minmax(0,1fr)]">
      <div className="min-w-0 text-xs wrap-anywhere text-fg-2">{label}</div>
      <div aria-hidden className="relative h-full min-h-5">
        {children}
      </div>
    </div>
  );
}

interface Props {
  rows: Row[];
  ns: string | undefined;
  /** Without it the axis begins before the oldest row, but at most a day ago. */
  from: number | undefined;
  to: number | undefined;
  span: number | undefined;
}

/** Changes, alarms and serving instances on one axis of time. */
export function HealthStrip({ rows, ns, ...asked }: Props) {
  const words = useT().changes;
  const { language } = useStore(settings);
  const alarms = useQuery({
    queryKey: [...alarmsKey, 'beside changes', language],
    queryFn: async () =>
      (await Promise.all([false, true].map((ended) => listAlarms({ ended, language, pageNo: 1, pageSize: 500 })))).flatMap((page) => page.pageItems ?? []),
  });
  const now = Date.now();
  const to = Math.min(asked.to ?? now, now);
  const fitting = Math.min(day, Math.max(5 * minute, (to - (rows.at(-1)?.head.at ?? to)) * 1.1));
  const from = Math.min(asked.from ?? to - (asked.span ?? fitting), to - 1000);
  const range = ['15m', '1h', '6h'].find((one) => now - from <= spans[one]!) ?? '24h';
  const { data: figures } = useQuery({
    queryKey: ['serving instances', range],
    queryFn: () => get<Metrics>('v3/console/ext/metrics', { range, series: 'instances.serving' }),
    refetchInterval: every,
  });

  const x = (at: number) => Math.max(0, Math.min(100, ((at - from) / (to - from)) * 100));
  const marks = rows.filter(({ head }) => head.at >= from);
  const concerns = ({ subject, since, ended = now }: Alarm) => since <= to && ended >= from && (!ns || !subject.namespaceId || subject.namespaceId === ns);
  const rang = (alarms.data ?? [])
    .filter((alarm) => alarm.severity !== 'note' && concerns(alarm))
    .sort((a, b) => Number(b.severity === 'error') - Number(a.severity === 'error') || b.since - a.since);
  const points = (figures?.t ?? []).flatMap((at, i) => {
    const count = figures?.series['instances.serving']?.[i];
    return typeof count === 'number' && at >= from && at <= to ? [{ at, count }] : [];
  });
  const counts = points.map((point) => point.count);
  const [least, most] = [Math.min(...counts), Math.max(...counts)];
  const y = (count: number) => (most === least ? 50 : 90 - ((count - least) / (most - least)) * 80);
  const guides = marks.map((row) => (
    <span key={row.head.id} className="absolute -inset-y-0.5 w-px bg-line-strong opacity-50" style={{ left: `${x(row.head.at)}%` }} />
  ));
  const time = (at: number) => (to - from > day || now - to > day ? absolute(at) : clock(at, to - from < 60 * minute));
  return (
    <Card className="mb-4">
      <div role="group" aria-label={words.health.title}>
        <Lane label={words.health.changes(marks.length)}>
          {marks.map((row) => (
            // biome-ignore lint/a11y/noStaticElementInteractions: the same change is in the list below, which the keyboard reaches.
            // biome-ignore lint/a11y/useKeyWithClickEvents: the same change is in the list below, which the keyboard reaches.
            <span
              key={row.head.id}
              title={`${clock(row.head.at)} ${summary(row, words)}`}
              onClick={() => show(row)}
              className="absolute top-1 size-2.5 -translate-x-1/2 rotate-45 cursor-pointer border border-surface bg-accent"
              style={{ left: `${x(row.head.at)}%` }}
            />
          ))}
        </Lane>
        {!rang.length && <Lane label={alarms.data ? words.health.quiet : alarms.error ? words.health.unknown : '…'}>{guides}</Lane>}
        {rang.slice(0, lanes).map((alarm) => {
          const before = lastBefore(alarm, rows);
          const bad = alarm.severity === 'error';
          const label = (
            <>
              <State level={alarm.ended ? 'unknown' : bad ? 'bad' : 'warn'} className="whitespace-normal! text-fg">
                {clock(alarm.since)} <ServerText text={alarm.summary} />
              </State>
              {before && (
                <button type="button" onClick={() => show(before)} className={cx(linkLook, 'block min-h-6 pl-4 text-left')}>
                  {words.health.before(duration((alarm.since - before.head.at) / 1000), summary(before, words))}
                </button>
              )}
            </>
          );
          return (
            <Lane key={`${alarm.id} ${alarm.since}`} label={label}>
              {guides}
              <span
                className={cx('absolute top-1/2 h-2 min-w-1 -translate-y-1/2 rounded-sm', bad ? 'bg-bad' : 'bg-warn')}
                style={{ left: `${x(alarm.since)}%`, width: `${x(alarm.ended ?? to) - x(alarm.since)}%` }}
              />
            </Lane>
          );
        })}
        {rang.length > lanes && <p className="py-0.5 text-xs text-fg-3">{words.health.more(rang.length - lanes)}</p>}
        {points.length > 0 && (
          <Lane label={words.health.instances(least === most ? number(most) : `${number(least)}–${number(most)}`)}>
            {guides}
            <svg aria-hidden="true" viewBox="0 0 100 100" preserveAspectRatio="none" className="relative block h-8 w-full text-ok">
              <path
                d={`${points.map(({ at, count }, i) => (i ? `H${x(at)}V${y(count)}` : `M${x(at)} ${y(count)}`)).join('')}h0.5`}
                fill="none"
                stroke="currentColor"
                strokeWidth={2}
                vectorEffect="non-scaling-stroke"
              />
            </svg>
          </Lane>
        )}
        <Lane label={null}>
          <span className="flex justify-between gap-2 border-t border-line pt-0.5 text-xs text-fg-3 tabular-nums">
            {[from, (from + to) / 2, to].map((at, i) => (
              <span key={i}>{time(at)}</span>
            ))}
          </span>
        </Lane>
      </div>
    </Card>
  );
}
