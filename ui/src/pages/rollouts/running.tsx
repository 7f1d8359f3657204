import { useQuery } from '@tanstack/react-query';
import { listSplits, splitKeys, type Traffic } from '../../api/splits';
import { NamespaceName } from '../../app/namespace';
import { may, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { ServiceLink } from '../../ui/link';
import { Badge } from '../../ui/status';
import { usePolling } from '../services/catalogparts';
import { PlanLine } from './plans';
import { SplitActs } from './acts';
import { SplitNotes, SplitState, TrafficShares } from './parts';

/** Reports whether a rollout has finished at 0% or 100%. A rollback by its guard does not count as finished. */
export const rests = ({ state, split, plans }: Traffic) => plans.length === 0 && (state === 'all' || (state === 'back' && !split?.stopped?.reason));

export function useSplits(ns: string) {
  const me = useMe();
  const enabled = useServer().modules.naming && (ns === '' || may(me, ns, 'naming', 'r'));
  return useQuery({ queryKey: splitKeys.list(ns), queryFn: () => listSplits(ns), enabled, refetchInterval: usePolling() });
}

export function Rollout({ traffic, ns }: { traffic: Traffic; ns: string }) {
  const t = useT();
  const why = !may(useMe(), traffic.namespaceId, 'naming', 'w') && t.configs.mayNot;
  return (
    <li className="gutter flex flex-col gap-2 py-2.5 text-sm">
      <div className="flex flex-wrap items-center gap-x-3 gap-y-2">
        <ServiceLink ns={traffic.namespaceId} group={traffic.groupName} service={traffic.serviceName} tab="traffic" className="font-medium" />
        {!ns && (
          <Badge>
            <NamespaceName id={traffic.namespaceId} />
          </Badge>
        )}
        <SplitState traffic={traffic} />
        {traffic.state !== 'none' && (
          <div className="flex flex-wrap gap-2 sm:ml-auto">
            <SplitActs traffic={traffic} why={why} />
          </div>
        )}
      </div>
      <TrafficShares traffic={traffic} />
      <SplitNotes traffic={traffic} />
      {traffic.plans.map((plan) => (
        <PlanLine key={plan.id} of={traffic} plan={plan} why={why} />
      ))}
    </li>
  );
}

export const keyOf = (traffic: Traffic) => [traffic.namespaceId, traffic.groupName, traffic.serviceName].join('\n');

/** Renders the running service rollouts and plans as list items. An empty ns selects all namespaces. */
export function ServiceRollouts({ ns }: { ns: string }) {
  return (
    useSplits(ns)
      .data?.pageItems.filter((one) => !rests(one))
      .map((one) => <Rollout key={keyOf(one)} traffic={one} ns={ns} />) ?? null
  );
}
