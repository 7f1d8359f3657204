import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { useState } from 'react';
import type { LiveServiceHealth } from '../../api/generated';
import { getHealthMap, overviewKeys, type HealthLevel } from '../../api/overview';
import { useNamespaceNames } from '../../app/namespace';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import type { NameOf } from '../../lib/namespaces';
import { shortenNames } from '../../lib/shorten';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { linkLook } from '../../ui/link';
import { Name } from '../../ui/name';
import { Card } from '../../ui/page';
import { Loaded, RowSkeleton } from '../../ui/states';
import { State } from '../../ui/status';
import { grouped } from '../replace/parts';
import { stateWord } from '../services/health';

/** With more services than this, the map is grouped by namespace. */
const maxTiles = 60;
/** The minimum number of services that a namespace shows, and the number that Show more adds. */
const [minNamed, servicesPerPage] = [9, 200];
const namespacesPerPage = 12;
const maxLabel = 36; // characters, on up to two lines
/** With more services than this, the map is polled instead of being reloaded after every change. */
const maxLive = 500;

const levels = ['bad', 'warn', 'ok', 'idle'] as const;
const styles = {
  bad: { icon: 'bad', tile: 'border-bad bg-bad-soft' },
  warn: { icon: 'warn', tile: 'border-warn-fill bg-warn-soft' },
  ok: { icon: 'ok', tile: 'border-transparent bg-ok-soft hover:border-ok' },
  idle: { icon: 'unknown', tile: 'border-line hover:border-line-strong' },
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

export function countLevels(services: LiveServiceHealth[]): Record<HealthLevel, number> {
  const counts = { bad: 0, warn: 0, ok: 0, idle: 0 };
  for (const { level } of services) counts[level]++;
  return counts;
}

const keyOf = ({ namespaceId, groupName, name }: LiveServiceHealth) => [namespaceId, groupName, name].join('\n');
const linkTo = ({ namespaceId: ns, groupName: group, name }: LiveServiceHealth) =>
  ({ to: '/ns/$ns/services/$group/$name', params: { ns, group, name } }) as const;
const detailsOf = (t: Dictionary, one: LiveServiceHealth) => `${stateWord(t, one.level, one.state)} · ${t.services.sentence(one.serving, one.total)}`;
const describe = (t: Dictionary, one: LiveServiceHealth, nameOf: NameOf) =>
  `${one.name} (${nameOf(one.namespaceId)} › ${one.groupName}) · ${detailsOf(t, one)}`;

const labelsOf = (services: LiveServiceHealth[]) =>
  shortenNames(
    services.map((one) => one.name),
    (text) => text.length <= maxLabel,
  );

function Tiles({ services }: { services: LiveServiceHealth[] }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const labels = labelsOf(services);
  return (
    <ul className="grid grid-cols-[repeat(auto-fill,minmax(9rem,1fr))] gap-1.5 2xl:grid-cols-[repeat(auto-fill,minmax(11rem,1fr))]">
      {services.map((one) => (
        <li key={keyOf(one)}>
          <Link
            {...linkTo(one)}
            title={describe(t, one, nameOf)}
            className={cx('block h-full rounded-md border px-2 py-1 2xl:px-3 2xl:py-2.5', styles[one.level].tile)}
          >
            <span className="block text-sm font-medium wrap-anywhere">
              <Name>{labels.get(one.name)!}</Name>
            </span>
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

function Counts({ services }: { services: LiveServiceHealth[] }) {
  const t = useT();
  const counts = countLevels(services);
  return levels
    .filter((level) => counts[level] > 0)
    .map((level) => (
      <State key={level} level={styles[level].icon}>
        {stateWord(t, level)} <b className="font-semibold text-fg tabular-nums">{number(counts[level])}</b>
      </State>
    ));
}

/** One namespace's services. It shows more than limit if they are failing. */
function NamespaceRow({ ns, services, limit }: { ns: string; services: LiveServiceHealth[]; limit: number }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const [added, setAdded] = useState(0);
  const { bad, warn } = countLevels(services);
  const count = Math.max(limit, Math.min(bad + warn, maxTiles)) + added;
  const shown = services.slice(0, count);
  const labels = labelsOf(shown);
  return (
    <div role="group" aria-label={nameOf(ns)} className="grid gap-x-3 gap-y-1 border-line not-first:border-t not-first:pt-2 md:grid-cols-[9rem_minmax(0,1fr)]">
      <div className="min-w-0">
        <Link to="/ns/$ns/services" params={{ ns }} className={`${linkLook} text-sm leading-6 font-semibold wrap-anywhere`}>
          {nameOf(ns)}
        </Link>
        <div className="flex flex-wrap gap-x-3 text-xs text-fg-2">
          <Counts services={services} />
        </div>
      </div>
      <ul className="grid grid-cols-[repeat(auto-fill,minmax(9.5rem,1fr))] content-start gap-1 text-xs xl:grid-cols-5">
        {shown.map((one) => (
          <li key={keyOf(one)}>
            <Link
              {...linkTo(one)}
              title={describe(t, one, nameOf)}
              className={cx('flex h-full min-h-6 items-center justify-between gap-1.5 rounded border px-1.5', styles[one.level].tile)}
            >
              <span className="min-w-0 wrap-anywhere">
                <Name>{labels.get(one.name)!}</Name>
              </span>
              {one.level !== 'ok' && (
                <State level={styles[one.level].icon} className="shrink-0 tabular-nums">
                  {number(one.serving)}/{number(one.total)}
                </State>
              )}
            </Link>
          </li>
        ))}
        {services.length > count && (
          <li>
            <button type="button" onClick={() => setAdded(added + servicesPerPage)} className={`${linkLook} h-6 px-1.5`}>
              {t.changes.showMore(services.length - count)}
            </button>
          </li>
        )}
      </ul>
    </div>
  );
}

/** Groups services, which must be sorted worst first. Namespaces with failing services come first, and then the largest. */
function Namespaces({ services }: { services: LiveServiceHealth[] }) {
  const t = useT();
  const [count, setCount] = useState(namespacesPerPage);
  const rank = ([worst]: LiveServiceHealth[]) => levels.indexOf(worst!.level);
  const groups = grouped(services, (one) => one.namespaceId).sort(([, a], [, b]) => rank(a) - rank(b) || b.length - a.length);
  const limit = Math.max(minNamed, Math.floor(maxTiles / groups.length) - 1); // Show more takes one position
  return (
    <div className="flex flex-col gap-2">
      {groups.slice(0, count).map(([ns, members]) => (
        <NamespaceRow key={ns} ns={ns} services={members} limit={limit} />
      ))}
      {groups.length > count && (
        <Button className="self-start" onClick={() => setCount(count + namespacesPerPage)}>
          {t.overview.map.moreNamespaces(groups.length - count)}
        </Button>
      )}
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
  const legend = query.data && (
    <div className="flex flex-wrap items-center gap-x-4 gap-y-1 text-xs text-fg-2">
      <Counts services={query.data.services} />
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
            {services.length > maxTiles ? <Namespaces services={services} /> : <Tiles services={services} />}
            {total > services.length && <p className="mt-2 text-xs text-fg-2">{texts.truncated(services.length, total)}</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}
