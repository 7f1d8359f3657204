import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Users } from 'lucide-react';
import { useState } from 'react';
import type { CallersRow } from '../../api/generated';
import type { Params } from '../../api/http';
import { listSubscribers, namingKeys } from '../../api/naming';
import { listCallers, trafficKeys, type Mode } from '../../api/traffic';
import { useAddress, usePaging, usePath, useTyped } from '../../app/query';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { SearchInput } from '../../ui/field';
import { Listing } from '../../ui/listing';
import { Card } from '../../ui/page';
import { Pager } from '../../ui/pager';
import { Blank, Loaded, Strip, UnlessDenied } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { appOf } from '../explain/parts';
import { Covered, InTopology, Period, useDays, Uses } from '../services/dependencies';
import { PartyName, useServiceRef, usePolling } from '../services/catalogparts';
import { Fold } from '../services/fold';
import { useIntentions, WhoMayCall } from './intentions';

/** Loads the callers of the current service, denied callers first. It polls, because no event reports a lookup. */
export function useCallers(more: Params) {
  const asked = { ...useServiceRef(), days: useDays(), ...more };
  return useQuery({
    queryKey: trafficKeys.of('callers', asked),
    queryFn: ({ signal }) => listCallers(asked, signal),
    placeholderData: keepPreviousData,
    refetchInterval: usePolling() && 10_000,
    staleTime: 0,
  });
}

/** Shows whether the intentions allow or deny a caller. For a caller that polls, only its denials are known. */
export function Verdict({ row, mode }: { row: CallersRow; mode: Mode | undefined }) {
  const t = useT();
  const changed = useIntentions().data?.modified ?? 0;
  if (mode && (row.denied || row.outlook === 'denied')) {
    return (
      <span>
        <State level={mode === 'enforce' ? 'bad' : 'warn'} className="font-medium whitespace-normal!">
          {t.intentions.denied[mode]}
        </State>{' '}
        {row.denied > 0 && row.denied < row.known && <span className="text-xs text-fg-2">{t.callers.some(row.denied, row.known)}</span>}
      </span>
    );
  }
  if (mode && !row.known && row.lastSeen < changed)
    return (
      <State level="unknown" className="whitespace-normal!">
        {t.callers.unasked}
      </State>
    );
  return (
    <State level="ok" className="whitespace-normal!">
      {mode && !row.known ? t.callers.undenied : t.callers.allowed}
    </State>
  );
}

function Clients({ row, mode }: { row: CallersRow; mode: Mode | undefined }) {
  const t = useT();
  return (
    <ul aria-label={t.callers.clientsOf(row.from.name || t.usage.others)} className="gutter flex flex-col gap-1.5 py-2 text-xs">
      {row.queries > 0 && (
        <li className="text-fg-2">
          {t.usage.queries}: {number(row.queries)}
        </li>
      )}
      {!row.known && <li className="text-fg-2">{t.callers.noClients}</li>}
      {row.clients.map((one, i) => (
        <li key={i} className="flex flex-wrap items-center gap-x-3 wrap-anywhere">
          <span className="font-mono">
            {one.port ? `${one.ip}:${one.port}` : one.ip}
            {one.address && one.address !== one.ip && ` (${one.address})`}
          </span>
          <span className="text-fg-2">
            {[
              one.app,
              one.user && `${t.intentions.kinds.user} ${one.user}`,
              one.agent,
              one.subscribed && t.intentions.subscribed,
              one.lookups && t.callers.refused(one.lookups),
            ]
              .filter(Boolean)
              .join(' · ')}
          </span>
          {mode && one.denied && <Badge level={mode === 'enforce' ? 'bad' : 'warn'}>{t.intentions.denied[mode]}</Badge>}
        </li>
      ))}
      {row.known > row.clients.length && <li className="text-fg-2">{t.callers.more(row.known - row.clients.length)}</li>}
    </ul>
  );
}

// A caller is named after the service at its address, but limits refer to its application name, so both are shown.
function Name({ row }: { row: CallersRow }) {
  const t = useT();
  const apps = [...new Set(row.clients.map((one) => one.app))].filter((app) => app && app !== row.from.name && app !== 'unknown').slice(0, 3);
  const unnamed = row.denied > 0 && row.clients.some((one) => one.denied && !appOf({ app: one.app ?? '' }));
  return (
    <div className="py-1">
      <PartyName party={row.from} note={row.inferred && t.topology.inferred} />
      <div className="text-xs wrap-anywhere text-fg-3">
        {[row.via.map((way) => t.usage.ways[way]).join(', '), ...apps, ...(unnamed ? [t.callers.unnamed] : [])].join(' · ')}
      </div>
    </div>
  );
}

