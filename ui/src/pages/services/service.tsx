import { useQuery } from '@tanstack/react-query';
import { Link, useNavigate } from '@tanstack/react-router';
import { Pencil, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import type { BrowseServiceLine, RegistryServiceDetailV3 } from '../../api/generated';
import { deleteService, getService, namingKeys, queryServices } from '../../api/naming';
import { useAction } from '../../app/mutate';
import { useAddress, usePath } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { CopyButton } from '../../ui/copybutton';
import { linkLook } from '../../ui/link';
import { Card, PageHead, Tabs } from '../../ui/page';
import { Loaded, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { CatalogEntryHistory } from './catalogentry';
import { LifecycleStrips, useCatalogEntry } from './catalogparts';
import { ChangeList } from '../changes/list';
import { useRefresh } from './slaparts';
import { CallersTab } from '../callers/callerlist';
import { useDenied, useIntentions } from '../callers/intentions';
import { TrafficTab } from '../rollouts/tab';
import { ActivityTab } from './activity';
import { ClustersTab } from './clusters';
import { Fold, tabOf } from './fold';
import { isOffline, Protected, ProtectedStrip, StateOf, standbyOf, totalOf } from './health';
import { InstanceTable } from './instancetable';
import { useMcpTab } from './mcp';
import { NewInstanceForm } from './newinstance';
import { ServiceAlarms } from './alarms';
import { ServiceForm } from './serviceform';
import { SummaryTab } from './summary';

function Crumbs({ ns, group }: { ns: string; group: string }) {
  const t = useT();
  return (
    <>
      <Link to="/ns/$ns/services" params={{ ns }} className={linkLook}>
        {t.services.title}
      </Link>
      <span aria-hidden>/</span>
      <Link to="/ns/$ns/services" params={{ ns }} search={{ q: group }} className={linkLook}>
        {group}
      </Link>
    </>
  );
}

function InstancesTab({ service, why }: { service: RegistryServiceDetailV3 | undefined; why: string | false }) {
  const t = useT();
  const { ns, group, name } = usePath();
  const [adding, setAdding] = useState(false);
  const add = service && !service.ephemeral && (
    <Button writes icon={Plus} why={why} className="sm:ml-auto" onClick={() => setAdding(true)}>
      {t.instances.add}
    </Button>
  );
  return (
    <div className="flex flex-col gap-4">
      <Card flush>
        <InstanceTable ns={ns} of={{ group, service: name }} clusters={Object.keys(service?.clusterMap ?? {})} actions={add} />
      </Card>
      {adding && service && <NewInstanceForm service={service} onClose={() => setAdding(false)} />}
      {service && (
        <Fold name="clusters" title={t.services.clustersAndChecks}>
          <ClustersTab service={service} why={why} />
        </Fold>
      )}
    </div>
  );
}

function ChangesTab() {
  const t = useT();
  const { ns, group, name } = usePath();
  return (
    <div className="flex flex-col gap-4">
      <Card flush>
        <ChangeList of={{ ns, group, name }} limit={10} empty={t.summary.noChanges} />
      </Card>
      <h2 className="-mb-2 text-sm font-semibold">{t.summary.happenings}</h2>
      <ActivityTab />
      <Fold name="history" title={t.summary.catalogEntryHistory}>
        <CatalogEntryHistory />
      </Fold>
    </div>
  );
}

function DeniedMark() {
  const t = useT();
  const mode = useIntentions().data?.mode;
  const some = useDenied(mode === 'enforce').data?.callers.length;
  return mode === 'enforce' && Boolean(some) && <Badge level="bad">{t.callers.someDenied}</Badge>;
}

function Body({ service, row }: { service: RegistryServiceDetailV3 | undefined; row: BrowseServiceLine | undefined }) {
  const t = useT();
  const me = useMe();
  const { ns, group, name } = usePath();
  const [search, change] = useAddress();
  const navigate = useNavigate();
  const [editing, setEditing] = useState(false);
  const [deleting, setDeleting] = useState(false);
  const at = { ns, group, service: name };
  const remove = useAction({
    run: () => deleteService(at),
    done: t.services.deleted(name),
    stale: [['services', ns]],
    then: () => void navigate({ to: '/ns/$ns/services', params: { ns } }),
  });
  const refused = !may(me, ns, 'naming', 'w') && t.configs.mayNot;
  const titles = t.summary.tabs;
  const mcp = useMcpTab();
  const tabs = [
    { key: 'instances', title: titles.instances, content: () => <InstancesTab service={service} why={refused} /> },
    { key: 'summary', title: titles.summary, content: () => <SummaryTab service={service} empty={row?.instances === 0} why={refused} /> },
    { key: 'callers', title: titles.callers, content: () => <CallersTab why={refused} /> },
    { key: 'traffic', title: titles.traffic, content: () => <TrafficTab why={refused} /> },
    { key: 'changes', title: titles.changes, content: () => <ChangesTab /> },
    ...(mcp ? [mcp] : []),
  ];
  // A service that has only a catalog entry has no instances to show.
  const [firstTab] = useState(service || row?.expected ? 'instances' : 'summary');
  const tab = mcp && search.tab === mcp.key ? mcp.key : tabOf(search.tab ?? firstTab);
  const absent = !service && t.summary.unregisteredText;
  return (
    <>
      <PageHead
        title={name}
        crumbs={<Crumbs ns={ns} group={group} />}
        badges={
          row && (
            <>
              <span className="text-sm">
                <StateOf row={row} />
              </span>
              {row.expected > 0 && <span className="text-sm text-fg-2">{t.services.sentence(row.serving, totalOf(row))}</span>}
              {standbyOf(row) > 0 && <Badge level="unknown">{t.services.standby(standbyOf(row))}</Badge>}
              <Protected row={row} />
              {isOffline(row) && <Badge level="bad">{t.services.offline}</Badge>}
              <DeniedMark />
            </>
          )
        }
        actions={
          <>
            <CopyButton data-key="c" text={() => location.href} label={t.common.copyLink} />
            <Button
              writes
              icon={Trash2}
              why={refused || absent || (row && row.instances > 0 && t.services.notEmpty(row.instances))}
              onClick={() => setDeleting(true)}
            >
              {t.common.delete}
            </Button>
            <Button writes data-key="e" look="primary" icon={Pencil} why={refused || absent} onClick={() => setEditing(true)}>
              {t.common.edit}
            </Button>
          </>
        }
      />
      {row && <ProtectedStrip row={row} />}
      {!row && (
        <div className="mb-4">
          <Strip tone="info">{t.summary.unregisteredText}</Strip>
        </div>
      )}
      <ServiceAlarms />
      <LifecycleStrips />
      <Tabs
        label={name}
        value={tab}
        onChange={(next) => change({ tab: next === firstTab ? undefined : next, q: undefined, meta: undefined, page: undefined }, true)}
        tabs={tabs}
      />
      {editing && service && <ServiceForm ns={ns} service={service} onClose={() => setEditing(false)} />}
      <Confirm
        open={deleting}
        onClose={() => setDeleting(false)}
        title={t.services.deleteTitle(name)}
        submit={t.common.delete}
        busy={remove.isPending}
        onConfirm={() => remove.mutate()}
      >
        <p>{t.services.deleteText(row?.subscribers ?? 0)}</p>
      </Confirm>
    </>
  );
}

/** The detail page of a service. It exists for any name, because a service may be planned, down or deleted. */
export function ServicePage() {
  const { ns, group, name } = usePath();
  const at = { ns, group, service: name };
  const asked = { namespaceId: ns, groupName: group, serviceName: name, details: true, pageNo: 1, pageSize: 500 };
  const rows = useQuery({ queryKey: namingKeys.services(asked), queryFn: ({ signal }) => queryServices(asked, signal), refetchInterval: useRefresh() });
  const row = rows.data?.pageItems.find((one) => one.groupName === group);
  const registered = Boolean(row?.registered);
  const detail = useQuery({ queryKey: namingKeys.service(at), queryFn: () => getService(at), enabled: registered });
  // The list silently omits services that the user cannot see, while the catalog entry request reports the denial.
  const entry = useCatalogEntry();
  const awaited = !entry.data ? entry : !rows.data ? rows : registered && detail.isPending ? detail : undefined;
  if (awaited)
    return (
      <Loaded<unknown> query={awaited} title={name} crumbs={<Crumbs ns={ns} group={group} />}>
        {() => null}
      </Loaded>
    );
  return <Body key={`${ns}/${group}/${name}`} service={registered ? detail.data : undefined} row={row} />;
}
