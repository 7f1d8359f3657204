import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import type { ReactNode } from 'react';
import { dnsKeys, getNames } from '../../api/dns';
import type { RegistryServiceDetailV3 } from '../../api/generated';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { ConfigLink, linkLook } from '../../ui/link';
import { MetadataChips } from '../../ui/metadata';
import { Card, Facts } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { Time } from '../../ui/time';
import { OwnerCard } from './catalogentry';
import { useDependencies } from './dependencies';
import { PartyName } from './catalogparts';
import { ChangeList } from '../changes/list';
import { NamesTab } from '../dns/names';
import { Copyable } from '../dns/state';
import { Samples } from '../samples/samples';
import { SlaBrief, SlaReport } from './slareport';
import { useCallers, Verdict } from '../callers/callerlist';
import { Versions } from '../rollouts/versions';
import { Fold } from './fold';

const few = 6; // rows shown of a list whose full version is on another tab

function To({ tab, children }: { tab: string; children: ReactNode }) {
  return (
    <Link to="/ns/$ns/services/$group/$name" params={usePath()} search={{ tab }} className={`${linkLook} inline-flex min-h-6 items-center text-sm`}>
      {children}
    </Link>
  );
}

function Callers() {
  const t = useT();
  const query = useCallers({ pageSize: few });
  const total = query.data?.totalCount ?? 0;
  return (
    <Card title={t.callers.title} actions={<To tab="callers">{total > few ? t.summary.all(total) : t.intentions.title}</To>}>
      <Loaded query={query} rows={2}>
        {({ pageItems, mode }) => (
          <ul aria-label={t.callers.title} className="flex flex-col gap-1.5 text-sm">
            {!total && <li className="text-fg-3">{t.callers.noneText}</li>}
            {pageItems.map((row) => (
              <li key={JSON.stringify(row.from)} className="flex flex-wrap items-baseline justify-between gap-x-3">
                <PartyName party={row.from} />
                {mode ? (
                  <Verdict row={row} mode={mode} />
                ) : (
                  <span className="text-fg-2">
                    <Time at={row.lastSeen || undefined} />
                  </span>
                )}
              </li>
            ))}
          </ul>
        )}
      </Loaded>
    </Card>
  );
}

function Configs() {
  const t = useT();
  const { ns } = usePath();
  const query = useDependencies();
  const configs = query.data?.uses.rows.filter((edge) => edge.to.kind === 'config') ?? [];
  return (
    <Card title={t.summary.configs} actions={configs.length > few && <To tab="callers">{t.summary.all(configs.length)}</To>}>
      <Loaded query={query} rows={1}>
        {() => (
          <ul aria-label={t.summary.configs} className="flex flex-wrap gap-x-5 gap-y-1.5 text-sm">
            {!configs.length && <li className="text-fg-3">{t.summary.noConfigs}</li>}
            {configs.slice(0, few).map((edge) => (
              <li key={JSON.stringify(edge.to)}>
                <ConfigLink ns={edge.to.namespaceId ?? ns} group={edge.to.groupName ?? ''} dataId={edge.to.name} />
              </li>
            ))}
          </ul>
        )}
      </Loaded>
    </Card>
  );
}

function Settings({ service, empty }: { service: RegistryServiceDetailV3 | undefined; empty: boolean }) {
  const t = useT();
  const { ns, group, name } = usePath();
  const dns = useQuery({ queryKey: dnsKeys.names(ns, group, name), queryFn: () => getNames(ns, group, name) }).data;
  const first = dns?.names[0] ?? dns?.aliases[0];
  return (
    <Card title={t.summary.settings}>
      <Facts
        items={[
          [t.summary.dnsName, dns && (dns.enabled ? first && <Copyable text={first} /> : <To tab="dns">{t.summary.dnsOff}</To>)],
          service && [t.services.kind, service.ephemeral ? t.services.kinds.ephemeral : empty ? t.services.kindUndecided : t.services.kinds.persistent],
          service && [t.services.threshold, `${number(service.protectThreshold * 100)}%`],
          service && [
            t.services.selector,
            service.selector?.type && service.selector.type !== 'none' ? `${service.selector.type}: ${service.selector.expression ?? ''}` : t.common.none,
          ],
          service && [t.services.metadata, <MetadataChips key="m" map={service.metadata} limit={50} />],
        ]}
      />
    </Card>
  );
}

/** The summary tab of the current service. */
export function SummaryTab({ service, empty, why }: { service: RegistryServiceDetailV3 | undefined; empty: boolean; why: string | false }) {
  const t = useT();
  const { ns, group, name } = usePath();
  return (
    <div className="flex flex-col gap-4">
      <div className="grid items-start gap-4 lg:grid-cols-[minmax(0,3fr)_minmax(0,2fr)]">
        <div className="flex min-w-0 flex-col gap-4">
          <Versions why={why} />
          <Callers />
          <Configs />
          <Card flush title={t.summary.lastChanges} actions={<To tab="changes">{t.summary.allChanges}</To>}>
            <ChangeList of={{ ns, group, name }} limit={5} compact empty={t.summary.noChanges} />
          </Card>
        </div>
        <div className="flex min-w-0 flex-col gap-4">
          <OwnerCard />
          <SlaBrief why={why} more={<To tab="sla">{t.summary.report}</To>} />
          <Settings service={service} empty={empty} />
        </div>
      </div>
      <Fold name="sla" title={t.summary.slaReport}>
        <SlaReport />
      </Fold>
      <Fold name="dns" title={t.summary.dnsNames}>
        <NamesTab />
      </Fold>
      <Fold name="code" title={t.summary.code}>
        <Samples query={{ namespaceId: ns, groupName: group, serviceName: name }} />
      </Fold>
    </div>
  );
}
