import { useState } from 'react';
import { guardOf, saveServiceRollout, type Traffic } from '../../api/servicerollouts';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Field, Input, Select } from '../../ui/field';
import { PreviewDialog } from '../preview/preview';
import { InstanceChoice, usePlanForm } from './planform';
import { Refusal } from './write';
import { useGuard } from './guard';
import { Ignoring, refOf, useServiceRolloutWrite } from './parts';

const usual = [1, 10, 25, 50, 75];
const strategies = ['canary', 'ramp', 'swap'] as const;
const minutes = [0, 5, 15, 60];

/** Returns the highest version, if there are several versions and it has no rollout yet. */
function newest({ versions, split: rollout }: Traffic): string {
  const name =
    versions
      .map((one) => one.name)
      .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
      .at(-1) ?? '';
  const label = `version=${name}`;
  return versions.length > 1 && !name.includes(',') && (label !== rollout?.instances || rollout.share < 100) ? label : '';
}

/** The write and the fields of a canary rollout, for a PreviewDialog. Nothing is previewed while instances is empty. */
function useCanaryForm(traffic: Traffic, instances: string, adjusting: boolean, onClose: () => void) {
  const t = useT();
  const ref = refOf(traffic);
  const [revision] = useState(traffic.state === 'rising' ? undefined : traffic.revision); // each automatic increase creates a new revision
  const [share, setShare] = useState(String(adjusting ? (usual.find((one) => one >= 10 && one > traffic.split!.share) ?? 100) : 10));
  const [seconds, setSeconds] = useState('0');
  const guard = useGuard('service', adjusting, guardOf(traffic.split));
  const write = useServiceRolloutWrite(
    ref,
    instances && share && !guard.problem ? saveServiceRollout({ ...ref, instances, share, seconds, ...guard.params, revision }) : undefined,
    onClose,
  );
  const fields = (
    <>
      <div className="flex flex-wrap gap-3">
        <Field label={t.serviceRollouts.share}>
          {(props) => (
            <div className="flex flex-wrap gap-2">
              <Input
                {...props}
                className="w-20"
                autoFocus={adjusting}
                required
                type="number"
                min={0}
                max={100}
                step={0.1}
                value={share}
                onChange={(event) => setShare(event.target.value)}
              />
              {usual.slice(0, 4).map((one) => (
                <Button key={one} type="button" onClick={() => setShare(String(one))}>
                  {one}%
                </Button>
              ))}
            </div>
          )}
        </Field>
        <Field label={t.serviceRollouts.pace} className="flex-[1_1_10rem]">
          {(props) => (
            <Select {...props} value={seconds} onChange={(event) => setSeconds(event.target.value)}>
              {minutes.map((one) => (
                <option key={one} value={one * 60}>
                  {one ? t.serviceRollouts.over(one) : t.serviceRollouts.atOnce}
                </option>
              ))}
            </Select>
          )}
        </Field>
      </div>
      {guard.fields}
      <Ignoring traffic={traffic} />
    </>
  );
  return { write: { ...write, why: guard.problem || write.why }, fields, after: <Refusal error={write.action.error} /> };
}

/** Changes the percentage of a running rollout. */
export function AdjustRollout({ traffic, onClose }: { traffic: Traffic; onClose: () => void }) {
  const t = useT();
  const [instances] = useState(traffic.chosen.name);
  const { write, fields, after } = useCanaryForm(traffic, instances, true, onClose);
  return (
    <PreviewDialog
      write={write}
      size="medium"
      onClose={onClose}
      title={t.serviceRollouts.adjustTitle(instances)}
      description={t.serviceRollouts.startText}
      submit={t.serviceRollouts.actions.adjust}
      after={after}
    >
      {fields}
    </PreviewDialog>
  );
}

/** Starts a canary, a ramp-up or a blue-green switch. The last two run as traffic plans. */
export function StartRollout({ traffic, onClose }: { traffic: Traffic; onClose: () => void }) {
  const t = useT();
  const ref = refOf(traffic);
  const [strategy, setStrategy] = useState<(typeof strategies)[number]>('canary');
  const [instances, setInstances] = useState(newest(traffic));
  const isCanary = strategy === 'canary';
  const canary = useCanaryForm(traffic, isCanary ? instances : '', false, onClose);
  const plan = usePlanForm(ref, isCanary ? 'ramp' : strategy, isCanary ? '' : instances, onClose);
  const { write, fields, after } = isCanary ? canary : plan;
  const single = traffic.chosen.instances + traffic.others.instances < 2;
  return (
    <PreviewDialog
      write={write}
      size="medium"
      onClose={onClose}
      title={t.serviceRollouts.start}
      submit={t.plans.start}
      why={(single && strategy !== 'ramp' && t.serviceRollouts.needsTwo) || (!instances && t.plans.chooseFirst)}
      after={after}
    >
      <Field label={t.serviceRollouts.strategy} hint={isCanary ? t.serviceRollouts.startText : t.plans.texts[strategy]}>
        {(props) => (
          <Select
            {...props}
            value={strategy}
            onChange={(event) => {
              setStrategy(strategies[event.target.selectedIndex]!);
              write.action.reset();
            }}
          >
            {strategies.map((one) => (
              <option key={one} value={one}>
                {t.serviceRollouts.strategies[one]}
              </option>
            ))}
          </Select>
        )}
      </Field>
      <InstanceChoice
        of={ref}
        label={isCanary ? t.serviceRollouts.newInstances : t.plans.chosen[strategy]}
        value={instances}
        onChange={(value) => {
          setInstances(value);
          write.action.reset();
        }}
      />
      {fields}
    </PreviewDialog>
  );
}
