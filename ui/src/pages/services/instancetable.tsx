import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Eye, Pencil, Workflow } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import type { BrowseInstanceLine } from '../../api/generated';
import { batchWrite, namingKeys, queryInstances } from '../../api/naming';
import { isEverywhere } from '../../app/everywhere';
import { NamespaceName } from '../../app/namespace';
import { useAddress, usePaging, useTyped } from '../../app/query';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { absolute, number } from '../../lib/time';
import { IconButton, Tip } from '../../ui/button';
import { Switch } from '../../ui/choice';
import { SearchInput, Select } from '../../ui/field';
import { linkLook, ServiceLink } from '../../ui/link';
import { Listing } from '../../ui/listing';
import { MetadataChips } from '../../ui/metadata';
import { Blank } from '../../ui/states';
import { State } from '../../ui/status';
import type { Column } from '../../ui/table';
import { Time } from '../../ui/time';
import { WhyInstance } from '../explain/explain';
import { InstanceActions, InstanceBar, type InstanceAsk } from './instancebar';
import { InstanceForm } from './instanceform';
import { useInstanceWrite } from './instancewrite';
import { KeptDrains } from './keptdrains';

const instanceKey = (row: BrowseInstanceLine) => `${row.groupName}/${row.serviceName}/${row.clusterName}/${row.ip}:${row.port}/${row.ephemeral}`;

const address = (row: BrowseInstanceLine) => (row.ip.includes(':') ? `[${row.ip}]:${row.port}` : `${row.ip}:${row.port}`);

function OnOff({ row }: { row: BrowseInstanceLine }) {
  const t = useT();
  const change = useInstanceWrite(row);
  const toggle = (on: boolean) => {
    const action = on ? 'enable' : 'disable';
    const done = on ? t.instances.enabled(address(row)) : t.instances.disabled(address(row));
    change.run({ write: batchWrite(row.namespaceId, action, '', [row]), label: t.instances.actions[action], done });
  };
  return (
    <>
      <Switch checked={row.enabled} disabled={change.busy || row.kept || !row.may.includes('w')} onChange={toggle} label={t.instances.onOff(address(row))} />
      {change.dialog}
    </>
  );
}

// Shows an instance's state and, if it is unhealthy, the cause.
function InstanceState({ row }: { row: BrowseInstanceLine }) {
  const t = useT();
  const own = row.enabled ? row.weight <= 0 && t.instances.zeroWeight : row.kept ? t.instances.kept.state : t.instances.off;
  // A rollout has the last word: it can exclude an instance, or fall back to one that its client disabled.
  const excluded = row.effectiveWeight === undefined ? own : row.effectiveWeight === 0 && (own || t.instances.noShare);
  const state = (
    <span className="flex flex-wrap items-center gap-x-2.5">
      {!row.healthy && <State level="bad">{t.instances.unhealthy}</State>}
      {excluded ? (
        <State level="unknown" className="whitespace-normal!">
          {excluded}
        </State>
      ) : (
        row.healthy && <State level="ok">{t.instances.healthy}</State>
      )}
      <WhyInstance row={row} healthy={row.healthy && !excluded} />
    </span>
  );
  if (!row.cause) return state;
  const cause = t.instances.cause(row.cause);
  return (
    <span title={row.since ? t.instances.causeSince(cause, absolute(row.since)) : cause}>
      {state}
      <span className="line-clamp-3 text-xs wrap-anywhere text-fg-2">{cause}</span>
    </span>
  );
}

