import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { useId, useLayoutEffect, useMemo, useRef, useState, type KeyboardEvent, type PointerEvent } from 'react';
import { getHealthMap, overviewKeys, type HealthLevel, type ServiceHealth } from '../../api/overview';
import { useNamespaceNames } from '../../app/namespace';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import type { NameOf } from '../../lib/namespaces';
import { number } from '../../lib/time';
import { cx } from '../../ui/cx';
import { linkLook } from '../../ui/link';
import { Card } from '../../ui/page';
import { Loaded, RowSkeleton } from '../../ui/states';
import { State } from '../../ui/status';
import { stateWord } from '../services/health';

/** With more services than this, the map shows cells instead of named tiles. */
const maxTiles = 60;
/** With more services than this, the map is polled instead of being reloaded after every change. */
const maxLive = 500;

const levels = ['bad', 'warn', 'ok', 'idle'] as const;
const styles = {
  bad: { icon: 'bad', tile: 'border-bad bg-bad-soft', cell: 'fill-bad' },
  warn: { icon: 'warn', tile: 'border-warn-fill bg-warn-soft', cell: 'fill-warn' },
  ok: { icon: 'ok', tile: 'border-transparent bg-ok-soft hover:border-ok', cell: 'fill-ok opacity-45' },
  idle: { icon: 'unknown', tile: 'border-line hover:border-line-strong', cell: 'fill-fg-3 opacity-30' },
} as const;

/** Loads the health of the services in the namespaces only, or in all if it is empty. count is the number of registered services, or undefined without service discovery. */
export function useHealthMap(count: number | undefined, only: string[]) {
  return useQuery({
    queryKey: [...overviewKeys.healthMap((count ?? 0) <= maxLive), only],
    queryFn: () => getHealthMap(only),
    enabled: count !== undefined,
    refetchInterval: 10_000,
    placeholderData: keepPreviousData,
  });
}

export function countLevels(services: ServiceHealth[]): Record<HealthLevel, number> {
  const counts = { bad: 0, warn: 0, ok: 0, idle: 0 };
  for (const { level } of services) counts[level]++;
  return counts;
}

const keyOf = ({ namespaceId, groupName, name }: ServiceHealth) => [namespaceId, groupName, name].join('\n');
const linkTo = ({ namespaceId: ns, groupName: group, name }: ServiceHealth) => ({ to: '/ns/$ns/services/$group/$name', params: { ns, group, name } }) as const;
const detailsOf = (t: Dictionary, one: ServiceHealth) => `${stateWord(t, one.level, one.state)} · ${t.services.sentence(one.serving, one.total)}`;
const describe = (t: Dictionary, one: ServiceHealth, nameOf: NameOf) => `${one.name} (${nameOf(one.namespaceId)} › ${one.groupName}) · ${detailsOf(t, one)}`;

function Tiles({ services }: { services: ServiceHealth[] }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  return (
    <ul className="grid grid-cols-[repeat(auto-fill,minmax(9rem,1fr))] gap-1.5 2xl:grid-cols-[repeat(auto-fill,minmax(11rem,1fr))]">
      {services.map((one) => (
        <li key={keyOf(one)}>
          <Link
            {...linkTo(one)}
            title={describe(t, one, nameOf)}
            className={cx('block h-full rounded-md border px-2 py-1 2xl:px-3 2xl:py-2.5', styles[one.level].tile)}
          >
            <span className="block truncate text-sm font-medium">{one.name}</span>
            <span className="flex items-center justify-between gap-2 text-xs text-fg-2">
              <State level={styles[one.level].icon} className="tabular-nums">
                {number(one.serving)}/{number(one.total)}
              </State>
              <span className="truncate">{nameOf(one.namespaceId)}</span>
            </span>
            {(one.level === 'bad' || one.level === 'warn') && <span className="block truncate text-xs text-fg-2">{stateWord(t, one.level, one.state)}</span>}
          </Link>
        </li>
      ))}
    </ul>
  );
}

function useWidth() {
  const ref = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const element = ref.current;
    if (!element) return;
    setWidth(element.clientWidth);
    const observer = new ResizeObserver(() => setWidth(element.clientWidth));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return [ref, width] as const;
}

