import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import type { ServiceRef } from '../../api/catalog';
import { namingKeys, queryInstances, type InstanceRow } from '../../api/naming';
import { previewPlan, startPlan, type Plan, type PlanKind } from '../../api/traffic';
import { useT } from '../../i18n';
import { Checkbox } from '../../ui/choice';
import { Field, Input, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { useServiceRef } from '../services/catalogparts';
import { PreviewDialog } from '../preview/preview';
import { useServiceRolloutWrite } from './parts';
import { isUnsafe, Refusal } from './write';

const shownTargets = 12;

export function Targets({ plan }: { plan: Plan }) {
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
function labelsOf(rows: InstanceRow[]): string[] {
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

/** Selects instances of a service by label or address. */
export function InstanceChoice({ of, label, value, onChange }: { of: ServiceRef; label: string; value: string; onChange: (value: string) => void }) {
  const t = useT();
  const page = { ...of, pageNo: 1, pageSize: 500 };
  const rows = useQuery({ queryKey: namingKeys.instances(page), queryFn: ({ signal }) => queryInstances(page, signal) }).data?.pageItems ?? [];
  const groups = [
    [t.plans.labels, labelsOf(rows)],
    [t.plans.addresses, [...new Set(rows.map((row) => `${row.ip}:${row.port}`))]],
  ] as const;
  return (
    <Field label={label}>
      {(props) => (
        <Select {...props} autoFocus value={value} onChange={(event) => onChange(event.target.value)}>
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
    </Field>
  );
}

type Times = Record<'seconds' | 'timeout' | 'grace', string>;

/** The write and the fields of a traffic plan, for a PreviewDialog. Nothing is previewed while instances is empty. */
export function usePlanForm(ref: ServiceRef, kind: PlanKind, instances: string, onClose: () => void) {
  const t = useT();
  // Consent to failing calls applies only to the selection that it was given for.
  const selection = `${kind} ${instances}`;
  const [forced, setForced] = useState('');
  const force = forced === selection;
  const [typed, setTyped] = useState<Partial<Record<PlanKind, Partial<Times>>>>({});
  const times: Times = { seconds: kind === 'ramp' ? '300' : '0', timeout: '60', grace: '', ...typed[kind] };
  const asked = { ...ref, kind, instances, force };
  const write = useServiceRolloutWrite(ref, instances ? startPlan({ ...asked, ...times, grace: times.grace || undefined }) : undefined, onClose);
  const plan = useQuery({
    queryKey: ['plan targets', asked],
    queryFn: () => previewPlan(asked),
    enabled: Boolean(instances) && !write.preview.why,
    staleTime: 'static',
    retry: false,
    gcTime: 0,
  }).data;
  const time = (name: keyof Times) => (
    <Field label={t.plans.times[name]} hint={t.plans.hints[name]}>
      {(props) => (
        <Input
          {...props}
          type="number"
          min={0}
          max={86400}
          placeholder={name === 'grace' ? t.plans.automatic : undefined}
          value={times[name]}
          onChange={(event) => setTyped({ ...typed, [kind]: { ...times, [name]: event.target.value } })}
        />
      )}
    </Field>
  );
  return {
    write,
    fields: (
      <>
        {plan && <Targets plan={plan} />}
        {kind === 'ramp' && plan?.targets.some((one) => one.was) && <Strip>{t.serviceRollouts.rampServes}</Strip>}
        {time('seconds')}
        {kind !== 'ramp' && (
          <div className="grid gap-3 sm:grid-cols-2">
            {time('timeout')}
            {time('grace')}
          </div>
        )}
      </>
    ),
    after: (
      <>
        <Refusal error={write.action.error} />
        {(force || isUnsafe(write.preview.error ?? write.action.error)) && (
          <Checkbox label={t.plans.force} checked={force} onChange={(checked) => setForced(checked ? selection : '')} />
        )}
      </>
    ),
  };
}

/** Drains the selected instances, or all instances outside a zone. */
export function DrainForm({ kind, onClose }: { kind: 'drain' | 'zone'; onClose: () => void }) {
  const t = useT();
  const ref = useServiceRef();
  const [instances, setInstances] = useState('');
  const { write, fields, after } = usePlanForm(ref, kind, instances, onClose);
  return (
    <PreviewDialog
      write={write}
      size="medium"
      onClose={onClose}
      title={t.plans.kinds[kind]}
      description={t.plans.texts[kind]}
      submit={t.plans.start}
      why={!instances && t.plans.chooseFirst}
      after={after}
    >
      <InstanceChoice
        of={ref}
        label={t.plans.chosen[kind]}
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