function columns(t: Dictionary, over: boolean, onEdit: (row: BrowseInstanceLine) => void, everywhere: boolean): Column<BrowseInstanceLine>[] {
  const service: Column<BrowseInstanceLine> = {
    key: 'serviceName',
    title: t.services.name,
    sortable: true,
    wide: true,
    cell: (row) => (
      <>
        <ServiceLink ns={row.namespaceId} group={row.groupName} service={row.serviceName} />
        <div className="text-xs text-fg-3">
          {everywhere && (
            <>
              <NamespaceName id={row.namespaceId} />
              {' › '}
            </>
          )}
          {row.groupName}
        </div>
      </>
    ),
  };
  return [
    {
      key: 'ip',
      title: t.instances.address,
      sortable: true,
      width: '11.5rem', // fits any IPv4 address with its port
      narrow: 'auto',
      cell: (row) => (
        <div className="max-md:min-w-28">
          <span className="font-mono text-xs font-medium wrap-anywhere">
            {address(row).replace(/:\d+$/, '')}
            <span className="whitespace-nowrap">:{row.port}</span>
          </span>
          {over && (
            <div className="md:hidden">
              <ServiceLink ns={row.namespaceId} group={row.groupName} service={row.serviceName} />
              {everywhere && (
                <div className="text-xs text-fg-3">
                  <NamespaceName id={row.namespaceId} />
                </div>
              )}
            </div>
          )}
          <div className="text-xs text-fg-3">
            {row.clusterName}
            {!row.ephemeral && ` · ${t.services.kinds.persistent}`}
          </div>
        </div>
      ),
    },
    ...(over ? [service] : []),
    { key: 'healthy', title: t.common.state, sortable: true, width: '13rem', narrow: '32%', cell: (row) => <InstanceState row={row} /> },
    { key: 'enabled', title: t.instances.on, width: '5.5rem', cell: (row) => <OnOff row={row} /> },
    {
      key: 'weight',
      title: t.instances.weight,
      sortable: true,
      wide: true,
      width: '6.5rem',
      align: 'end',
      cell: (row) => (
        <>
          {row.operator?.weight ? (
            <Tip text={t.instances.byOperator(number(row.client?.weight ?? 1, 2))}>
              <b tabIndex={0} className="font-semibold text-accent-text underline decoration-dotted underline-offset-4">
                {number(row.weight, 2)}
              </b>
            </Tip>
          ) : (
            number(row.weight, 2)
          )}
          {row.effectiveWeight !== undefined && row.effectiveWeight !== row.weight && (
            <span className="block text-xs whitespace-nowrap text-fg-2">{t.instances.effective(number(row.effectiveWeight, 2))}</span>
          )}
        </>
      ),
    },
    {
      key: 'metadata',
      title: t.services.metadata,
      wide: true,
      ...(over && { wider: true, width: '24%' }),
      cell: (row) => <MetadataChips map={row.metadata} marked={row.operator?.metadata ?? []} limit={over ? 2 : 3} />,
    },
    {
      key: 'lastBeat',
      title: t.instances.lastBeat,
      wide: true,
      width: '7rem',
      cell: (row) => (
        <span className="flex flex-col leading-tight">
          <Time at={row.lastBeat} />
          {row.clientId && row.ephemeral && (
            <Link to="/ns/$ns/clients/$name" params={{ ns: row.namespaceId, name: row.clientId }} className={`${linkLook} truncate text-xs`}>
              {t.instances.client}
            </Link>
          )}
        </span>
      ),
    },
    {
      key: 'actions',
      title: t.common.actions,
      quiet: true,
      width: '3.5rem',
      align: 'end',
      cell: (row) => (
        <IconButton
          label={row.may.includes('w') ? t.instances.edit(address(row)) : t.instances.look(address(row))}
          icon={row.may.includes('w') ? Pencil : Eye}
          onClick={() => onEdit(row)}
        />
      ),
    },
  ];
}

interface Props {
  ns: string;
  /** The service to list. If omitted, the table covers the whole namespace. */
  of?: { group: string; service: string };
  clusters?: string[];
  /** Shown after the filters. */
  actions?: ReactNode;
}

