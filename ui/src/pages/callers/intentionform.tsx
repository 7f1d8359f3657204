import { Plus, X } from 'lucide-react';
import { useState, type InputHTMLAttributes } from 'react';
import type { IntentionEntry } from '../../api/generated';
import { callerKinds, getIntentions, saveIntentions } from '../../api/traffic';
import { UserInput, ServiceInput } from '../../app/references';
import { useServer } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { FieldGroup, SelectField, TextField } from '../../form/fields';
import { editing } from '../../form/form';
import { fromPairs, itemsOf, toPairs, type Pair } from '../../form/values';
import { texts, useT } from '../../i18n';
import { Button, IconButton } from '../../ui/button';
import { Input, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { useServiceRef } from '../services/catalogparts';
import { useLimitForm } from './limitwrite';

const actions = ['allow', 'deny'] as const;
const examples = { app: 'web', user: 'ann', address: '10.0.0.0/8' };

export const parseCaller = (text: string) => ({ kind: text.slice(0, text.indexOf(':')) as keyof typeof examples, name: text.slice(text.indexOf(':') + 1) });

// Each row is a pair of a caller and its action, so that concurrent changes to different callers are merged.
const blank: Pair = { key: 'app:', value: 'allow' };

function valuesOf(of: IntentionEntry) {
  const rows = actions.flatMap((action) => (of[action] ?? []).map((key) => ({ key, value: action })));
  return {
    callers: of.mode ? toPairs(fromPairs(rows)) : [blank], // a caller in both lists is denied
    default: String(of.default ?? 'deny'),
    sentinelApp: of.sentinelApp ?? '',
    sentinelResources: of.sentinelResources?.join(', ') ?? '',
    dubbo: of.dubbo?.join(', ') ?? '',
  };
}

// A row can name several callers, separated by commas.
const callersOf = (rows: Pair[]) =>
  rows.flatMap(({ key, value: action }) => {
    const { kind, name: names } = parseCaller(key);
    return itemsOf(names).map((name) => ({ action, kind, name }));
  });

const listOf = (rows: Pair[], action: string) =>
  callersOf(rows)
    .filter((one) => one.action === action)
    .map(({ kind, name }) => `${kind}:${name}`)
    .join(',');

const isName = (name: string) => /^[\p{L}\p{Nd}_.:-]+$/u.test(name);
// The server also accepts the name of a network, such as private.
const isNetwork = (text: string) => /^([a-z-]+|\d{1,3}(\.\d{1,3}){3}|[\da-f.]*:[\da-f:.]+)(\/\d{1,3})?$/i.test(text);

function callersRule(rows: Pair[]): string | false {
  const words = texts().intentions;
  const all = callersOf(rows);
  for (const { action, kind, name } of all) {
    if (kind === 'app' && !isName(name)) return words.badApp;
    if (kind === 'address' && !isNetwork(name)) return words.badAddress;
    if (all.some((other) => other.kind === kind && other.name === name && other.action !== action)) return words.contradicts(name);
  }
  return false;
}

function rules({ callers, sentinelApp, sentinelResources, dubbo }: ReturnType<typeof valuesOf>) {
  const words = texts().intentions;
  const hasResources = itemsOf(sentinelResources).length > 0;
  return {
    callers: callersRule(callers),
    sentinelApp: sentinelApp ? !isName(sentinelApp) && words.badApp : hasResources && words.sentinelNeedsBoth,
    sentinelResources: Boolean(sentinelApp) && !hasResources && words.sentinelNeedsBoth,
    dubbo: itemsOf(dubbo).some((one) => !isName(one) || ![1, 3].includes(one.split(':').length)) && words.dubboHint,
  };
}

// An application usually has the name of the service that it registers.
function CallerInput({ kind, ...rest }: InputHTMLAttributes<HTMLInputElement> & { kind: keyof typeof examples }) {
  const { namespaceId } = useServiceRef();
  if (kind === 'app') return <ServiceInput {...rest} ns={namespaceId} />;
  return kind === 'user' ? <UserInput {...rest} /> : <Input {...rest} />;
}

function CallerRow({ row, index, onChange, onRemove }: { row: Pair; index: number; onChange: (row: Pair) => void; onRemove: () => void }) {
  const t = useT();
  const words = t.intentions;
  const { kind, name } = parseCaller(row.key);
  return (
    <div role="group" aria-label={words.row(index + 1)} className="mb-3 flex flex-wrap gap-2 last:mb-0">
      <Select aria-label={words.action} value={row.value} onChange={({ target }) => onChange({ ...row, value: target.value })} className="w-auto">
        {actions.map((one) => (
          <option key={one} value={one}>
            {words.actions[one]}
          </option>
        ))}
      </Select>
      <Select aria-label={words.kind} value={kind} onChange={({ target }) => onChange({ ...row, key: `${target.value}:${name}` })} className="w-auto">
        {callerKinds.map((one) => (
          <option key={one} value={one}>
            {words.kinds[one]}
          </option>
        ))}
      </Select>
      <div className="flex flex-[1_1_12rem] gap-1">
        <CallerInput
          kind={kind}
          aria-label={words.kinds[kind]}
          autoFocus={!name}
          placeholder={examples[kind]}
          value={name}
          onChange={({ target }) => onChange({ ...row, key: `${kind}:${target.value}` })}
        />
        <IconButton label={t.common.remove} icon={X} onClick={onRemove} />
      </div>
    </div>
  );
}

export function IntentionForm({ base, onClose }: { base: IntentionEntry; onClose: () => void }) {
  const t = useT();
  const words = t.intentions;
  const ref = useServiceRef();
  const hasRules = useServer().modules.config;
  const [mode, setMode] = useState(base.mode);
  const enforced = mode === 'enforce';
  const read = async () => {
    const stored = await getIntentions(ref);
    if (!stored.mode) throw new Error(t.errors.missing);
    setMode(stored.mode);
    if (stored.mode !== mode) throw new Error(words.modeChanged(words.modes[stored.mode]));
    return stored;
  };
  const repairs = base.rules?.some((rule) => !rule.inSync); // saving rewrites the rules, even without a change
  const { form, consent } = useLimitForm({
    ns: ref.namespaceId,
    initial: valuesOf(base),
    edit: Boolean(base.mode) && !repairs && editing('intention', read, valuesOf),
    rules,
    notes: enforced,
    changesRules: (values) => enforced && Boolean(base.sentinelApp || base.dubbo || values.sentinelApp || values.dubbo),
    write: (said, { changed: { callers, ...fields }, stored = base }) =>
      saveIntentions({
        ...ref,
        ...fields,
        ...(callers && { allow: listOf(callers, 'allow'), deny: listOf(callers, 'deny') }),
        revision: stored.revision,
        ...said,
      }),
    onClose,
  });
  const rows = form.typed.callers;
  return (
    <SaveDialog
      form={form}
      size="medium"
      onClose={onClose}
      title={words.limit(ref.serviceName)}
      submit={consent.submit ?? t.common.save}
      why={form.why || consent.why}
    >
      <Strip tone={enforced ? 'warn' : 'info'}>{consent.submit ? t.callers.onceApproved : enforced ? words.atOnce : words.observesFirst}</Strip>
      <FieldGroup form={form} name="callers" className="empty:hidden">
        {rows.map((row, i) => (
          <CallerRow
            key={i}
            row={row}
            index={i}
            onChange={(next) => form.set('callers', rows.with(i, next))}
            onRemove={() => form.set('callers', rows.toSpliced(i, 1))}
          />
        ))}
      </FieldGroup>
      <div>
        <Button icon={Plus} onClick={() => form.set('callers', [...rows, blank])}>
          {words.add}
        </Button>
      </div>
      <SelectField form={form} name="default" label={words.others} hint={words.hint} options={actions.map((one) => [one, words.actions[one]])} />
      {hasRules && (
        <details open={Boolean(base.sentinelApp || base.dubbo)}>
          <summary className="cursor-pointer py-1 text-sm font-medium">{words.clients}</summary>
          <div className="grid gap-3 pt-1 sm:grid-cols-2">
            <p className="text-xs text-fg-2 sm:col-span-2">{words.clientsText}</p>
            <TextField form={form} name="sentinelApp" label={words.sentinelApp} />
            <TextField form={form} name="sentinelResources" label={words.sentinelResources} hint={t.catalog.commas} />
            <TextField form={form} name="dubbo" label={words.dubbo} hint={words.dubboHint} className="sm:col-span-2" />
          </div>
        </details>
      )}
      {consent.fields}
    </SaveDialog>
  );
}
