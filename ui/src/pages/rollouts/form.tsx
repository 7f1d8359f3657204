import { useRef, useState } from 'react';
import type { RolloutTraffic } from '../../api/generated';
import { getTraffic, guardOf, saveServiceRollout } from '../../api/servicerollouts';
import { FormField, SelectField } from '../../form/fields';
import { editing, useForm, type Form } from '../../form/form';
import { numberFrom } from '../../form/rules';
import { texts, useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Input, Select } from '../../ui/field';
import { PreviewDialog } from '../preview/preview';
import { GuardFields, guardParams, guardRules, guardValues } from './guard';
import { Ignoring, refOf, useServiceRolloutWrite } from './parts';
import { ForceField, forgetRejection, InstanceChoice, PlanFields, planRules, planValues, planWrite } from './planform';

const usual = [1, 10, 25, 50];
const strategies = ['canary', 'ramp', 'swap'] as const;
const minutes = [0, 5, 15, 60];

/** Returns the highest version, if there are several versions and it has no rollout yet. */
function newest({ versions, split: rollout }: RolloutTraffic): string {
  const name =
    versions
      .map((one) => one.name)
      .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
      .at(-1) ?? '';
  const label = `version=${name}`;
  return versions.length > 1 && !name.includes(',') && (label !== rollout?.instances || rollout.share < 100) ? label : '';
}

const canaryValues = ({ split: rollout }: RolloutTraffic, running: boolean) => ({
  share: String(running ? (rollout?.share ?? 0) : 10),
  pace: '0',
  ...guardValues(running, guardOf(rollout)),
});

type CanaryValues = ReturnType<typeof canaryValues>;

const canaryRules = (values: CanaryValues) => ({
  share: values.share !== '0' && numberFrom(values.share, 0.1, 100) && texts().serviceRollouts.badShare,
  ...guardRules(values),
});

function CanaryFields({ form, traffic, autoFocus }: { form: Form<CanaryValues>; traffic: RolloutTraffic; autoFocus?: boolean }) {
  const words = useT().serviceRollouts;
  const paces = minutes.map((one) => [String(one * 60), one ? words.over(one) : words.atOnce] as const);
  return (
    <>
      <div className="flex flex-wrap gap-3">
        <FormField form={form} name="share" label={words.share}>
          {(props) => (
            <div className="flex flex-wrap gap-2">
              <Input {...props} {...form.bind('share')} className="w-20" autoFocus={autoFocus} required type="number" min={0} max={100} step="any" />
              {usual.map((one) => (
                <Button key={one} type="button" onClick={() => form.set('share', String(one))}>
                  {one}%
                </Button>
              ))}
            </div>
          )}
        </FormField>
        <SelectField form={form} name="pace" label={words.pace} options={paces} className="flex-[1_1_10rem]" />
      </div>
      <GuardFields form={form} kind="service" />
      <Ignoring traffic={traffic} />
    </>
  );
}

/** Changes the percentage or the guard of a running rollout. It resumes a rollout that is paused or rolled back. */
export function AdjustRollout({ traffic, onClose }: { traffic: RolloutTraffic; onClose: () => void }) {
  const t = useT();
  const ref = refOf(traffic);
  const [opened] = useState(traffic);
  const instances = opened.chosen.name;
  const resumes = opened.state !== 'steady'; // resuming needs no changed field
  const revision = useRef(opened.revision);
  const read = async () => {
    const stored = await getTraffic(ref);
    if (stored.state !== opened.state || stored.chosen.name !== instances) throw new Error(t.serviceRollouts.overtaken);
    revision.current = stored.revision;
    return stored;
  };
  const form = useForm({
    initial: canaryValues(opened, true),
    edit: !resumes && editing('service-rollout', read, (stored) => canaryValues(stored, true)),
    rules: canaryRules,
    params: { seconds: 'pace' },
  });
  const { values, changed } = form;
  const request = saveServiceRollout({
    ...ref,
    instances,
    share: resumes ? values.share : changed.share,
    seconds: values.pace,
    ...guardParams(values, changed),
  });
  const write = useServiceRolloutWrite(ref, form, form.why ? undefined : request, onClose, () => ({ revision: revision.current }));
  return (
    <PreviewDialog
      form={form}
      write={write}
      size="medium"
      onClose={onClose}
      title={t.serviceRollouts.adjustTitle(instances)}
      description={t.serviceRollouts.startText}
      submit={t.serviceRollouts.actions.adjust}
    >
      <CanaryFields form={form} traffic={traffic} autoFocus />
    </PreviewDialog>
  );
}

/** Starts a canary, a ramp-up or a blue-green switch. The last two run as traffic plans. */
export function StartRollout({ traffic, onClose }: { traffic: RolloutTraffic; onClose: () => void }) {
  const t = useT();
  const words = t.serviceRollouts;
  const ref = refOf(traffic);
  const [revision] = useState(traffic.state === 'rising' ? undefined : traffic.revision); // each automatic increase creates a new revision
  const form = useForm({
    initial: { strategy: 'canary' as (typeof strategies)[number], ...canaryValues(traffic, false), ...planValues, instances: newest(traffic) },
    rules: (values) =>
      values.strategy === 'canary' ? { instances: !values.instances && t.plans.chooseFirst, ...canaryRules(values) } : planRules(values.strategy, values),
  });
  const { values } = form;
  const { strategy, instances, share, pace } = values;
  const request =
    strategy === 'canary'
      ? saveServiceRollout({ ...ref, instances, share, seconds: pace, ...guardParams(values, values), revision })
      : planWrite(ref, strategy, values);
  const write = useServiceRolloutWrite(ref, form, form.why ? undefined : request, onClose);
  const single = traffic.chosen.instances + traffic.others.instances < 2;
  return (
    <PreviewDialog
      form={form}
      write={write}
      size="medium"
      onClose={onClose}
      title={words.start}
      submit={t.plans.start}
      why={single && strategy !== 'ramp' && words.needsTwo}
      after={<ForceField form={form} write={write} />}
    >
      <FormField form={form} name="strategy" label={words.strategy} hint={strategy === 'canary' ? words.startText : t.plans.texts[strategy]}>
        {(props) => (
          <Select
            {...props}
            value={strategy}
            onChange={(event) => {
              form.set('strategy', strategies[event.target.selectedIndex]!);
              forgetRejection(form);
            }}
          >
            {strategies.map((one) => (
              <option key={one} value={one}>
                {words.strategies[one]}
              </option>
            ))}
          </Select>
        )}
      </FormField>
      <InstanceChoice form={form} of={ref} label={strategy === 'canary' ? words.newInstances : t.plans.chosen[strategy]} />
      {strategy === 'canary' ? <CanaryFields form={form} traffic={traffic} /> : <PlanFields form={form} write={write} of={ref} kind={strategy} />}
    </PreviewDialog>
  );
}
