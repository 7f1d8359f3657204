import { CheckCheck, Pause, TrendingUp, Undo2, X } from 'lucide-react';
import { useState } from 'react';
import { ApiError } from '../../api/errors';
import type { RolloutTraffic } from '../../api/generated';
import { endServiceRollout, saveServiceRollout, stopServiceRollout } from '../../api/servicerollouts';
import { CheckField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Strip } from '../../ui/states';
import { PreviewDialog } from '../preview/preview';
import { AdjustRollout } from './form';
import { refOf, useServiceRolloutWrite } from './parts';

type Action = 'adjust' | 'hold' | 'all' | 'back' | 'end';

const icons = { adjust: TrendingUp, hold: Pause, all: CheckCheck, back: Undo2, end: X };
const offered: Record<RolloutTraffic['state'], Action[]> = {
  none: ['end'],
  rising: ['hold', 'all', 'back'],
  steady: ['adjust', 'all', 'back'],
  held: ['adjust', 'all', 'back'],
  all: ['back', 'end'],
  back: ['adjust', 'end'],
};

function Confirm({ traffic, action, onClose }: { traffic: RolloutTraffic; action: Exclude<Action, 'adjust'>; onClose: () => void }) {
  const t = useT();
  const ref = refOf(traffic);
  const form = useForm({ initial: { force: false, accepted: false } });
  const { force, accepted } = form.values; // accepted: the user accepts that the rolled-back version receives traffic
  // Stopping is always allowed. The server rejects the other actions if the guard or another user has changed the
  // rollout.
  const [revision] = useState(traffic.state === 'rising' ? undefined : traffic.revision);
  const request =
    action === 'all'
      ? saveServiceRollout({ ...ref, revision, share: 100 })
      : action === 'end'
        ? endServiceRollout({ ...ref, revision, force: true })
        : stopServiceRollout(action, ref);
  // Only the dry run is always forced, so that it shows who gets the traffic instead of failing.
  const write = useServiceRolloutWrite(ref, form, request, onClose, () => (action === 'end' ? { force: force || accepted } : {}));
  const rejected = (key: string) => form.error instanceof ApiError && form.error.key === key;
  const needed = rejected('split_needed');
  const warned = write.effects.some((effect) => effect.warnings?.some((warning) => warning.key === 'rolled_back_gets_traffic'));
  const unready = action === 'all' && !traffic.chosen.serving;
  const revives = action === 'end' && (accepted || warned || rejected('rolled_back_gets_traffic') || rejected('rolled_back_unknown'));
  return (
    <PreviewDialog
      form={form}
      write={write}
      size="medium"
      onClose={onClose}
      title={t.serviceRollouts.titles[action](ref.serviceName)}
      description={(action === 'back' && traffic.split?.plan ? t.serviceRollouts.swapBack : t.serviceRollouts.texts[action])(traffic.chosen.name)}
      submit={t.serviceRollouts.actions[action]}
      danger={revives || force || unready}
      why={revives && !accepted && t.errorKeys.rolled_back_gets_traffic}
      after={
        <>
          {(force || needed) && <CheckField form={form} name="force" label={t.plans.force} />}
          {revives && <CheckField form={form} name="accepted" label={t.serviceRollouts.forceEnd} />}
        </>
      }
    >
      {unready && <Strip>{t.serviceRollouts.promotesNothing(traffic.chosen.name)}</Strip>}
    </PreviewDialog>
  );
}

/** The actions that are available for a service rollout in its current state. */
export function ServiceRolloutActions({ traffic, why }: { traffic: RolloutTraffic; why: string | false }) {
  const t = useT();
  const [action, setAction] = useState<Action>();
  const close = () => setAction(undefined);
  if (!traffic.split) return null;
  return (
    <>
      {offered[traffic.state].map((one) => (
        <Button key={one} writes icon={icons[one]} why={why} onClick={() => setAction(one)}>
          {t.serviceRollouts.actions[one]}
        </Button>
      ))}
      {action === 'adjust' ? <AdjustRollout traffic={traffic} onClose={close} /> : action && <Confirm traffic={traffic} action={action} onClose={close} />}
    </>
  );
}
