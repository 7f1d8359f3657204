import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { previewGray, type ConfigName } from '../../api/config';
import { ApiError } from '../../api/errors';
import type { ListenersRollout } from '../../api/generated';
import { isAutomatic, rolloutQuery } from '../../api/rollouts';
import { useFieldErrors } from '../../form/errors';
import type { Form } from '../../form/form';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { errorText } from '../../i18n/errors';
import { audienceOf, automaticList, faultOf, firstAudience, itemsOf, kinds, listOf, steps, toggled, type Audience, type Kind } from '../../lib/audience';
import { useDebounced } from '../../lib/debounce';
import { duration } from '../../lib/time';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Area, Field, Input, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { useGuard } from '../rollouts/guard';
import { Partial } from './listenerstab';

export const byAddress = new Intl.Collator('en', { numeric: true }).compare;

/** Describes a rollout's target. */
export function audienceText(t: Dictionary, { addresses, tag, rule }: Pick<ListenersRollout, 'addresses' | 'tag' | 'rule'>): string {
  if (tag) return t.rollouts.to.tag(tag);
  if (!addresses) return t.rollouts.to.label((JSON.parse(rule) as { expr: string }).expr);
  const audience = audienceOf(addresses);
  const chosen = itemsOf(audience.address).length;
  return (
    kinds
      .flatMap((kind) => (!audience[kind] ? [] : kind === 'address' && chosen > 3 ? t.rollouts.to.many(chosen) : t.rollouts.to[kind](audience[kind])))
      .join(t.rollouts.or) || t.rollouts.to.none
  );
}

/** Returns the reason why a target is invalid or incomplete, or false. */
function audienceProblem(t: Dictionary, audience: Audience): string | false {
  const fault = faultOf(audience);
  return fault ? t.rollouts.faults[fault] : !listOf(audience) && t.gray.ruleMissing;
}

/** The form values of a rollout's target. A kind is null while it is disabled. */
export type TargetValues = Record<Kind, string | null> & {
  /** False while a new rollout has the default target. */
  chosen: boolean;
  /** The duration of an automatic rollout, or null for the default. */
  seconds: number | null;
};

type TargetForm = Form<TargetValues>;

/** Returns the form values for the addresses of a running rollout, or for a new rollout if there are none. */
export function targetValues(addresses?: string[]): TargetValues {
  const none = { share: null, count: null, label: null, zone: null, address: null };
  return { ...none, ...audienceOf(addresses ?? []), chosen: addresses !== undefined, seconds: null };
}

export const audienceIn = (values: TargetValues): Audience =>
  Object.fromEntries(kinds.flatMap((kind) => (values[kind] === null ? [] : [[kind, values[kind]]])));

interface FieldProps {
  at: ConfigName;
  value: string;
  error: string | false;
  onChange: (value: string) => void;
}

// The address field. It offers the current listeners, so that addresses need not be typed.
function Addresses({ at, value, error, onChange }: FieldProps) {
  const t = useT();
  const { data } = useQuery(rolloutQuery(at));
  const chosen = itemsOf(value);
  const known = [...new Set(data?.clients.map((client) => client.ip))].filter(Boolean).sort(byAddress);
  const toggle = (ip: string, on: boolean) => onChange((on ? [...chosen, ip] : chosen.filter((one) => one !== ip)).join(', '));
  return (
    <>
      <Field label={t.gray.addresses} error={error}>
        {(props) => <Area {...props} rows={2} value={value} onChange={(event) => onChange(event.target.value)} placeholder="10.0.0.7, 10.1.0.0/16" />}
      </Field>
      {known.length > 0 && (
        <fieldset className="flex max-h-32 flex-wrap gap-x-4 gap-y-2 overflow-y-auto">
          <legend className="mb-1 text-xs font-medium text-fg-2">{t.gray.listening}</legend>
          {known.map((ip) => (
            <Checkbox key={ip} checked={chosen.includes(ip)} onChange={(on) => toggle(ip, on)} label={ip} />
          ))}
        </fieldset>
      )}
    </>
  );
}