/** Lists the instances of one service or of all services, with operator actions. */
export function InstanceTable({ ns, of, clusters = [], actions }: Props) {
  const t = useT();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const [meta, setMeta] = useTyped(search.meta ?? '', (value) => change({ meta: value || undefined, page: undefined }));
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set());
  const [editing, setEditing] = useState<BrowseInstanceLine>();
  const [asking, setAsking] = useState<InstanceAsk>();
  const everywhere = !of && isEverywhere(search);
  const asked = {
    namespaceId: everywhere ? '' : ns,
    ...(of ? { serviceName: of.service, groupName: of.group } : {}),
    q: search.q,
    clusterName: search.cluster,
    health: search.health,
    enabled: search.enabled,
    metadata: search.meta,
    sort: search.sort,
    order: search.order,
    pageNo: page,
    pageSize: size,
  };
  const query = useQuery({ queryKey: namingKeys.instances(asked), queryFn: ({ signal }) => queryInstances(asked, signal), placeholderData: keepPreviousData });
  const rows = query.data?.pageItems.filter((row) => selected.has(instanceKey(row))) ?? [];
  const set = (name: string) => (event: { target: { value: string } }) => change({ [name]: event.target.value || undefined, page: undefined });
  const names = ['q', 'meta', 'cluster', 'health', 'enabled'];
  return (
    <>
      <KeptDrains ns={asked.namespaceId} of={of} />
      <div className="flex flex-wrap items-center gap-2 gutter border-b border-line py-3">
        <SearchInput data-filter label={of ? t.instances.findAddress : t.instances.find} value={q} onChange={setQ} className="w-full sm:w-64" />
        <SearchInput label={t.services.findMeta} value={meta} onChange={setMeta} className="w-full sm:w-52" />
        {clusters.length > 1 && (
          <Select aria-label={t.services.cluster} value={search.cluster ?? ''} onChange={set('cluster')} className="w-auto">
            <option value="">{t.instances.allClusters}</option>
            {clusters.map((cluster) => (
              <option key={cluster}>{cluster}</option>
            ))}
          </Select>
        )}
        <Select aria-label={t.instances.health} value={search.health ?? ''} onChange={set('health')} className="w-auto">
          <option value="">{t.instances.anyHealth}</option>
          <option value="healthy">{t.instances.healthy}</option>
          <option value="unhealthy">{t.instances.unhealthy}</option>
        </Select>
        <Select aria-label={t.instances.onOrOff} value={search.enabled ?? ''} onChange={set('enabled')} className="w-auto">
          <option value="">{t.instances.onOrOff}</option>
          <option value="true">{t.instances.on}</option>
          <option value="false">{t.instances.off}</option>
        </Select>
        {actions}
      </div>
      <Listing
        label={t.nav.instances}
        query={query}
        needs="naming"
        sample={of && { name: of.service, group: of.group }}
        columns={columns(t, !of, setEditing, everywhere)}
        rowKey={instanceKey}
        nameOf={address}
        filtered={names.some((name) => search[name])}
        onClear={() => change({ ...Object.fromEntries(names.map((name) => [name, undefined])), page: undefined })}
        sort={search.sort ? { by: search.sort, down: search.order === 'desc' } : undefined}
        onSort={({ by, down }) => change({ sort: by, order: down ? 'desc' : undefined, page: undefined })}
        selected={selected}
        onSelect={setSelected}
        empty={<Blank icon={Workflow} title={t.instances.none} text={t.instances.noneText} />}
      />
      {rows.length > 0 && <InstanceBar rows={rows} onAsk={setAsking} />}
      {asking && (
        <InstanceActions
          ns={'rows' in asking ? asking.rows[0]!.namespaceId : ns}
          ask={asking}
          onClose={() => setAsking(undefined)}
          onDone={() => {
            setAsking(undefined);
            setSelected(new Set());
          }}
        />
      )}
      {editing && <InstanceForm row={editing} onClose={() => setEditing(undefined)} />}
    </>
  );
}
