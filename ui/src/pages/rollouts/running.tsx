import { useQuery } from '@tanstack/react-query';
import type { RolloutTraffic } from '../../api/generated';
import { listServiceRollouts, serviceRolloutKeys } from '../../api/servicerollouts';
import { NamespaceName } from '../../app/namespace';
import { may, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { ServiceLink } from '../../ui/link';
import { Badge } from '../../ui/status';
import { usePolling } from '../services/catalogparts';
import { PlanLine } from './plans';
import { ServiceRolloutActions } from './actions';
import { ServiceRolloutNotes, ServiceRolloutState, TrafficShares } from './parts';

/** Reports whether a rollout has finished at 0% or 100%. A rollback by its guard does not count as finished. */
export const rests = ({ state, split: rollout, plans }: RolloutTraffic) =>
  plans.length === 0 && (state === 'all' || (state === 'back' && !rollout?.stopped?.reason));

export function useServiceRollouts(ns: string) {
  const me = useMe();
  const enabled = useServer().modules.naming && (ns === '' || may(me, ns, 'naming', 'r'));
  return useQuery({ queryKey: serviceRolloutKeys.list(ns), queryFn: () => listServiceRollouts(ns), enabled, refetchInterval: usePolling() });
}

export function Rollout({ traffic, ns }: { traffic: RolloutTraffic; ns: string }) {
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
        <ServiceRolloutState traffic={traffic} />
        {traffic.state !== 'none' && (
          <div className="flex flex-wrap gap-2 sm:ml-auto">
            <ServiceRolloutActions traffic={traffic} why={why} />
          </div>
        )}
      </div>
      <TrafficShares traffic={traffic} />
      <ServiceRolloutNotes traffic={traffic} />
      {traffic.plans.map((plan) => (
        <PlanLine key={plan.id} of={traffic} plan={plan} why={why} />
      ))}
    </li>
  );
}

export const keyOf = (traffic: RolloutTraffic) => [traffic.namespaceId, traffic.groupName, traffic.serviceName].join('\n');

/** Renders the running service rollouts and plans as list items. An empty ns selects all namespaces. */
export function ServiceRollouts({ ns }: { ns: string }) {
  return (
    useServiceRollouts(ns)
      .data?.pageItems.filter((one) => !rests(one))
      .map((one) => <Rollout key={keyOf(one)} traffic={one} ns={ns} />) ?? null
  );
}
