import { Crosshair } from 'lucide-react';
import type { GovernanceTopologyEdge, GovernanceTopologyNode, GovernanceTopologyView } from '../../api/generated';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { number } from '../../lib/time';
import { IconButton } from '../../ui/button';
import { ServiceLink } from '../../ui/link';
import { Name } from '../../ui/name';
import { Badge, State } from '../../ui/status';
import { Table } from '../../ui/table';
import { facts, levelOf, nameOf } from './words';

const shown = 12; // neighbors listed per node; the rest are only counted

function Ends({
  t,
  label,
  edges,
  end,
  names,
}: {
  t: Dictionary;
  label: string;
  edges: GovernanceTopologyEdge[];
  end: 'from' | 'to';
  names: Map<string, string>;
}) {
  if (!edges.length) return <span className="text-fg-3">–</span>;
  return (
    <ul aria-label={label} className="py-0.5">
      {edges.slice(0, shown).map((edge) => (
        <li key={edge[end]} className="wrap-anywhere">
          <Name>{names.get(edge[end]) ?? ''}</Name> {edge.subscribers > 1 && <span className="text-fg-3 tabular-nums">×{number(edge.subscribers)}</span>}{' '}
          {edge.inferred && <span className="text-xs text-fg-3">{t.topology.inferred}</span>}
          {edge.denied && <Badge level={edge.denied === 'enforce' ? 'bad' : 'warn'}>{t.intentions.denied[edge.denied]}</Badge>}
        </li>
      ))}
      {edges.length > shown && <li className="text-fg-3">{t.topology.more(edges.length - shown)}</li>}
    </ul>
  );
}

/** Presents the dependency graph as a list. */
export function NodeList({
  ns,
  data,
  fits,
  onFocus,
}: {
  ns: string;
  data: GovernanceTopologyView;
  fits: (node: GovernanceTopologyNode) => boolean;
  onFocus: (id: string) => void;
}) {
  const t = useT();
  const names = new Map(data.nodes.map((node) => [node.id, nameOf(t, node, data.nodes)]));
  return (
    <Table
      label={t.nav.topology}
      rows={data.nodes.filter(fits)}
      rowKey={(node) => node.id}
      columns={[
        {
          key: 'name',
          title: t.common.name,
          cell: (node) => (
            <span className="block min-w-28 py-0.5 font-medium wrap-anywhere">
              {node.kind === 'service' ? <ServiceLink ns={ns} group={node.groupName} service={node.name} /> : <Name>{nameOf(t, node)}</Name>}
              {node.groupName && <span className="block text-xs font-normal text-fg-3">{node.groupName}</span>}
            </span>
          ),
        },
        { key: 'state', title: t.common.state, width: '14rem', wide: true, cell: (node) => <State level={levelOf(node)}>{facts(t, node)}</State> },
        {
          key: 'by',
          title: t.topology.usedBy,
          width: '25%',
          cell: (node) => <Ends t={t} label={t.topology.usedBy} end="from" names={names} edges={data.edges.filter((edge) => edge.to === node.id)} />,
        },
        {
          key: 'uses',
          title: t.topology.uses,
          width: '25%',
          cell: (node) => <Ends t={t} label={t.topology.uses} end="to" names={names} edges={data.edges.filter((edge) => edge.from === node.id)} />,
        },
        {
          key: 'focus',
          title: t.topology.focus,
          quiet: true,
          width: '3.5rem',
          align: 'end',
          cell: (node) =>
            node.kind !== 'rest' && <IconButton label={t.topology.focusOn(names.get(node.id)!)} icon={Crosshair} onClick={() => onFocus(node.id)} />,
        },
      ]}
    />
  );
}
