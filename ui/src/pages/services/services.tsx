import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useNavigate } from '@tanstack/react-router';
import { Boxes, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import type { BrowseServiceLine, BrowseServicesPage } from '../../api/generated';
import { deleteService, namingKeys, queryServices } from '../../api/naming';
import { isEverywhere, LookEverywhere, within } from '../../app/everywhere';
import { useAction } from '../../app/mutate';
import { useAddress, usePaging, usePath, useTyped } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { cx } from '../../ui/cx';
import { SearchInput, Select } from '../../ui/field';
import { Listing } from '../../ui/listing';
import { Card, PageHead } from '../../ui/page';
import { Blank } from '../../ui/states';
import { PlanDialog } from '../bulk/plan';
import { CatalogEntryForm } from './catalogform';
import { Partial } from '../configs/listenerstab';
import { ExportButton } from './catalogparts';
import { Counts } from './slacounts';
import { useRefresh } from './slaparts';
import { columns, views, type View } from './columns';
import { ServiceForm } from './serviceform';

function Summary({ page }: { page: BrowseServicesPage | undefined }) {
  const t = useT();
  const [search, change] = useAddress();
  const me = useMe();
  const { ns } = usePath();
  const seen = isEverywhere(search) || may(me, ns, 'naming', 'r');
  const { summary } = page ?? {};
  const tiles = [
    ['', t.services.title, summary?.services, ''],
    ['down', t.sla.counts.down, summary?.down, summary?.down ? 'text-bad' : ''],
    ['degraded', t.sla.counts.degraded, summary?.degraded, summary?.degraded ? 'text-warn' : ''],
    ['unhealthy', t.services.unhealthyInstances, summary?.unhealthy, summary?.unhealthy ? 'text-bad' : ''],
    ['empty', t.services.states.empty, summary?.empty, ''],
    ['protected', t.services.states.protected, summary?.protected, summary?.protected ? 'text-warn' : ''],
  ] as const;
  return (
    <div className="mb-4 grid grid-cols-3 gap-2 sm:gap-3 lg:grid-cols-6">
      {tiles.map(([state, label, count, tint]) => (
        <button
          key={state}
          type="button"
          aria-pressed={(search.state ?? '') === state}
          onClick={() => change({ state: state || undefined, page: undefined })}
          className={cx(
            'rounded-xl border bg-surface px-3 py-2 text-left hover:border-line-strong',
            (search.state ?? '') === state ? 'border-accent' : 'border-line',
          )}
        >
          <span className="block text-xs text-fg-2">{label}</span>
          <span className={cx('text-xl font-semibold tabular-nums', tint)}>{count === undefined || !seen ? '–' : number(count)}</span>
        </button>
      ))}
    </div>
  );
}

function Views({ view }: { view: View }) {
  const t = useT();
  const change = useAddress()[1];
  const choose = (next: View) =>
    change(
      {
        view: next === 'state' ? undefined : next,
        sort: undefined,
        order: undefined,
        page: undefined,
        lifecycle: undefined,
        criticality: undefined,
        unowned: undefined,
      },
      true,
    );
  return (
    <label className="flex items-center gap-2 text-sm text-fg-2 sm:ml-auto">
      {t.summary.columns}
      <Select value={view} onChange={(event) => choose(views[event.target.selectedIndex]!)} className="w-auto">
        {views.map((one) => (
          <option key={one} value={one}>
            {t.summary.views[one]}
          </option>
        ))}
      </Select>
    </label>
  );
}

function Choice({ name, label, any, options }: { name: string; label: string; any: string; options: Record<string, string> }) {
  const [search, change] = useAddress();
  return (
    <Select aria-label={label} value={search[name] ?? ''} onChange={(event) => change({ [name]: event.target.value, page: undefined })} className="w-auto">
      {Object.entries({ '': any, ...options }).map(([value, text]) => (
        <option key={value} value={value}>
          {text}
        </option>
      ))}
    </Select>
  );
}

const mainStates = ['up', 'degraded', 'down', 'offline', 'empty'];

/** Offers the main states. A tile or a link can select a more specific state, which is then listed too. */
function StateFilter() {
  const t = useT();
  const { state = '' } = useAddress()[0];
  const names: Record<string, string> = { ...t.services.states, ...t.sla.states, degraded: t.sla.counts.degraded };
  const offered = Object.hasOwn(names, state) ? [...mainStates, state] : mainStates;
  return <Choice name="state" label={t.common.state} any={t.listeners.allStates} options={Object.fromEntries(offered.map((one) => [one, names[one]!]))} />;
}

/** The service list. The selected view determines the columns. */
export function ServicesPage() {
  const t = useT();
  const me = useMe();
  const { ns } = usePath();
  const navigate = useNavigate();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const [meta, setMeta] = useTyped(search.meta ?? '', (value) => change({ meta: value || undefined, page: undefined }));
  const [creating, setCreating] = useState(false);
  const [deleting, setDeleting] = useState<BrowseServiceLine>();
  const [emptying, setEmptying] = useState(false);
  const [planning, setPlanning] = useState(false);
  const everywhere = isEverywhere(search);
  const view = views.find((one) => one === search.view) ?? 'state';
  const owners = view === 'owners';
  const sort = search.sort ?? (view === 'sla' ? 'sla' : 'serviceName');
  const catalogFilters = owners ? { lifecycle: search.lifecycle, criticality: search.criticality, unowned: search.unowned } : {};
  const asked = {
    namespaceId: within(ns, search),
    details: true,
    board: view === 'sla',
    ...(owners ? { text: search.q } : { q: search.q }),
    ...catalogFilters,
    state: search.state,
    kind: search.kind,
    metadata: search.meta,
    sort,
    order: search.order,
    pageNo: page,
    pageSize: size,
  };
  const query = useQuery({
    queryKey: namingKeys.services(asked),
    queryFn: ({ signal }) => queryServices(asked, signal),
    placeholderData: keepPreviousData,
    refetchInterval: useRefresh() && (view === 'sla' ? 5000 : 15_000),
  });
  const remove = useAction({
    run: (row: BrowseServiceLine) => deleteService({ ns: row.namespaceId, group: row.groupName, service: row.serviceName }),
    done: (_, row) => t.services.deleted(row.serviceName),
    stale: [['services', ns]],
    then: () => setDeleting(undefined),
  });
  const hasOwners = sort === 'owner' || Boolean(query.data?.pageItems.some(({ card: entry }) => entry?.owner || entry?.team));
  const cannotCreate = everywhere ? t.nav.selectFirst : !may(me, ns, 'naming', 'w') && t.configs.mayNot;
  const create = (
    <Button writes data-key="n" look="primary" icon={Plus} why={cannotCreate} onClick={() => setCreating(true)}>
      {t.services.create}
    </Button>
  );
  return (
    <>
      <PageHead
        title={t.services.title}
        text={view !== 'state' && (owners ? t.catalog.text : t.sla.text)}
        actions={
          <>
            {owners &&
              !everywhere &&
              ['csv', 'json'].map((format) => (
                <ExportButton key={format} what="card" format={format} asked={{ namespaceId: ns, q: search.q, ...catalogFilters }} />
              ))}
            {owners && (
              <Button writes icon={Plus} why={cannotCreate} onClick={() => setPlanning(true)}>
                {t.catalog.plan}
              </Button>
            )}
            {search.state === 'empty' && !owners && !everywhere && (query.data?.summary.empty ?? 0) > 0 && (
              <Button writes icon={Trash2} why={!may(me, ns, 'naming', 'w') && t.configs.mayNot} onClick={() => setEmptying(true)}>
                {t.bulk.emptyServices}
              </Button>
            )}
            {create}
          </>
        }
      />
      <div className="mb-4 empty:hidden">
        <Partial nodes={query.data?.nodes} />
      </div>
      {view === 'sla' && !everywhere ? <Counts board={query.data?.board} /> : <Summary page={query.data} />}
      <Card flush>
        <div className="flex flex-wrap items-center gap-2 gutter border-b border-line py-3">
          <SearchInput data-filter label={owners ? t.catalog.find : t.services.find} value={q} onChange={setQ} className="w-full sm:w-60" />
          <SearchInput label={t.services.findMeta} value={meta} onChange={setMeta} className="w-full sm:w-52" />
          <StateFilter />
          <Choice name="kind" label={t.services.kind} any={t.services.allKinds} options={t.services.kinds} />
          {owners && <Choice name="lifecycle" label={t.catalog.fields.lifecycle} any={t.catalog.anyLifecycle} options={t.catalog.lifecycles} />}
          {owners && <Choice name="criticality" label={t.catalog.fields.criticality} any={t.catalog.anyCriticality} options={t.catalog.criticalities} />}
          {owners && <Choice name="unowned" label={t.catalog.fields.owner} any={t.catalog.anyOwner} options={{ true: t.catalog.unowned }} />}
          <Views view={view} />
        </div>
        <Listing
          label={t.services.title}
          query={query}
          needs="naming"
          columns={columns(t, view, everywhere, hasOwners, setDeleting)}
          rowKey={(row) => `${row.namespaceId}/${row.groupName}/${row.serviceName}`}
          filtered={Boolean(search.q || search.state || search.kind || search.meta || Object.values(catalogFilters).some(Boolean))}
          elsewhere={<LookEverywhere />}
          onClear={() =>
            change({
              q: undefined,
              state: undefined,
              kind: undefined,
              meta: undefined,
              lifecycle: undefined,
              criticality: undefined,
              unowned: undefined,
              page: undefined,
            })
          }
          sort={{ by: sort, down: search.order === 'desc' }}
          onSort={(next) => change({ sort: next.by, order: next.down ? 'desc' : undefined, page: undefined })}
          onOpen={(row) => void navigate({ to: '/ns/$ns/services/$group/$name', params: { ns: row.namespaceId, group: row.groupName, name: row.serviceName } })}
          empty={
            <Blank icon={Boxes} title={t.services.none} text={t.services.noneText}>
              {create}
              <LookEverywhere />
            </Blank>
          }
        />
      </Card>
      {creating && (
        <ServiceForm
          ns={ns}
          onClose={() => setCreating(false)}
          onDone={(at) => void navigate({ to: '/ns/$ns/services/$group/$name', params: { ns, group: at.group, name: at.service } })}
        />
      )}
      {planning && <CatalogEntryForm at={{ namespaceId: ns, groupName: 'DEFAULT_GROUP', serviceName: '' }} onClose={() => setPlanning(false)} />}
      {emptying && (
        <PlanDialog
          title={t.bulk.emptyTitle}
          ask={{ action: 'service.delete', namespaceId: ns, more: { q: search.q, kind: search.kind, metadata: search.meta, state: 'empty' } }}
          submit={t.common.delete}
          danger
          typeAbove={8}
          stale={[['services', ns]]}
          done={t.bulk.servicesDeleted}
          again={(items) => items.map(({ target: { groupName, serviceName } }) => ({ groupName, serviceName }))}
          onClose={() => setEmptying(false)}
          onDone={() => setEmptying(false)}
        />
      )}
      <Confirm
        open={Boolean(deleting)}
        onClose={() => setDeleting(undefined)}
        title={t.services.deleteTitle(deleting?.serviceName ?? '')}
        submit={t.common.delete}
        busy={remove.isPending}
        onConfirm={() => deleting && remove.mutate(deleting)}
      >
        <p>{t.services.deleteText(deleting?.subscribers ?? 0)}</p>
      </Confirm>
    </>
  );
}
