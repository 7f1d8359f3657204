import { useEffect, useEffectEvent } from 'react';
import type { RolloutSuggestion } from '../../api/generated';
import { guardActions, type Guard } from '../../api/rollouts';
import { SelectField, TextField } from '../../form/fields';
import { useForm, type Form } from '../../form/form';
import { changesOf } from '../../form/values';
import { texts, useT } from '../../i18n';

type Kind = 'config' | 'service';

/** A running rollout starts with its stored guard. A new rollout rolls back, and reuses the health path of the previous attempt. */
export const guardValues = (running: boolean, stored: Guard | undefined) => ({
  guard: String(running ? (stored?.action ?? 'none') : 'back'),
  healthPath: stored?.healthPath ?? '',
  healthPort: String(stored?.healthPort ?? ''),
});

type GuardValues = ReturnType<typeof guardValues>;

// Clears the values whose fields are hidden.
function effective({ guard, healthPath, healthPort }: GuardValues): GuardValues {
  const path = guard === 'none' ? '' : healthPath;
  return { guard, healthPath: path, healthPort: path && healthPort };
}

export function guardRules(values: GuardValues) {
  const { healthPath, healthPort } = effective(values);
  return {
    healthPath: healthPath !== '' && !/^\/[^\s#]*$/.test(healthPath) && texts().guard.badPath,
    healthPort: healthPort !== '' && !(/^[1-9]\d*$/.test(healthPort) && Number(healthPort) <= 65535) && texts().guard.badPort,
  };
}

/** The server polls a path with the permissions of the user who sent it, so an unchanged path is omitted. */
export function guardParams(values: GuardValues, changed: Partial<GuardValues>) {
  const { healthPath, healthPort } = effective(values);
  const setsPath = 'healthPath' in changed || 'healthPort' in changed || changed.guard === 'none';
  return { ...(changed.guard && { guard: changed.guard }), ...(setsPath && { healthPath, healthPort: Number(healthPort) }) };
}

interface FieldsProps {
  form: Form<GuardValues>;
  kind: Kind;
  /** An automatic rollout requires a guard. */
  automatic?: boolean;
  suggested?: RolloutSuggestion | undefined;
}

export function GuardFields({ form, kind, automatic, suggested }: FieldsProps) {
  const t = useT().guard;
  const { guard, healthPath } = form.values;
  const options = guardActions.filter((one) => !automatic || one !== 'none').map((one) => [one, t.actions[one]] as const);
  const pathHint = suggested?.healthPath === healthPath ? t.suggested[suggested.source] : t.pathHint;
  return (
    <fieldset className="flex min-w-0 flex-wrap gap-2">
      <legend className="mb-1.5 text-sm font-semibold">{t.title}</legend>
      <SelectField form={form} name="guard" label={t.when[kind]} options={options} className="flex-[1_1_15rem]" />
      {guard !== 'none' && (
        <div className="flex flex-[1_1_16rem] gap-2">
          <TextField form={form} name="healthPath" label={t.path} hint={pathHint} maxLength={256} placeholder="/actuator/health" className="flex-1" />
          {healthPath && <TextField form={form} name="healthPort" label={t.port} hint={t.portHint} inputMode="numeric" className="w-24" />}
        </div>
      )}
    </fieldset>
  );
}

/**
 * A guard form for a dialog that loads the stored guard after it has opened. An automatic rollout starts with the
 * suggested health path.
 */
export function useGuard(kind: Kind, running: boolean, stored: Guard | undefined, automatic = false, suggestion?: RolloutSuggestion) {
  const suggested = automatic && !(running && stored) ? suggestion : undefined;
  const start = guardValues(running, stored);
  const initial = {
    ...start,
    ...(automatic && start.guard === 'none' && { guard: 'back' }),
    ...(suggested && { healthPath: suggested.healthPath, healthPort: String(suggested.healthPort ?? '') }),
  };
  const form = useForm({ initial, rules: guardRules });
  const restart = useEffectEvent((defaults: GuardValues) => {
    const edits = Object.entries(form.changed).filter(([name, value]) => !(automatic && name === 'guard' && value === 'none'));
    form.reset(defaults);
    for (const [name, value] of edits) form.set(name as keyof GuardValues, value);
  });
  const { guard, healthPath, healthPort } = initial;
  useEffect(() => restart({ guard, healthPath, healthPort }), [guard, healthPath, healthPort, automatic]);
  const values = effective(form.values);
  const changes = running ? changesOf(start, values) : values;
  const changed = Object.keys(changes).length > 0;
  return {
    changed,
    params: guardParams(values, changed ? { ...changes, guard: values.guard } : {}),
    /** The reason why the guard cannot be submitted. */
    problem: form.why,
    fields: <GuardFields {...{ form, kind, automatic, suggested }} />,
  };
}

/** Describes what the guard of a running rollout will do. */
export function GuardSummary({ kind, guard: { action, healthPath, healthPort } = {} }: { kind: Kind; guard: Guard | undefined }) {
  const t = useT().guard;
  return (
    <p className="text-sm text-fg-2 wrap-anywhere">
      {action ? t.summary[action](t.when[kind]) : t.absent} {healthPath && t.polls(healthPath, healthPort)}
    </p>
  );
}
