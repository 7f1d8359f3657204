import { CheckCheck, Pause, TrendingUp, Undo2, X } from 'lucide-react';
import { useState } from 'react';
import { ApiError } from '../../api/errors';
import { endSplit, saveSplit, stopSplit, type Traffic } from '../../api/splits';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { PreviewDialog } from '../preview/preview';
import { Refusal } from './write';
import { AdjustRollout } from './form';
import { refOf, useSplitWrite } from './parts';

type Act = 'widen' | 'hold' | 'all' | 'back' | 'end';

const icons = { widen: TrendingUp, hold: Pause, all: CheckCheck, back: Undo2, end: X };
const offered: Record<Traffic['state'], Act[]> = {
  none: ['end'],
  rising: ['hold', 'all', 'back'],
  steady: ['widen', 'all', 'back'],
  held: ['widen', 'all', 'back'],
  all: ['back', 'end'],
  back: ['widen', 'end'],
};

function Confirm({ traffic, act, onClose }: { traffic: Traffic; act: Exclude<Act, 'widen'>; onClose: () => void }) {
  const t = useT();
  const ref = refOf(traffic);
  const [force, setForce] = useState(false);
  const [accepted, setAccepted] = useState(false); // the user accepts that the rolled-back version receives traffic
  // Stopping is always allowed. The server rejects the other actions if the guard or another user has changed the
  // rollout.
  const [revision] = useState(traffic.state === 'rising' ? undefined : traffic.revision);
  const request =
    act === 'all' ? saveSplit({ ...ref, revision, share: 100 }) : act === 'end' ? endSplit({ ...ref, revision, force: true }) : stopSplit(act, ref);
  // Only the dry run is always forced, so that it shows who gets the traffic instead of failing.
  const write = useSplitWrite(ref, request, onClose, act === 'end' ? { force: force || accepted } : {});
  const rejected = (key: string) => write.act.error instanceof ApiError && write.act.error.key === key;
  const needed = rejected('split_needed');
  const warned = write.effects.some((effect) => effect.warnings?.some((warning) => warning.key === 'rolled_back_gets_traffic'));
  const revives = act === 'end' && (accepted || warned || rejected('rolled_back_gets_traffic') || rejected('rolled_back_unknown'));
  return (
    <PreviewDialog
      write={write}
      size="medium"
      onClose={onClose}
      title={t.splits.titles[act](ref.serviceName)}
      description={(act === 'back' && traffic.split?.plan ? t.splits.swapBack : t.splits.texts[act])(traffic.chosen.name)}
      submit={t.splits.acts[act]}
      danger={revives || force}
      why={revives && !accepted && t.errorKeys.rolled_back_gets_traffic}
      after={
        <>
          <Refusal error={write.act.error} />
          {(force || needed) && <Checkbox label={t.plans.force} checked={force} onChange={setForce} />}
          {revives && <Checkbox label={t.splits.forceEnd} checked={accepted} onChange={setAccepted} />}
        </>
      }
    />
  );
}

/** The actions that are available for a service rollout in its current state. */
export function SplitActs({ traffic, why }: { traffic: Traffic; why: string | false }) {
  const t = useT();
  const [act, setAct] = useState<Act>();
  const close = () => setAct(undefined);
  if (!traffic.split) return null;
  return (
    <>
      {offered[traffic.state].map((one) => (
        <Button key={one} writes icon={icons[one]} why={why} onClick={() => setAct(one)}>
          {t.splits.acts[one]}
        </Button>
      ))}
      {act === 'widen' ? <AdjustRollout traffic={traffic} onClose={close} /> : act && <Confirm traffic={traffic} act={act} onClose={close} />}
    </>
  );
}
