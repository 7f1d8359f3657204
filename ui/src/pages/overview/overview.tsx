import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { getOverview, overviewKeys, type Overview } from '../../api/overview';
import { useNamespace } from '../../app/namespace';
import { useSelectedNamespaces } from '../../app/scope';
import { may, mayGlobal, seenIn, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { PageHead } from '../../ui/page';
import { CardSkeleton, Loaded, Strip } from '../../ui/states';
import { Time } from '../../ui/time';
import { Partial } from '../configs/listenerstab';
import { Activity, Approvals } from './activity';
import { TopAlarms } from './alarms';
import { Figures } from './figures';
import { HealthMap } from './healthmap';
import { Onboarding } from './onboarding';

function Dashboard({ data, only }: { data: Overview; only: string[] }) {
  const t = useT();
  const me = useMe();
  const current = useNamespace();
  const ns = only[0] ?? current;
  const { modules } = useServer();
  const { services, instances, configs, clients, listeners } = data.tiles;
  const connected = Boolean(instances?.total || clients || listeners?.clients);
  // The guide stays open after the first client connects, so that it can confirm the connection.
  const [onboarding, setOnboarding] = useState(me.admin && !only.length && !connected && !services?.total && !configs?.total);
  const hasAccess = me.admin || seenIn(me).length > 0;
  const seesServices = modules.naming && (me.admin || seenIn(me).some((one) => may(me, one, 'naming', 'r')));
  return (
    <div className="flex flex-col gap-3">
      {!hasAccess && <Strip tone="info">{t.overview.noAccess}</Strip>}
      {(hasAccess || mayGlobal(me, 'cluster', 'r')) && <Figures data={data} ns={ns} only={only} />}
      <TopAlarms data={data} only={only} />
      <Partial nodes={data.nodes} />
      {onboarding && <Onboarding ns={ns} connected={connected} onClose={() => setOnboarding(false)} />}
      {hasAccess && <Approvals ns={ns} only={only} />}
      {seesServices && services && <HealthMap ns={ns} only={only} count={services.total} />}
      {hasAccess && only.length > 1 && <p className="-mb-1 text-xs text-fg-2">{t.overview.activityScope}</p>}
      {hasAccess && <Activity only={only.length === 1 ? ns : undefined} />}
    </div>
  );
}

/** The dashboard for the namespaces that are selected in the header. */
export function OverviewPage() {
  const t = useT();
  const { language } = useStore(settings);
  const only = useSelectedNamespaces();
  const query = useQuery({
    queryKey: [...overviewKeys.overview(''), language, only],
    queryFn: () => getOverview('', language, only),
    refetchInterval: 10_000,
    placeholderData: keepPreviousData,
  });
  const updated = query.data && (
    <span className="text-xs leading-8 text-fg-2">
      {t.overview.asOf} <Time at={query.data.at} />
    </span>
  );
  return (
    <>
      <PageHead title={t.nav.overview} actions={updated} />
      <Loaded query={query} shape={<CardSkeleton />}>
        {(data) => <Dashboard data={data} only={only} />}
      </Loaded>
    </>
  );
}
