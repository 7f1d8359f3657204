import { Split } from 'lucide-react';
import { useState } from 'react';
import type { RolloutTraffic } from '../../api/generated';
import { guardOf } from '../../api/servicerollouts';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Card } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { Time } from '../../ui/time';
import { PlanLine } from './plans';
import { ServiceRolloutActions } from './actions';
import { StartRollout } from './form';
import { GuardSummary } from './guard';
import { Ignoring, ServiceRolloutNotes, ServiceRolloutState, TrafficShares, useTraffic } from './parts';

const runs = (traffic: RolloutTraffic) => ['rising', 'steady', 'held'].includes(traffic.state);

function Body({ traffic, why, plans }: { traffic: RolloutTraffic; why: string | false; plans: boolean }) {
  const t = useT();
  const [starting, setStarting] = useState(false);
  const { split: rollout, state } = traffic;
  const count = traffic.chosen.instances + traffic.others.instances;
  return (
    <div className="flex flex-col gap-3 text-sm">
      {rollout && state !== 'none' && (
        <p className="flex flex-wrap items-center gap-x-3 gap-y-1">
          <span className="font-mono text-xs wrap-anywhere">{rollout.instances}</span>
          <span role="status">
            <ServiceRolloutState traffic={traffic} />
          </span>
          <span className="text-fg-3 wrap-anywhere">
            {traffic.author} {traffic.modified && <Time at={traffic.modified} />}
          </span>
        </p>
      )}
      {count > 0 ? <TrafficShares traffic={traffic} /> : <p className="text-fg-2">{t.serviceRollouts.noInstances}</p>}
      <ServiceRolloutNotes traffic={traffic} />
      {runs(traffic) && <Ignoring traffic={traffic} />}
      {runs(traffic) && !rollout?.stopped?.reason && <GuardSummary kind="service" guard={guardOf(rollout)} />}
      {(state === 'all' || state === 'back') && (
        <p className="text-fg-2">{state === 'all' && traffic.split?.plan ? t.serviceRollouts.swapped : t.serviceRollouts.stands[state]}</p>
      )}
      {rollout?.enables && <p className="text-fg-2 wrap-anywhere">{t.serviceRollouts.enables(rollout.enables)}</p>}
      {plans && traffic.plans.map((plan) => <PlanLine key={plan.id} of={traffic} plan={plan} why={why} />)}
      <div className="flex flex-wrap gap-2">
        {!runs(traffic) && (
          <Button writes icon={Split} why={why || (count === 0 && t.serviceRollouts.noInstances)} onClick={() => setStarting(true)}>
            {t.serviceRollouts.start}
          </Button>
        )}
        <ServiceRolloutActions traffic={traffic} why={why} />
      </div>
      {starting && <StartRollout traffic={traffic} onClose={() => setStarting(false)} />}
    </div>
  );
}

/** Shows the current service's versions with their traffic percentages, and its running rollouts. */
export function Versions({ why, plans = true }: { why: string | false; plans?: boolean }) {
  const t = useT();
  const query = useTraffic();
  return (
    <Card title={t.serviceRollouts.versions}>
      <Loaded query={query} rows={2}>
        {(traffic) => <Body traffic={traffic} why={why} plans={plans} />}
      </Loaded>
    </Card>
  );
}
