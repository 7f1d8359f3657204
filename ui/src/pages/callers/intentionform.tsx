import { Plus, X } from 'lucide-react';
import { useState, type InputHTMLAttributes } from 'react';
import { callerKinds, saveIntentions, type Intentions } from '../../api/traffic';
import { UserInput, ServiceInput } from '../../app/references';
import { useServer } from '../../app/server';
import { useT } from '../../i18n';
import { Button, IconButton } from '../../ui/button';
import { FormDialog } from '../../ui/dialog';
import { Field, Input, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { useServiceRef } from '../services/catalogparts';
import { useLimitWrite } from './limitwrite';

const actions = ['allow', 'deny'] as const;
const examples = { app: 'web', user: 'ann', address: '10.0.0.0/8' };

export const parseCaller = (text: string) => ({ kind: text.slice(0, text.indexOf(':')) as keyof typeof examples, name: text.slice(text.indexOf(':') + 1) });

const blank = { action: 'allow', ...parseCaller('app:') };

// An application usually has the name of the service that it registers.
function CallerInput({ kind, ...rest }: InputHTMLAttributes<HTMLInputElement> & { kind: keyof typeof examples }) {
  const { namespaceId } = useServiceRef();
  if (kind === 'app') return <ServiceInput {...rest} ns={namespaceId} />;
  return kind === 'user' ? <UserInput {...rest} /> : <Input {...rest} />;
}

export function IntentionForm({ base, onClose }: { base: Intentions; onClose: () => void }) {
  const t = useT();
  const words = t.intentions;
  const ref = useServiceRef();
  const hasRules = useServer().modules.config;
  const [rows, setRows] = useState<(typeof blank)[]>(
    base.mode ? actions.flatMap((action) => (base[action] ?? []).map((text) => ({ action, ...parseCaller(text) }))) : [blank],
  );
  const [fields, setFields] = useState({
    default: String(base.default ?? 'deny'),
    sentinelApp: base.sentinelApp ?? '',
    sentinelResources: base.sentinelResources?.join(', ') ?? '',
    dubbo: base.dubbo?.join(', ') ?? '',
  });
  const enforced = base.mode === 'enforce';
  const listed = (action: string) =>
    rows
      .filter((row) => row.action === action)
      .flatMap((row) =>
        row.name
          .split(',')
          .filter((name) => name.trim())
          .map((name) => `${row.kind}:${name.trim()}`),
      )
      .join(',');
  const {
    consent,
    action: mutation,
    outcome,
  } = useLimitWrite({
    ns: ref.namespaceId,
    notes: enforced,
    changesRules: enforced && Boolean(base.sentinelApp || base.dubbo || fields.sentinelApp || fields.dubbo),
    write: (said) => saveIntentions({ ...ref, ...fields, allow: listed('allow'), deny: listed('deny'), revision: base.revision, ...said }),
    onClose,
  });
  type Changed = { target: { value: string } };
  const cell = (i: number, name: keyof typeof blank) => ({
    value: rows[i]![name],
    onChange: ({ target }: Changed) => setRows(rows.map((row, at) => (at === i ? { ...row, [name]: target.value } : row))),
  });
  const bind = (name: keyof typeof fields) => ({ value: fields[name], onChange: ({ target }: Changed) => setFields({ ...fields, [name]: target.value }) });
  const choices = actions.map((one) => (
    <option key={one} value={one}>
      {words.actions[one]}
    </option>
  ));
  return (
    <FormDialog
      open
      sticky
      size="medium"
      onClose={onClose}
      title={words.limit(ref.serviceName)}
      submit={consent.submit ?? t.common.save}
      why={consent.why}
      busy={mutation.isPending}
      onSubmit={() => mutation.mutate()}
    >
      <Strip tone={enforced ? 'warn' : 'info'}>{consent.submit ? t.callers.onceApproved : enforced ? words.atOnce : words.observesFirst}</Strip>
      {rows.map((row, i) => (
        <div key={i} role="group" aria-label={words.row(i + 1)} className="flex flex-wrap gap-2">
          <Select aria-label={words.action} {...cell(i, 'action')} className="w-auto">
            {choices}
          </Select>
          <Select aria-label={words.kind} {...cell(i, 'kind')} className="w-auto">
            {callerKinds.map((one) => (
              <option key={one} value={one}>
                {words.kinds[one]}
              </option>
            ))}
          </Select>
          <div className="flex flex-[1_1_12rem] gap-1">
            <CallerInput kind={row.kind} aria-label={words.kinds[row.kind]} autoFocus={!row.name} placeholder={examples[row.kind]} {...cell(i, 'name')} />
            <IconButton label={t.common.remove} icon={X} onClick={() => setRows(rows.filter((_, at) => at !== i))} />
          </div>
        </div>
      ))}
      <div>
        <Button icon={Plus} onClick={() => setRows([...rows, blank])}>
          {words.add}
        </Button>
      </div>
      <Field label={words.others} hint={words.hint}>
        {(props) => (
          <Select {...props} {...bind('default')}>
            {choices}
          </Select>
        )}
      </Field>
      {hasRules && (
        <details open={Boolean(base.sentinelApp || base.dubbo)}>
          <summary className="cursor-pointer py-1 text-sm font-medium">{words.clients}</summary>
          <div className="grid gap-3 pt-1 sm:grid-cols-2">
            <p className="text-xs text-fg-2 sm:col-span-2">{words.clientsText}</p>
            <Field label={words.sentinelApp}>{(props) => <Input {...props} {...bind('sentinelApp')} />}</Field>
            <Field label={words.sentinelResources} hint={t.catalog.commas}>
              {(props) => <Input {...props} {...bind('sentinelResources')} />}
            </Field>
            <Field label={words.dubbo} hint={words.dubboHint} className="sm:col-span-2">
              {(props) => <Input {...props} {...bind('dubbo')} />}
            </Field>
          </div>
        </details>
      )}
      {consent.fields}
      {outcome}
    </FormDialog>
  );
}
