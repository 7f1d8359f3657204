import { Trash2 } from 'lucide-react';
import type { BrowseServiceLine } from '../../api/generated';
import { NamespaceName } from '../../app/namespace';
import type { Dictionary } from '../../i18n/dictionary';
import { number } from '../../lib/time';
import { IconButton } from '../../ui/button';
import { ServiceLink } from '../../ui/link';
import { Badge, Share } from '../../ui/status';
import type { Column } from '../../ui/table';
import { LifecycleBadge } from './catalogparts';
import { Budget, Days, percent } from './slaparts';
import { isOffline, levelOf, Protected, StateOf, totalOf } from './health';

export const views = ['state', 'owners', 'sla'] as const;
export type View = (typeof views)[number];

/** At this burn rate, one hour consumes 2% of a 30-day error budget. */
const fastBurn = 14.4;

const none = <span className="text-fg-3">–</span>;

function marks(t: Dictionary, { card: entry, instances }: BrowseServiceLine) {
  return (
    entry && (
      <div className="flex flex-wrap gap-1 py-1">
        <LifecycleBadge lifecycle={entry.lifecycle} />
        {entry.usesDeprecated && (
          <Badge level="warn" title={entry.usesDeprecated.join(', ')}>
            {t.catalog.marks.uses}
          </Badge>
        )}
        {entry.stillCalled && <Badge level="warn">{t.catalog.marks.called}</Badge>}
        {entry.lifecycle === 'retired' && instances > 0 && <Badge level="bad">{t.catalog.marks.registered}</Badge>}
      </div>
    )
  );
}

/** Returns the columns of the service list for a view. The state view omits the owner column if no row has an owner. */
export function columns(
  t: Dictionary,
  view: View,
  everywhere: boolean,
  hasOwners: boolean,
  onDelete: (row: BrowseServiceLine) => void,
): Column<BrowseServiceLine>[] {
  const { fields } = t.catalog;
  const name: Column<BrowseServiceLine> = {
    key: 'serviceName',
    title: t.services.name,
    sortable: true,
    cell: (row) => (
      <div className="min-w-28 py-0.5">
        <ServiceLink ns={row.namespaceId} group={row.groupName} service={row.serviceName} className="font-medium" />
        {everywhere && (
          <div className="text-xs wrap-anywhere text-fg-3">
            <NamespaceName id={row.namespaceId} />
          </div>
        )}
        <div className={`line-clamp-2 text-xs wrap-anywhere text-fg-3 ${view === 'state' ? 'md:hidden' : ''}`}>
          {[row.groupName !== 'DEFAULT_GROUP' && row.groupName, view === 'owners' && row.card?.description].filter(Boolean).join(' · ')}
        </div>
      </div>
    ),
  };
  const state: Column<BrowseServiceLine> = {
    key: 'state',
    title: t.common.state,
    width: '8.5rem',
    narrow: '6rem',
    cell: (row) => (
      <span className="flex flex-wrap items-center gap-x-1.5 gap-y-1 py-1">
        <StateOf row={row} />
        {view !== 'state' && row.expected > 0 && (
          <span className="text-xs text-fg-3 tabular-nums">
            {row.serving}/{totalOf(row)}
          </span>
        )}
        <Protected row={row} />
        {isOffline(row) && <Badge level="bad">{t.services.offline}</Badge>}
        {row.disabled > 0 && <Badge level="info">{t.services.disabled(row.disabled)}</Badge>}
        {view === 'state' && row.instances > 0 && row.kind === 'persistent' && <Badge>{t.services.kinds.persistent}</Badge>}
      </span>
    ),
  };
  const owner: Column<BrowseServiceLine> = {
    key: 'owner',
    title: fields.owner,
    sortable: true,
    wide: true,
    width: '13%',
    cell: ({ card: entry }) => <span className="wrap-anywhere">{[entry?.owner, entry?.team].filter(Boolean).join(' · ') || none}</span>,
  };
  const sla: Column<BrowseServiceLine> = {
    key: 'sla',
    title: t.sla.title,
    sortable: true,
    wide: true,
    width: '6rem',
    align: 'end',
    cell: (row) => <span className={row.sla && row.sla.budgetLeft < 0 ? 'text-bad' : undefined}>{percent(row.sla?.availability ?? null)}</span>,
  };
  if (view === 'owners') {
    return [
      name,
      { ...owner, width: '16%' },
      {
        key: 'tags',
        title: fields.tags,
        width: '15%',
        wide: true,
        cell: ({ card: entry }) => <span className="line-clamp-2 text-xs wrap-anywhere text-fg-2">{entry?.tags?.join(', ')}</span>,
      },
      {
        key: 'criticality',
        title: fields.criticality,
        width: '6.5rem',
        wide: true,
        cell: ({ card: entry }) => (entry?.criticality ? t.catalog.criticalities[entry.criticality] : none),
      },
      { key: 'lifecycle', title: fields.lifecycle, width: '11rem', cell: (row) => marks(t, row) },
      { ...state, wide: true },
    ];
  }
  if (view === 'sla') {
    return [
      name,
      state,
      { key: 'days', title: t.sla.lastDays(30), width: '18%', wide: true, cell: (row) => row.sla && <Days of={row.sla} className="h-5" /> },
      { ...sla, title: t.sla.availability, width: '7.5rem' },
      { key: 'target', title: t.sla.objective, width: '6rem', wider: true, align: 'end', cell: (row) => percent(row.sla?.objective.target ?? null) },
      {
        key: 'budget',
        title: t.sla.budget,
        width: '9rem',
        narrow: '5.5rem',
        cell: (row) => (row.sla?.observedSeconds ? <Budget left={row.sla.budgetLeft} /> : none),
      },
      {
        key: 'burn',
        title: t.sla.burn,
        width: '6rem',
        wide: true,
        align: 'end',
        cell: ({ sla: { burnRate = 0 } = {} }) =>
          burnRate ? <Badge level={burnRate >= fastBurn ? 'bad' : burnRate > 1 ? 'warn' : 'unknown'}>{number(burnRate, 1)}×</Badge> : none,
      },
    ];
  }
  return [
    name,
    {
      key: 'groupName',
      title: t.common.group,
      sortable: true,
      wide: true,
      width: '9.5rem',
      cell: (row) => <span className="wrap-anywhere">{row.groupName}</span>,
    },
    state,
    {
      key: 'healthy',
      title: t.services.serving,
      sortable: true,
      width: '8.5rem',
      narrow: '5rem',
      cell: (row) => (row.expected ? <Share part={row.serving} whole={totalOf(row)} level={levelOf(row)} /> : none),
    },
    ...(hasOwners ? [owner] : []),
    sla,
    { key: 'subscribers', title: t.services.subscribers, sortable: true, wide: true, width: '9rem', align: 'end', cell: (row) => number(row.subscribers) },
    {
      key: 'actions',
      title: t.common.actions,
      quiet: true,
      width: '3.5rem',
      align: 'end',
      cell: (row) =>
        row.may.includes('w') &&
        row.registered &&
        row.instances === 0 && <IconButton label={t.services.deleteOf(row.serviceName)} icon={Trash2} onClick={() => onDelete(row)} />,
    },
  ];
}