function CallerList() {
  const t = useT();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value, page: undefined }));
  const query = useCallers({ q: search.q, pageNo: page, pageSize: size });
  const mode = query.data?.mode;
  return (
    <div className="flex min-w-0 flex-col gap-4">
      <Card flush>
        <div className="gutter flex flex-wrap items-center gap-2 border-b border-line py-3">
          <SearchInput data-filter label={t.callers.find} value={q} onChange={setQ} className="min-w-40 flex-1" />
          <Period />
          <InTopology />
        </div>
        <Listing<CallersRow>
          label={t.callers.title}
          query={query}
          rowKey={(row) => JSON.stringify(row.from)}
          nameOf={(row) => row.from.name || t.usage.others}
          filtered={Boolean(search.q)}
          onClear={() => change({ q: undefined, page: undefined })}
          detail={(row) => <Clients row={row} mode={mode} />}
          columns={[
            { key: 'name', title: t.usage.caller, cell: (row) => <Name row={row} /> },
            { key: 'access', title: t.callers.access, width: '9.5rem', narrow: '7rem', cell: (row) => <Verdict row={row} mode={mode} /> },
            { key: 'clients', title: t.usage.clients, width: '6.5rem', wide: true, align: 'end', cell: (row) => (row.known ? number(row.known) : '–') },
            { key: 'seen', title: t.usage.lastSeen, width: '7.5rem', wide: true, align: 'end', cell: (row) => <Time at={row.lastSeen || undefined} /> },
          ]}
          empty={
            <UnlessDenied kind="naming">
              <Blank icon={Users} title={t.callers.none} text={t.callers.noneText} />
            </UnlessDenied>
          }
        />
      </Card>
      {query.data && <Covered by={query.data}>{query.data.incomplete && <Strip>{t.intentions.lossy}</Strip>}</Covered>}
    </div>
  );
}

function Subscribers() {
  const t = useT();
  const { ns, group, name } = usePath();
  const [[page, size], go] = useState<[number, number]>([1, 10]);
  const at = { ns, group, service: name };
  const query = useQuery({
    queryKey: namingKeys.subscribers(at, page, size),
    queryFn: () => listSubscribers(at, page, size),
    placeholderData: keepPreviousData,
  });
  return (
    <Card flush title={t.services.subscribers}>
      <Loaded query={query} rows={2}>
        {({ pageItems, totalCount }) =>
          !totalCount ? (
            <p className="gutter pb-4 text-sm text-fg-3">{t.services.noSubscribersText}</p>
          ) : (
            <>
              <Table
                label={t.services.subscribers}
                rows={pageItems}
                rowKey={(row) => `${row.ip}:${row.port} ${row.agent} ${row.appName}`}
                columns={[
                  {
                    key: 'ip',
                    title: t.instances.address,
                    cell: (row) => <span className="font-mono text-xs">{row.port ? `${row.ip}:${row.port}` : row.ip}</span>,
                  },
                  {
                    key: 'app',
                    title: t.configs.app,
                    width: '30%',
                    cell: (row) => [row.account, appOf({ app: row.appName })].filter(Boolean).join(' · ') || '–',
                  },
                  { key: 'agent', title: 'SDK', width: '34%', cell: (row) => <span className="wrap-anywhere">{row.agent || '–'}</span> },
                ]}
              />
              <Pager page={page} size={size} total={totalCount} sizes={[10, 50, 100, 500]} onChange={(...next) => go(next)} />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}

/** Shows the current service's subscribers, callers and intention, and its dependencies on request. */
export function CallersTab({ why }: { why: string | false }) {
  const t = useT();
  return (
    <div className="flex flex-col gap-4">
      <Subscribers />
      <div className="grid items-start gap-4 xl:grid-cols-[minmax(0,1fr)_21rem]">
        <CallerList />
        <WhoMayCall why={why} />
      </div>
      <Fold name="dependencies" title={t.callers.dependencies}>
        <div className="flex flex-col gap-4">
          <Uses />
        </div>
      </Fold>
    </div>
  );
}
