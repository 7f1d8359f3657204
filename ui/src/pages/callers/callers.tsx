import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { ShieldCheck } from 'lucide-react';
import { useState } from 'react';
import type { IntentionEntry } from '../../api/generated';
import { catalogQuery, listRules, ruleKeys } from '../../api/rules';
import { countDenied, listIntentions, trafficKeys } from '../../api/traffic';
import { usePaging, usePath } from '../../app/query';
import { may, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { buttonLink, linkLook, ServiceLink } from '../../ui/link';
import { Listing } from '../../ui/listing';
import { Card, PageHead } from '../../ui/page';
import { Pager } from '../../ui/pager';
import { Blank, Loaded, Strip } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { usePolling } from '../services/catalogparts';
import { Partial } from '../configs/listenerstab';
import { wordFor } from '../rules/values';
import { parseCaller } from './intentionform';

function Who({ of }: { of: IntentionEntry }) {
  const words = useT().callers;
  const names = (all: string[]) => all.map((text) => parseCaller(text).name).join(', ');
  const admitted = of.default !== 'deny' ? words.everybody : of.allow?.length ? words.only(names(of.allow)) : words.nobody;
  return (
    <span className="line-clamp-3 wrap-anywhere">
      {admitted}
      {of.deny?.length ? ` · ${words.but(names(of.deny))}` : ''}
    </span>
  );
}

function Limits({ ns }: { ns: string }) {
  const t = useT();
  const words = t.callers;
  const { page, size } = usePaging();
  const asked = { namespaceId: ns, pageNo: page, pageSize: size };
  const query = useQuery({
    queryKey: trafficKeys.of('limits', asked),
    queryFn: () => listIntentions(asked),
    placeholderData: keepPreviousData,
    refetchInterval: usePolling(),
  });
  const denied = useQuery({
    queryKey: trafficKeys.of('counts', { ns }),
    queryFn: () => countDenied(ns),
    refetchInterval: usePolling() && 10_000,
    staleTime: 0,
  }).data;
  const count = (row: IntentionEntry) => {
    const callers = denied?.counts[`${row.groupName}@@${row.serviceName}`];
    return callers ? <Badge level={row.mode === 'enforce' ? 'bad' : 'warn'}>{number(callers)}</Badge> : denied ? '0' : '–';
  };
  return (
    <>
      {denied && <Partial nodes={denied.answered} />}
      {denied?.lossy && <Strip>{t.intentions.lossy}</Strip>}
      <Card flush title={words.discovery}>
        <p className="gutter pb-3 text-xs text-fg-2">{words.discoveryText}</p>
        <Listing<IntentionEntry>
          label={words.discovery}
          query={query}
          needs="naming"
          rowKey={(row) => `${row.groupName}@@${row.serviceName}`}
          columns={[
            {
              key: 'name',
              title: t.services.name,
              cell: (row) => (
                <div className="py-1">
                  <ServiceLink ns={ns} group={row.groupName} service={row.serviceName} tab="callers" className="font-medium" />
                  {row.groupName !== 'DEFAULT_GROUP' && <div className="text-xs wrap-anywhere text-fg-3">{row.groupName}</div>}
                </div>
              ),
            },
            {
              key: 'mode',
              title: words.mode,
              width: '9rem',
              narrow: '7.5rem',
              cell: (row) => row.mode && <State level={row.mode === 'enforce' ? 'ok' : 'warn'}>{t.intentions.modes[row.mode]}</State>,
            },
            { key: 'who', title: words.who, width: '30%', wide: true, cell: (row) => <Who of={row} /> },
            { key: 'denied', title: words.deniedCount, width: '8.5rem', narrow: '7.5rem', align: 'end', cell: count },
            { key: 'changed', title: t.intentions.changed, width: '9rem', wide: true, align: 'end', cell: (row) => <Time at={row.modified} /> },
          ]}
          empty={
            <Blank icon={ShieldCheck} title={words.noLimits} text={words.noLimitsText}>
              <Link to="/ns/$ns/services" params={{ ns }} className={buttonLink()}>
                {t.services.title}
              </Link>
            </Blank>
          }
        />
      </Card>
    </>
  );
}

function LimitingRules({ ns }: { ns: string }) {
  const t = useT();
  const [[page, size], go] = useState<[number, number]>([1, 50]);
  const asked = { callers: true, pageNo: page, pageSize: size };
  const query = useQuery({ queryKey: ruleKeys.list(ns, asked), queryFn: () => listRules(ns, asked), placeholderData: keepPreviousData });
  const kinds = useQuery(catalogQuery).data?.kinds;
  return (
    <Card flush title={t.callers.rules}>
      <p className="gutter pb-3 text-xs text-fg-2">{t.callers.rulesText}</p>
      <Loaded query={query} rows={2}>
        {({ pageItems, totalCount }) =>
          !totalCount ? (
            <p className="gutter pb-4 text-sm text-fg-3">{t.callers.noRules}</p>
          ) : (
            <>
              <Table
                label={t.callers.rules}
                rows={pageItems}
                rowKey={(row) => `${row.groupName}/${row.dataId}`}
                columns={[
                  {
                    key: 'name',
                    title: t.rules.dataId,
                    cell: (row) => (
                      <Link
                        to="/ns/$ns/rules/$group/$name"
                        params={{ ns, group: row.groupName, name: row.dataId }}
                        className={`${linkLook} font-medium wrap-anywhere`}
                      >
                        {row.dataId}
                      </Link>
                    ),
                  },
                  {
                    key: 'kind',
                    title: t.rules.labels.kind,
                    width: '30%',
                    wide: true,
                    cell: (row) => `${kinds?.find((kind) => kind.id === row.kind)?.product ?? ''} · ${wordFor(t.rules.kinds, row.kind)}`,
                  },
                  {
                    key: 'mode',
                    title: t.callers.mode,
                    width: '8.5rem',
                    cell: (row) =>
                      row.disabled ? (
                        <State level="unknown">{t.common.off}</State>
                      ) : row.problems ? (
                        <State level="bad">{t.rules.problemCount(row.problems)}</State>
                      ) : (
                        <State level="ok">{t.intentions.modes.enforce}</State>
                      ),
                  },
                  { key: 'changed', title: t.rules.changed, width: '9rem', wide: true, align: 'end', cell: (row) => <Time at={row.modified} /> },
                ]}
              />
              <Pager page={page} size={size} total={totalCount} onChange={(...next) => go(next)} />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}

/** Lists all caller limits for the services of a namespace. */
export function CallersPage() {
  const t = useT();
  const { ns } = usePath();
  const me = useMe();
  const { modules } = useServer();
  return (
    <>
      <PageHead title={t.callers.limits} text={t.callers.limitsText} />
      <div key={ns} className="flex flex-col gap-4">
        {modules.naming && <Limits ns={ns} />}
        {modules.config && may(me, ns, 'config', 'r') && <LimitingRules ns={ns} />}
      </div>
    </>
  );
}
