import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { getOverview, overviewKeys, type Overview } from '../../api/overview';
import { useNamespace } from '../../app/namespace';
import { may, mayGlobal, seenIn, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { PageHead } from '../../ui/page';
import { CardSkeleton, Loaded, Strip } from '../../ui/states';
import { Time } from '../../ui/time';
import { Partial } from '../config/listenerstab';
import { Activity } from './activity';
import { Figures } from './figures';
import { HealthMap } from './healthmap';
import { Incidents } from './incidents';
import { Onboarding } from './onboarding';

function Dashboard({ data }: { data: Overview }) {
  const t = useT();
  const me = useMe();
  const ns = useNamespace();
  const { modules } = useServer();
  const { services, instances, configs, clients, listeners } = data.tiles;
  const connected = Boolean(instances?.total || clients || listeners?.clients);
  // The guide stays open after the first client connects, so that it can confirm the connection.
  const [onboarding, setOnboarding] = useState(me.admin && !connected && !services?.total && !configs?.total);
  const hasAccess = me.admin || seenIn(me).length > 0;
  const seesServices = modules.naming && (me.admin || seenIn(me).some((one) => may(me, one, 'naming', 'r')));
  return (
    <div className="flex flex-col gap-3">
      {!hasAccess && <Strip tone="info">{t.overview.noAccess}</Strip>}
      {(hasAccess || mayGlobal(me, 'cluster', 'r')) && <Figures data={data} ns={ns} />}
      <Incidents data={data} />
      <Partial nodes={data.nodes} />
      {onboarding && <Onboarding ns={ns} connected={connected} onClose={() => setOnboarding(false)} />}
      {seesServices && services && <HealthMap ns={ns} count={services.total} />}
      {hasAccess && <Activity ns={ns} />}
    </div>
  );
}

/** The dashboard for all namespaces that the user can see. */
export function OverviewPage() {
  const t = useT();
  const { language } = useStore(settings);
  const query = useQuery({
    queryKey: [...overviewKeys.overview(''), language],
    queryFn: () => getOverview('', language),
    refetchInterval: 10_000,
    placeholderData: keepPreviousData,
  });
  const updated = query.data && (
    <span className="text-xs leading-8 text-fg-2">
      {t.overview.scope} · {t.overview.asOf} <Time at={query.data.at} />
    </span>
  );
  return (
    <>
      <PageHead title={t.nav.overview} actions={updated} />
      <Loaded query={query} shape={<CardSkeleton />}>
        {(data) => <Dashboard data={data} />}
      </Loaded>
    </>
  );
}
