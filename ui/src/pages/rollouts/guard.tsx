import { useState } from 'react';
import { guardActions, type Guard, type Suggestion } from '../../api/rollouts';
import { useT } from '../../i18n';
import { Field, Input, Select } from '../../ui/field';

type Kind = 'config' | 'service';

/**
 * The form for the guard of a config rollout or a service rollout. A running rollout keeps its stored guard until the
 * user changes it. A new rollout rolls back, and reuses the health path of the previous attempt.
 * An automatic rollout requires a guard, and starts with the suggested health path.
 */
export function useGuard(kind: Kind, running: boolean, stored: Guard | undefined, automatic = false, suggestion?: Suggestion) {
  const t = useT().guard;
  const initial = { guard: running ? (stored?.action ?? 'none') : 'back', healthPath: stored?.healthPath ?? '', healthPort: String(stored?.healthPort ?? '') };
  const [edits, setEdits] = useState<Partial<typeof initial>>({});
  const suggested = automatic && !(running && stored) ? suggestion : undefined;
  const form = { ...initial, ...(suggested && { healthPath: suggested.healthPath, healthPort: String(suggested.healthPort ?? '') }), ...edits };
  if (automatic && form.guard === 'none') form.guard = 'back';
  const bind = (name: keyof typeof form) => ({
    value: form[name],
    onChange: (event: { target: { value: string } }) => setEdits({ ...edits, [name]: event.target.value.trim() }),
  });
  const healthPath = form.guard === 'none' ? '' : form.healthPath;
  const healthPort = healthPath && form.healthPort;
  const badPath = healthPath !== '' && !/^\/[^\s#]*$/.test(healthPath) && t.badPath;
  const badPort = healthPort !== '' && !(/^[1-9]\d*$/.test(healthPort) && Number(healthPort) <= 65535) && t.badPort;
  // The server polls a path with the permissions of the user who sent it, so an unchanged path is omitted.
  const setsPath = !running || healthPath !== initial.healthPath || healthPort !== initial.healthPort;
  const changed = setsPath || form.guard !== initial.guard;
  return {
    changed,
    params: { ...(changed && { guard: form.guard }), ...(setsPath && { healthPath, healthPort: Number(healthPort) }) },
    /** The reason why the guard cannot be submitted. */
    problem: badPath || badPort,
    fields: (
      <fieldset className="flex min-w-0 flex-wrap gap-2">
        <legend className="mb-1.5 text-sm font-semibold">{t.title}</legend>
        <Field label={t.when[kind]} className="flex-[1_1_15rem]">
          {(props) => (
            <Select {...props} {...bind('guard')}>
              {guardActions
                .filter((one) => !automatic || one !== 'none')
                .map((one) => (
                  <option key={one} value={one}>
                    {t.actions[one]}
                  </option>
                ))}
            </Select>
          )}
        </Field>
        {form.guard !== 'none' && (
          <div className="flex flex-[1_1_16rem] gap-2">
            <Field label={t.path} hint={suggested?.healthPath === healthPath ? t.suggested[suggested.source] : t.pathHint} error={badPath} className="flex-1">
              {(props) => <Input {...props} {...bind('healthPath')} maxLength={256} placeholder="/actuator/health" />}
            </Field>
            {healthPath && (
              <Field label={t.port} hint={t.portHint} error={badPort} className="w-24">
                {(props) => <Input {...props} {...bind('healthPort')} inputMode="numeric" />}
              </Field>
            )}
          </div>
        )}
      </fieldset>
    ),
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
