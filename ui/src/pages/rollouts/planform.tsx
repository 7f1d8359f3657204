import { useQuery } from '@tanstack/react-query';
import type { ServiceRef } from '../../api/catalog';
import type { BrowseInstanceLine, RolloutPlan } from '../../api/generated';
import { namingKeys, queryInstances } from '../../api/naming';
import { previewPlan, startPlan, type PlanKind } from '../../api/traffic';
import type { PreviewedWrite } from '../../app/preview';
import { CheckField, FormField, TextField } from '../../form/fields';
import { useForm, type Form } from '../../form/form';
import { integerFrom } from '../../form/rules';
import { texts, useT } from '../../i18n';
import { Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { useServiceRef } from '../services/catalogparts';
import { PreviewDialog } from '../preview/preview';
import { isUnsafe, useServiceRolloutWrite } from './parts';

const shownTargets = 12;

export function Targets({ plan }: { plan: RolloutPlan }) {
  const t = useT();
  const more = plan.targets.length - shownTargets;
  return (
    <ul aria-label={t.plans.targets} className="flex flex-wrap gap-x-6 gap-y-1.5 text-xs">
      {plan.targets.slice(0, shownTargets).map((one, i) => (
        <li key={i} className="flex flex-wrap items-center gap-x-2">
          <span className="font-mono wrap-anywhere">
            {one.ip}:{one.port}
          </span>
          {one.released ? (
            <Badge level="warn">{t.plans.released}</Badge>
          ) : (
            <Badge level={one.up ? 'ok' : 'unknown'}>
              {!one.up
                ? t.plans.falls(one.from)
                : one.was && one.was !== one.from
                  ? t.serviceRollouts.rampFrom(one.was, one.to)
                  : t.plans.rises(one.from, one.to)}
            </Badge>
          )}
        </li>
      ))}
      {more > 0 && <li className="text-fg-3">{t.plans.more(more)}</li>}
    </ul>
  );
}

/** Returns the cluster names and metadata entries that distinguish the instances. */
function labelsOf(rows: BrowseInstanceLine[]): string[] {
  const counts = new Map<string, number>();
  for (const row of rows) {
    for (const [key, value] of Object.entries({ ...row.metadata, cluster: row.clusterName }))
      counts.set(`${key}=${value}`, (counts.get(`${key}=${value}`) ?? 0) + 1);
  }
  return [...counts]
    .filter(([label, count]) => count < rows.length && !label.includes(','))
    .map(([label]) => label)
    .sort();
}

/** The initial values of a traffic plan. A ramp-up has its own duration, because its default differs. */
export const planValues = { instances: '', rampSeconds: '300', seconds: '0', timeout: '60', grace: '', force: false };

type PlanValues = typeof planValues;

const secondsRule = (seconds: string) => integerFrom(seconds, 0, 86_400);

export const planRules = (kind: PlanKind, { instances, rampSeconds, seconds, timeout, grace }: PlanValues) => ({
  instances: !instances && texts().plans.chooseFirst,
  ...(kind === 'ramp'
    ? { rampSeconds: secondsRule(rampSeconds) }
    : { seconds: secondsRule(seconds), timeout: secondsRule(timeout), grace: grace && secondsRule(grace) }),
});

export function planWrite(ref: ServiceRef, kind: PlanKind, { instances, force, rampSeconds, seconds, timeout, grace }: PlanValues) {
  const times = kind === 'ramp' ? { seconds: rampSeconds, timeout: planValues.timeout } : { seconds, timeout, grace: grace || undefined };
  return startPlan({ ...ref, kind, instances, force, ...times });
}

/** Call it when the selection changes. A rejection, and the consent to failing calls, apply only to one selection. */
export function forgetRejection(form: Form<PlanValues>) {
  form.set('force', false);
  form.showError(undefined);
}

/** Selects instances of a service by label or address. */
export function InstanceChoice({ form, of, label }: { form: Form<PlanValues>; of: ServiceRef; label: string }) {
  const t = useT();
  const value = form.values.instances;
  const select = (instances: string) => {
    form.set('instances', instances);
    forgetRejection(form);
  };
  const page = { ...of, pageNo: 1, pageSize: 500 };
  const rows = useQuery({ queryKey: namingKeys.instances(page), queryFn: ({ signal }) => queryInstances(page, signal) }).data?.pageItems ?? [];
  const groups = [
    [t.plans.labels, labelsOf(rows)],
    [t.plans.addresses, [...new Set(rows.map((row) => `${row.ip}:${row.port}`))]],
  ] as const;
  return (
    <FormField form={form} name="instances" label={label}>
      {(props) => (
        <Select {...props} autoFocus value={value} onChange={(event) => select(event.target.value)}>
          <option value="">–</option>
          {value && !groups.some(([, all]) => all.includes(value)) && <option>{value}</option>}
          {groups.map(
            ([name, all]) =>
              all.length > 0 && (
                <optgroup key={name} label={name}>
                  {all.map((one) => (
                    <option key={one}>{one}</option>
                  ))}
                </optgroup>
              ),
          )}
        </Select>
      )}
    </FormField>
  );
}

interface PlanProps {
  form: Form<PlanValues>;
  write: PreviewedWrite;
}

/** Shows the instances that a traffic plan would change, and the fields for its times. */
export function PlanFields({ form, write, of, kind }: PlanProps & { of: ServiceRef; kind: PlanKind }) {
  const t = useT();
  const { times, hints } = t.plans;
  const asked = { ...of, kind, instances: form.values.instances, force: form.values.force };
  const plan = useQuery({
    queryKey: ['plan targets', asked],
    queryFn: () => previewPlan(asked),
    enabled: !form.why && !write.preview.why,
    staleTime: 'static',
    retry: false,
    gcTime: 0,
  }).data;
  return (
    <>
      {plan && <Targets plan={plan} />}
      {kind === 'ramp' && plan?.targets.some((one) => one.was) && <Strip>{t.serviceRollouts.rampServes}</Strip>}
      <TextField form={form} name={kind === 'ramp' ? 'rampSeconds' : 'seconds'} label={times.seconds} hint={hints.seconds} inputMode="numeric" />
      {kind !== 'ramp' && (
        <div className="grid gap-3 sm:grid-cols-2">
          <TextField form={form} name="timeout" label={times.timeout} hint={hints.timeout} inputMode="numeric" />
          <TextField form={form} name="grace" label={times.grace} hint={hints.grace} inputMode="numeric" placeholder={t.plans.automatic} />
        </div>
      )}
    </>
  );
}

/** Offers to force a plan that the server has rejected as unsafe. */
export function ForceField({ form, write }: PlanProps) {
  const t = useT();
  return (form.values.force || isUnsafe(write.preview.error ?? form.error)) && <CheckField form={form} name="force" label={t.plans.force} />;
}

/** Drains the selected instances, or all instances outside a zone. */
export function DrainForm({ kind, onClose }: { kind: 'drain' | 'zone'; onClose: () => void }) {
  const t = useT();
  const ref = useServiceRef();
  const form = useForm({ initial: planValues, rules: (values) => planRules(kind, values) });
  const write = useServiceRolloutWrite(ref, form, form.why ? undefined : planWrite(ref, kind, form.values), onClose);
  return (
    <PreviewDialog
      form={form}
      write={write}
      size="medium"
      onClose={onClose}
      title={t.plans.kinds[kind]}
      description={t.plans.texts[kind]}
      submit={t.plans.start}
      after={<ForceField form={form} write={write} />}
    >
      <InstanceChoice form={form} of={ref} label={t.plans.chosen[kind]} />
      <PlanFields form={form} write={write} of={ref} kind={kind} />
    </PreviewDialog>
  );
}
