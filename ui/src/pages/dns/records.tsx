import { useNavigate } from '@tanstack/react-router';
import { Ellipsis, Pencil, Search, Trash2 } from 'lucide-react';
import { useMemo } from 'react';
import type { Zone } from '../../api/dns';
import type { DomainsRecordView } from '../../api/generated';
import { NamespaceName } from '../../app/namespace';
import { useAddress, usePaging, useTyped } from '../../app/query';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { SearchInput, Select } from '../../ui/field';
import { ServiceLink } from '../../ui/link';
import { Menu, MenuItem, MenuLine } from '../../ui/menu';
import { Pager } from '../../ui/pager';
import { NoMatch } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { useDnsState } from './state';
import { fullName, matches, recordTypes, splitValue } from './values';

const { compare } = new Intl.Collator('en', { numeric: true });
const byName = (a: DomainsRecordView, b: DomainsRecordView) =>
  Number(b.name === '@') - Number(a.name === '@') || compare(a.name, b.name) || compare(a.type, b.type) || compare(a.value, b.value);

function Alias({ value }: { value: string }) {
  const [ns = '', group = '', service = ''] = splitValue('SERVICE', value);
  return (
    <div className="flex flex-wrap gap-x-2 font-mono">
      <ServiceLink ns={ns} group={group} service={service} />
      <div className="text-fg-3">
        <NamespaceName id={ns} /> / {group}
      </div>
    </div>
  );
}

// Shows a record's fully qualified name, with the part before the zone in bold.
function Name({ name, zone }: { name: string; zone: string }) {
  const full = fullName(name, zone);
  const own = full === zone ? full : full.slice(0, -zone.length - 1);
  return (
    <>
      <span className="font-semibold">{own}</span>
      <span className="text-fg-3">{full.slice(own.length)}</span>
    </>
  );
}

// Shows a record's value together with its weight, networks and health check, because a phone has no room for more
// columns.
function Value({ record: { type, value, weight, networks, check, failing, cause } }: { record: DomainsRecordView }) {
  const t = useT();
  return (
    <div className="flex flex-wrap items-center gap-x-3 gap-y-0.5 text-xs wrap-anywhere">
      {type === 'SERVICE' ? <Alias value={value} /> : <span className="line-clamp-3 font-mono">{value}</span>}
      <span className="whitespace-nowrap text-fg-2 md:hidden">{t.dns.weighted(weight)}</span>
      {weight === 0 && <Badge level="warn">{t.dns.unanswered}</Badge>}
      {networks && <span className="text-fg-2">{t.dns.onlyFor(networks.join(', '))}</span>}
      {check && (
        <State level={failing ? 'bad' : cause ? 'unknown' : 'ok'}>
          <span className="whitespace-normal">{failing ? t.dns.fails(check) : t.dns.checkedBy(check)}</span>
        </State>
      )}
      {cause && <span className={`w-full ${failing ? 'text-bad' : 'text-fg-3'}`}>{t.instances.cause(cause)}</span>}
    </div>
  );
}

interface Props {
  zone: Zone;
  onEdit: (record: DomainsRecordView) => void;
  onDelete: (record: DomainsRecordView) => void;
}

function useColumns({ zone, onEdit, onDelete }: Props): Column<DomainsRecordView>[] {
  const t = useT();
  const navigate = useNavigate();
  const enabled = useDnsState()?.enabled;
  const lookUp = ({ name, type }: DomainsRecordView) =>
    void navigate({ to: '/dns', search: { name: fullName(name, zone.name), type: type === 'SERVICE' ? 'A' : type } });
  const actions = (record: DomainsRecordView) => (
    <Menu
      trigger={
        <IconButton label={t.configs.actionsOf(`${record.name} ${record.type} ${record.value.slice(0, 60)}`)} icon={Ellipsis} className="align-middle" />
      }
    >
      <MenuItem icon={Pencil} onSelect={() => onEdit(record)}>
        {t.common.edit}
      </MenuItem>
      {enabled && (
        <MenuItem icon={Search} onSelect={() => lookUp(record)}>
          {t.dns.lookUp}
        </MenuItem>
      )}
      <MenuLine />
      <MenuItem danger icon={Trash2} onSelect={() => onDelete(record)}>
        {t.common.delete}
      </MenuItem>
    </Menu>
  );
  return [
    {
      key: 'name',
      title: t.common.name,
      width: '26%',
      narrow: '30%',
      cell: ({ name, type }) => (
        <div className="font-mono text-xs wrap-anywhere">
          <Name name={name} zone={zone.name} />
          <span className="block text-fg-3 md:hidden">{type}</span>
        </div>
      ),
    },
    { key: 'type', title: t.dns.type, width: '6rem', wide: true, cell: ({ type }) => <span className="font-mono text-xs">{type}</span> },
    { key: 'value', title: t.common.value, cell: (record) => <Value record={record} /> },
    {
      key: 'ttl',
      title: t.dns.ttl,
      width: '6rem',
      wide: true,
      align: 'end',
      cell: ({ ttl }) => (ttl === undefined ? <span className="text-fg-3">{number(zone.ttl)}</span> : number(ttl)),
    },
    { key: 'weight', title: t.dns.weight, width: '6rem', wide: true, align: 'end', cell: ({ weight }) => weight },
    { key: 'actions', title: t.common.actions, quiet: true, width: '4rem', narrow: '1%', align: 'end', cell: actions },
  ];
}

/** The records of a zone, filtered and paged in the browser. */
export function Records(props: Props) {
  const { zone } = props;
  const t = useT();
  const columns = useColumns(props);
  const [{ q = '', type = '', failing }, change] = useAddress();
  const [typed, setTyped] = useTyped(q, (value) => change({ q: value, page: undefined }));
  const { page: asked, size, go } = usePaging();
  const sorted = useMemo(() => zone.records.toSorted(byName), [zone.records]);
  const rows = useMemo(
    () => sorted.filter((one) => (!type || one.type === type) && (!failing || one.failing) && matches(one, zone.name, q)),
    [sorted, zone.name, q, type, failing],
  );
  const page = Math.min(asked, Math.ceil(rows.length / size));
  return (
    <>
      <div className="gutter flex flex-wrap items-center gap-3 border-b border-line py-3">
        <SearchInput data-filter label={t.dns.find} value={typed} onChange={setTyped} className="w-full sm:w-72" />
        <Select aria-label={t.dns.type} className="w-auto" value={type} onChange={(event) => change({ type: event.target.value, page: undefined })}>
          <option value="">{t.dns.allTypes}</option>
          {recordTypes.map((one) => (
            <option key={one} className="font-mono">
              {one}
            </option>
          ))}
        </Select>
        <Checkbox label={t.dns.onlyFailing} checked={Boolean(failing)} onChange={(on) => change({ failing: on ? '1' : undefined, page: undefined })} />
      </div>
      {rows.length ? (
        <>
          <Table label={t.dns.records} rows={rows.slice((page - 1) * size, page * size)} rowKey={(record) => record.id} columns={columns} />
          <Pager page={page} size={size} sizes={[20, 50, 100]} total={rows.length} onChange={go} />
        </>
      ) : (
        <NoMatch onClear={() => change({ q: undefined, type: undefined, failing: undefined })} />
      )}
    </>
  );
}
