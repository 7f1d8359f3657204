import { useQuery } from '@tanstack/react-query';
import { MapPin, TrendingDown, Undo2 } from 'lucide-react';
import { useState } from 'react';
import type { ServiceRef } from '../../api/catalog';
import type { RolloutPlan } from '../../api/generated';
import { listPlans, trafficKeys, undoPlan } from '../../api/traffic';
import { CheckField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Card } from '../../ui/page';
import { Progress } from '../../ui/progress';
import { Loaded, Strip } from '../../ui/states';
import { State } from '../../ui/status';
import { Time } from '../../ui/time';
import { useServiceRef, usePolling } from '../services/catalogparts';
import { Warnings } from '../preview/effect';
import { PreviewDialog } from '../preview/preview';
import { isUnsafe, refOf, useServiceRolloutWrite } from './parts';
import { DrainForm, Targets } from './planform';

const icons = { drain: TrendingDown, zone: MapPin };
const runs = (plan: RolloutPlan) => plan.state !== 'done' && plan.state !== 'undone';

function UndoForm({ of, plan, onClose }: { of: ServiceRef; plan: RolloutPlan; onClose: () => void }) {
  const t = useT();
  const ref = refOf(of);
  const form = useForm({ initial: { force: false } });
  const { force } = form.values;
  const write = useServiceRolloutWrite(ref, form, undoPlan({ ...ref, id: plan.id, force }), onClose);
  return (
    <PreviewDialog
      form={form}
      write={write}
      size="medium"
      onClose={onClose}
      title={t.plans.undoTitle(plan.id)}
      description={t.plans.undoText}
      submit={t.plans.undo}
      after={(force || isUnsafe(write.preview.error ?? form.error)) && <CheckField form={form} name="force" label={t.plans.force} />}
    />
  );
}

/** Shows a running rollout plan on one line. */
export function PlanLine({ of, plan, why }: { of: ServiceRef; plan: RolloutPlan; why: string | false }) {
  const t = useT();
  const [undoing, setUndoing] = useState(false);
  return (
    <>
      <div className="flex flex-wrap items-center gap-x-3 gap-y-1">
        <span className="wrap-anywhere">
          {t.plans.kinds[plan.kind]} <span className="font-mono text-xs text-fg-2">{plan.instances}</span>
        </span>
        <State level={plan.held ? 'warn' : 'info'}>{t.plans.states[plan.state]}</State>
        {plan.state !== 'undoing' && (
          <Button writes icon={Undo2} why={why} className="sm:ml-auto" onClick={() => setUndoing(true)}>
            {t.plans.undo}
          </Button>
        )}
      </div>
      {plan.held && <Strip>{t.plans.held[plan.held]}</Strip>}
      <Warnings warnings={plan.warnings} />
      {undoing && <UndoForm of={of} plan={plan} onClose={() => setUndoing(false)} />}
    </>
  );
}

function PlanCard({ plan, why }: { plan: RolloutPlan; why: string | false }) {
  const t = useT();
  const ref = useServiceRef();
  const [undoing, setUndoing] = useState(false);
  const { subscribers, pending, addresses = [], silentNodes } = plan.delivery;
  const stands = plan.state !== 'undoing' && plan.state !== 'undone';
  return (
    <Card
      title={
        <span className="wrap-anywhere">
          #{plan.id} {t.plans.kinds[plan.kind]} <span className="font-mono text-xs font-normal text-fg-2">{plan.instances}</span>
        </span>
      }
      actions={
        stands && (
          <Button writes icon={Undo2} why={why} onClick={() => setUndoing(true)}>
            {t.plans.undo}
          </Button>
        )
      }
    >
      <div className="flex flex-col gap-3 text-sm">
        <div className="flex flex-wrap gap-x-4 gap-y-1">
          <span role="status">
            <State level={plan.held ? 'warn' : runs(plan) ? 'info' : stands ? 'ok' : 'unknown'}>{t.plans.states[plan.state]}</State>
          </span>
          {subscribers > 0 && <span>{t.plans.acknowledged(subscribers - pending, subscribers)}</span>}
          <span className="text-fg-3 wrap-anywhere">
            {plan.author} <Time at={plan.started} />
          </span>
        </div>
        {stands && runs(plan) && <Progress done={plan.step} of={plan.steps + Number(plan.targets.some((one) => !one.up))} />}
        {plan.held && <Strip>{t.plans.held[plan.held]}</Strip>}
        {stands && pending > 0 && <Strip>{t.plans.pending(addresses.join(', '))}</Strip>}
        {stands && silentNodes && <Strip>{t.plans.silent}</Strip>}
        {stands && runs(plan) && <Warnings warnings={plan.warnings} />}
        <Targets plan={plan} />
      </div>
      {undoing && <UndoForm of={ref} plan={plan} onClose={() => setUndoing(false)} />}
    </Card>
  );
}

/** The rollout plans of the current service. why is the reason that the user cannot change them, or false. */
export function PlansTab({ why }: { why: string | false }) {
  const t = useT();
  const ref = useServiceRef();
  const polling = usePolling();
  const [kind, setKind] = useState<keyof typeof icons>();
  const query = useQuery({
    queryKey: trafficKeys.of('plans', ref),
    queryFn: () => listPlans(ref),
    refetchInterval: ({ state }) => (polling && state.data?.some(runs) ? 1000 : polling),
  });
  return (
    <div className="flex flex-col gap-4">
      <div className="flex flex-wrap gap-2">
        {(['drain', 'zone'] as const).map((one) => (
          <Button key={one} writes icon={icons[one]} why={why} onClick={() => setKind(one)}>
            {t.plans.kinds[one]}
          </Button>
        ))}
      </div>
      <Loaded query={query}>
        {(plans) =>
          plans.length ? plans.map((plan) => <PlanCard key={plan.id} plan={plan} why={why} />) : <p className="text-sm text-fg-2">{t.plans.noneText}</p>
        }
      </Loaded>
      {kind && <DrainForm kind={kind} onClose={() => setKind(undefined)} />}
    </div>
  );
}