/**
 * Draws one SVG path per level, whatever the number of services. A single link follows
 * the pointer and the arrow keys, so the map is one tab stop.
 */
function Cells({ services }: { services: ServiceHealth[] }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const hint = useId();
  const [ref, width] = useWidth();
  const [selected, setSelected] = useState(0);
  // Cells are sized for a map that is about 240 pixels high.
  const columns = Math.max(1, Math.floor(width / Math.min(28, Math.max(4, Math.sqrt((width * 240) / services.length)))));
  const rows = Math.ceil(services.length / columns);
  const pitch = width / columns;
  const paths = useMemo(() => {
    const byLevel = { bad: '', warn: '', ok: '', idle: '' };
    for (const [i, { level }] of services.entries()) byLevel[level] += `M${i % columns} ${Math.floor(i / columns)}h.82v.82h-.82z`;
    return byLevel;
  }, [services, columns]);
  const index = Math.min(selected, services.length - 1);
  const service = services[index];
  const [left, top] = [(index % columns) * pitch, Math.floor(index / columns) * pitch];
  const select = (i: number) => i >= 0 && i < services.length && setSelected(i);
  const onPointer = ({ clientX, clientY, currentTarget }: PointerEvent) => {
    const box = currentTarget.getBoundingClientRect();
    select(Math.floor((clientY - box.top) / pitch) * columns + Math.floor((clientX - box.left) / pitch));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns, Home: -index, End: services.length - 1 - index }[event.key];
    if (step === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    select(index + step);
  };
  return (
    <div ref={ref} className="group relative" style={{ height: rows * pitch }} onPointerMove={onPointer} onPointerDown={onPointer}>
      <svg aria-hidden viewBox={`0 0 ${columns} ${rows}`} className="size-full">
        {levels.map((level) => (
          <path key={level} d={paths[level]} className={styles[level].cell} />
        ))}
      </svg>
      {service && (
        <>
          <Link
            {...linkTo(service)}
            preload={false}
            aria-describedby={hint}
            onKeyDown={onKeyDown}
            className="absolute outline-fg group-hover:outline-2"
            style={{ left, top, width: pitch, height: pitch }}
          >
            <span aria-live="polite" className="sr-only">
              {describe(t, service, nameOf)}
            </span>
          </Link>
          <div
            aria-hidden
            className="pointer-events-none absolute z-10 hidden w-max max-w-full rounded-md bg-fg px-2 py-1 text-xs wrap-anywhere text-bg shadow-pop group-focus-within:block group-hover:block"
            style={{ left, top: top - 6, translate: `${(-100 * left) / (width || 1)}% -100%` }}
          >
            <p>
              <b>{service.name}</b> {nameOf(service.namespaceId)} › {service.groupName}
            </p>
            <p>{detailsOf(t, service)}</p>
          </div>
        </>
      )}
      <span id={hint} hidden>
        {t.overview.map.keys}
      </span>
    </div>
  );
}

/** The services of the selected namespaces, worst first. */
export function HealthMap({ ns, only, count }: { ns: string; only: string[]; count: number }) {
  const t = useT();
  const texts = t.overview.map;
  const query = useHealthMap(count, only);
  // The map can list a service that is down and no longer registered.
  if (!(query.data?.total ?? count)) return null;
  const counts = countLevels(query.data?.services ?? []);
  const legend = query.data && (
    <div className="flex flex-wrap items-center gap-x-4 gap-y-1 text-xs text-fg-2">
      {levels
        .filter((level) => counts[level] > 0)
        .map((level) => (
          <State key={level} level={styles[level].icon}>
            {stateWord(t, level)} <b className="font-semibold text-fg tabular-nums">{number(counts[level])}</b>
          </State>
        ))}
      <Link to="/ns/$ns/services" params={{ ns }} search={only.length === 1 ? {} : { in: 'all' }} className={`${linkLook} text-sm`}>
        {texts.all}
      </Link>
    </div>
  );
  return (
    <Card title={texts.title} actions={legend}>
      <Loaded query={query} shape={<RowSkeleton rows={3} />}>
        {({ services, total }) => (
          <>
            {services.length > maxTiles ? <Cells services={services} /> : <Tiles services={services} />}
            {total > services.length && <p className="mt-2 text-xs text-fg-2">{texts.truncated(services.length, total)}</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}
