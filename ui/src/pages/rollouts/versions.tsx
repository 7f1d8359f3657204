import { Split } from 'lucide-react';
import { useState } from 'react';
import { guardOf, type Traffic } from '../../api/splits';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Card } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { Time } from '../../ui/time';
import { PlanLine } from './plans';
import { SplitActs } from './acts';
import { StartRollout } from './form';
import { GuardSummary } from './guard';
import { Ignoring, SplitNotes, SplitState, TrafficShares, useTraffic } from './parts';

const runs = (traffic: Traffic) => ['rising', 'steady', 'held'].includes(traffic.state);

function Body({ traffic, why, plans }: { traffic: Traffic; why: string | false; plans: boolean }) {
  const t = useT();
  const [starting, setStarting] = useState(false);
  const { split, state } = traffic;
  const count = traffic.chosen.instances + traffic.others.instances;
  return (
    <div className="flex flex-col gap-3 text-sm">
      {split && state !== 'none' && (
        <p className="flex flex-wrap items-center gap-x-3 gap-y-1">
          <span className="font-mono text-xs wrap-anywhere">{split.instances}</span>
          <span role="status">
            <SplitState traffic={traffic} />
          </span>
          <span className="text-fg-3 wrap-anywhere">
            {traffic.author} {traffic.modified && <Time at={traffic.modified} />}
          </span>
        </p>
      )}
      {count > 0 ? <TrafficShares traffic={traffic} /> : <p className="text-fg-2">{t.splits.noInstances}</p>}
      <SplitNotes traffic={traffic} />
      {runs(traffic) && <Ignoring traffic={traffic} />}
      {runs(traffic) && !split?.stopped?.reason && <GuardSummary kind="service" guard={guardOf(split)} />}
      {(state === 'all' || state === 'back') && (
        <p className="text-fg-2">{state === 'all' && traffic.split?.plan ? t.splits.swapped : t.splits.stands[state]}</p>
      )}
      {split?.enables && <p className="text-fg-2 wrap-anywhere">{t.splits.enables(split.enables)}</p>}
      {plans && traffic.plans.map((plan) => <PlanLine key={plan.id} of={traffic} plan={plan} why={why} />)}
      <div className="flex flex-wrap gap-2">
        {!runs(traffic) && (
          <Button writes icon={Split} why={why || (count === 0 && t.splits.noInstances)} onClick={() => setStarting(true)}>
            {t.splits.start}
          </Button>
        )}
        <SplitActs traffic={traffic} why={why} />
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
    <Card title={t.splits.versions}>
      <Loaded query={query} rows={2}>
        {(traffic) => <Body traffic={traffic} why={why} plans={plans} />}
      </Loaded>
    </Card>
  );
}