function KindField({ form, kind, ...field }: FieldProps & { form: TargetForm; kind: Kind }) {
  const { conflicts } = useFieldErrors(form, kind);
  return (
    <>
      {kind === 'address' ? <Addresses {...field} /> : <Term kind={kind} {...field} />}
      {conflicts}
    </>
  );
}

function Term({ kind, value, error, onChange }: FieldProps & { kind: Exclude<Kind, 'address'> }) {
  const t = useT();
  const example = { share: '10', count: '1', label: 'version=2', zone: 'hangzhou-a' }[kind];
  return (
    <>
      <Field label={t.rollouts.fields[kind]} hint={t.rollouts.hints[kind]} error={error}>
        {(props) => (
          <Input
            {...props}
            inputMode={kind === 'share' ? 'decimal' : kind === 'count' ? 'numeric' : 'text'}
            value={value}
            placeholder={example}
            onChange={(event) => onChange(event.target.value)}
          />
        )}
      </Field>
      {kind === 'share' && (
        <div className="flex flex-wrap gap-1">
          {steps.map((step) => (
            <Button
              key={step}
              aria-pressed={value === String(step)}
              className="h-7! px-1.5! text-xs! aria-pressed:border-accent aria-pressed:text-accent-text"
              onClick={() => onChange(String(step))}
            >
              {step}%
            </Button>
          ))}
        </div>
      )}
    </>
  );
}

function AudienceFields({ at, form, value, error, target }: { at: ConfigName; form: TargetForm; value: Audience; error: string; target: string }) {
  const t = useT();
  const onChange = (next: Audience) => {
    for (const kind of kinds) form.set(kind, next[kind] ?? null);
    form.set('chosen', true);
  };
  const chosen = form.values.chosen ? value : {}; // selecting a kind replaces the default, which would otherwise widen the canary
  const on = kinds.filter((kind) => value[kind] !== undefined);
  // The server names the first 80 characters of the item that it rejects.
  const rejected = on.find((kind) => itemsOf(listOf({ [kind]: value[kind] })).some((item) => item.slice(0, 80) === target)) ?? on.at(-1);
  return (
    <div className="flex flex-col gap-3">
      <fieldset className="grid grid-cols-[repeat(auto-fill,minmax(8.5rem,1fr))] gap-2">
        <legend className="mb-1.5 text-xs font-medium text-fg-2">{on.length > 1 ? t.rollouts.whoAny : t.rollouts.who}</legend>
        {kinds.map((kind) => (
          <Checkbox key={kind} checked={on.includes(kind)} label={t.rollouts.kinds[kind]} onChange={(checked) => onChange(toggled(chosen, kind, checked))} />
        ))}
      </fieldset>
      {on.map((kind) => (
        <KindField
          key={kind}
          form={form}
          kind={kind}
          at={at}
          value={value[kind]!}
          error={kind === rejected && error}
          onChange={(text) => onChange({ ...value, [kind]: text })}
        />
      ))}
    </div>
  );
}

const matchesQuery = (at: ConfigName, kind: 'beta' | 'tag', value: string) => ({
  queryKey: ['rollout matches', at, kind, value],
  queryFn: () => previewGray(at, kind, value),
  gcTime: 0,
  retry: false,
});

// The current listeners that a target selects. The server also validates the target.
function useMatches(at: ConfigName, kind: 'beta' | 'tag', value: string) {
  const settled = useDebounced(value);
  const query = useQuery({ ...matchesQuery(at, kind, settled), enabled: settled !== '', placeholderData: keepPreviousData });
  const rejection = settled === value && query.error instanceof ApiError && query.error.status === 400 ? query.error : undefined;
  return { data: value ? query.data : undefined, error: rejection ? errorText(rejection) : '', target: String(rejection?.params.target ?? '') };
}

