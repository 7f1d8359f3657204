import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Crosshair } from 'lucide-react';
import type { GovernanceTopologyView } from '../../api/generated';
import { namingKeys, queryServices } from '../../api/naming';
import { useAddress, usePath } from '../../app/query';
import { useT } from '../../i18n';
import { shortenNames } from '../../lib/shorten';
import { Button } from '../../ui/button';
import { distinctName } from './words';

const offered = 6;
const maxLabel = 32; // characters
export const crowded = 40; // above this node count, labels are unreadable in the full graph

/** Returns the services with the most callers, in descending order. */
export function busiest(data: GovernanceTopologyView) {
  const callers = new Map<string, number>();
  for (const edge of data.edges) callers.set(edge.to, (callers.get(edge.to) ?? 0) + 1);
  return data.nodes
    .filter((node) => node.kind === 'service' && callers.has(node.id))
    .sort((a, b) => callers.get(b.id)! - callers.get(a.id)!)
    .slice(0, 4);
}

/** Entry points into a large graph: the services that match the search, drawn or not, or else the most used services. */
export function Shortcuts({ data, onFocus }: { data: GovernanceTopologyView; onFocus: (id: string) => void }) {
  const t = useT();
  const [{ q = '', focus, groupBy }] = useAddress();
  const asked = { namespaceId: usePath().ns, q, pageNo: 1, pageSize: offered };
  const found = useQuery({
    queryKey: namingKeys.services(asked),
    queryFn: ({ signal }) => queryServices(asked, signal),
    enabled: Boolean(q),
    placeholderData: keepPreviousData,
  });
  const matches = found.data?.pageItems.map((row) => ({ id: `service:${row.groupName}@@${row.serviceName}`, name: row.serviceName, groupName: row.groupName }));
  const all = q ? matches : !focus && data.nodes.length > crowded && busiest(data);
  if (!all || all.length === 0 || groupBy === 'group') return null;
  const names = all.map((one) => distinctName(one, all));
  const labels = shortenNames(names, (text) => text.length <= maxLabel);
  return (
    <div className="flex flex-wrap items-center gap-2 text-sm text-fg-2">
      {q ? t.usage.matches : t.usage.busiest}
      {all.map((one, i) => (
        <Button key={one.id} icon={Crosshair} title={`${one.groupName} › ${one.name}`} onClick={() => onFocus(one.id)}>
          {labels.get(names[i]!)}
        </Button>
      ))}
    </div>
  );
}
