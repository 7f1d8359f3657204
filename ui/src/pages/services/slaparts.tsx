import { Link } from '@tanstack/react-router';
import type { ReactNode } from 'react';
import type { SlaSummary } from '../../api/generated';
import type { ServiceState } from '../../api/reliability';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { duration, number } from '../../lib/time';
import { cx } from '../../ui/cx';
import { linkLook } from '../../ui/link';
import { Name } from '../../ui/name';
import { State } from '../../ui/status';

/** Returns the polling interval. Downtime and alarms change as time passes, without any event. */
export const useRefresh = () => useStore(settings).live && 5000;

/** Formats a percentage, rounding down so that a service with an outage never shows 100%. */
export const percent = (value: number | null, digits = 3) =>
  value === null ? '–' : `${number(Math.floor(value * 10 ** digits + 1e-6) / 10 ** digits, digits)}%`;

const levels = { down: 'bad', shrunk: 'warn', flapping: 'warn', up: 'ok', unknown: 'unknown', gone: 'unknown' } as const;

export function StateName({ state }: { state: ServiceState }) {
  return <State level={levels[state]}>{useT().sla.states[state]}</State>;
}

/** Links to a service's summary, which shows its alarms and SLA. */
export function ReportLink({ ns, group, name, children = <Name>{name}</Name> }: { ns: string; group: string; name: string; children?: ReactNode }) {
  return (
    <Link to="/ns/$ns/services/$group/$name" params={{ ns, group, name }} className={`${linkLook} font-medium wrap-anywhere`}>
      {children}
    </Link>
  );
}

export function Tile({
  title,
  note,
  className = 'bg-surface',
  children,
}: {
  title: ReactNode;
  note: string;
  className?: string | undefined;
  children: ReactNode;
}) {
  return (
    <div className={cx('min-w-0 rounded-xl border border-line p-3 sm:p-4', className)}>
      <dt className="text-xs text-fg-2">{title}</dt>
      <dd className="mt-1 text-xl font-semibold tabular-nums">{children}</dd>
      <dd className="text-xs text-fg-2">{note}</dd>
    </div>
  );
}

export function Budget({ left }: { left: number }) {
  const t = useT();
  return (
    <span className={cx('inline-flex items-center gap-2 whitespace-nowrap tabular-nums', left < 0 && 'text-bad')}>
      <span aria-hidden className="h-1.5 w-14 overflow-hidden rounded-full bg-line max-sm:hidden">
        <span className={cx('block h-full rounded-full', left < 25 ? 'bg-warn' : 'bg-ok')} style={{ width: `${Math.max(left, 0)}%` }} />
      </span>
      {left < 0 ? t.sla.spent : percent(left, 0)}
    </span>
  );
}

/** Bars differ in height as well as color, so that color is not the only cue. */
export const dayLooks = { fine: 'h-1/2 bg-ok opacity-70', within: 'h-3/4 bg-warn', missed: 'h-full bg-bad', unobserved: 'h-1/4 bg-line' };

/** One bar for each day. */
export function Days({ of, className }: { of: SlaSummary; className: string }) {
  const t = useT();
  const allowed = of.budgetSeconds / of.objective.days;
  return (
    <div role="img" aria-label={t.sla.badDays(of.daily.filter((day) => day.downSeconds).length, of.daily.length)} className={cx('flex gap-px', className)}>
      {of.daily.map(({ date, observedSeconds, downSeconds }) => {
        const look = !observedSeconds ? 'unobserved' : !downSeconds ? 'fine' : downSeconds > allowed ? 'missed' : 'within';
        return (
          <span key={date} title={`${date}: ${downSeconds ? t.sla.downFor(duration(downSeconds)) : t.sla.legend[look]}`} className="flex flex-1 items-end">
            <span className={cx('w-full rounded-[1px]', dayLooks[look])} />
          </span>
        );
      })}
    </div>
  );
}