/** Lists the current listeners that a target selects. */
export function Matches({ at, kind, value }: { at: ConfigName; kind: 'beta' | 'tag'; value: string }) {
  const t = useT();
  const { data } = useMatches(at, kind, value);
  if (!data?.count) return null;
  return (
    <section aria-label={t.gray.reached} className="flex flex-col gap-1 rounded-lg bg-sunken p-3 text-sm">
      <p className="text-xs font-medium text-fg-2">{t.gray.reached}</p>
      <Partial nodes={data.nodes} />
      <ul tabIndex={0} aria-label={t.config.listeners} className="max-h-32 overflow-y-auto">
        {data.matched
          .toSorted((a, b) => byAddress(a.ip, b.ip))
          .map((one) => (
            <li key={`${one.node} ${one.address}`} className="py-0.5">
              <span className="font-mono text-xs wrap-anywhere">{one.ip}</span>{' '}
              <span className="text-xs text-fg-2">{[one.app !== '-' && one.app, !one.sees && t.gray.otherGoesBefore].filter(Boolean).join(' · ')}</span>
            </li>
          ))}
      </ul>
    </section>
  );
}

// With fewer listeners, a percentage often selects none of them, or far too many.
const minListenersForShare = 20;

const durations = [30, 120, 300, 900, 1800, 3600, 14_400, 86_400]; // seconds

function DurationField({ seconds, onChange }: { seconds: number; onChange: (seconds: number) => void }) {
  const t = useT().auto;
  return (
    <Field label={t.duration} hint={t.hint}>
      {(props) => (
        <Select {...props} value={seconds} onChange={(event) => onChange(Number(event.target.value))}>
          {[...new Set([...durations, seconds])]
            .sort((a, b) => a - b)
            .map((one) => (
              <option key={one} value={one}>
                {duration(one)}
              </option>
            ))}
        </Select>
      )}
    </Field>
  );
}

/**
 * The fields for a rollout's target and guard. A running rollout has addresses. A new rollout targets 10% of
 * the clients, or one client if there are few listeners or 10% would select none.
 * An automatic rollout has a duration instead. With new content, it keeps only the addresses in its target, and so returns to the first stage.
 */
export function useTarget(at: ConfigName, form: TargetForm, addresses: string[] | undefined, enabled = true, automatic = false) {
  const t = useT();
  const chosen = form.values.chosen ? audienceIn(form.typed) : undefined;
  const probe = useQuery({ ...matchesQuery(at, 'beta', listOf(firstAudience)), enabled: enabled && !automatic && !chosen, staleTime: 'static' });
  const audience = chosen ?? (probe.data?.total && (probe.data.total < minListenersForShare || !probe.data.count) ? { count: '1' } : firstAudience);
  const incomplete = (!chosen && probe.isPending && t.preview.loading) || audienceProblem(t, chosen ? audienceIn(form.values) : audience);
  const list = enabled && !automatic && !incomplete ? listOf(audience) : '';
  const { error, target: rejectedTarget } = useMatches(at, 'beta', list);
  const status = useQuery({ ...rolloutQuery(at), enabled });
  const guard = useGuard('config', addresses !== undefined, status.data?.guard, automatic, status.data?.suggested);
  if (automatic) {
    const seconds = form.values.seconds ?? status.data?.progress?.seconds ?? 300;
    const kept = itemsOf(audienceOf(addresses ?? []).address).filter((item) => !item.includes('/'));
    return {
      list: automaticList(kept),
      failing: status.data?.health?.verdict === 'failing',
      guard: { changed: true, params: { ...guard.params, seconds } },
      problem: (status.isPending && t.preview.loading) || guard.problem,
      fields: (
        <>
          <DurationField seconds={seconds} onChange={(next) => form.set('seconds', next)} />
          {guard.fields}
        </>
      ),
    };
  }
  return {
    list,
    guard,
    paused: status.data?.state === 'held',
    /** The reason why the target cannot be submitted. */
    problem: incomplete || (error !== '' && t.rollouts.invalid) || guard.problem,
    fields: (
      <>
        {isAutomatic(status.data) && <Strip>{t.auto.becomesManual}</Strip>}
        <AudienceFields at={at} form={form} value={audience} error={error} target={rejectedTarget} />
        <Matches at={at} kind="beta" value={list} />
        {guard.fields}
      </>
    ),
  };
}
