import { useNavigate } from '@tanstack/react-router';
import { useState } from 'react';
import type { Preset, RuleKind, Target } from '../../api/rules';
import { usePath } from '../../app/query';
import { ServiceInput } from '../../app/references';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { FormDialog } from '../../ui/dialog';
import { Field, Input, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { RuleForm } from './form';
import { useReview } from './review';
import { dataIdOf, initial, wordFor } from './values';

// Prompts for a rule's target and suggests the config that its client reads.
function usePlace(kind: RuleKind, target: Target, service: string) {
  const t = useT();
  const { ns } = usePath();
  const navigate = useNavigate();
  const dubboService = service.includes(':');
  const [scope, setScope] = useState(dubboService ? 'interface' : 'application');
  const [name, setName] = useState(target === (dubboService ? 'application' : 'interface') ? '' : service);
  const [own, setOwn] = useState<{ kind?: string; dataId?: string | undefined; group?: string }>({});
  const typed = own.kind === kind.id ? own : { kind: kind.id };
  const named = target === 'applicationOrInterface' ? scope : target;
  const ref = { namespaceId: ns, kind: kind.id, groupName: typed.group ?? kind.group, dataId: typed.dataId ?? dataIdOf(kind, name, named === 'interface') };
  const input = (label: string, value: string, set: (value: string) => void, hint?: string | false) => (
    <Field label={label} hint={hint}>
      {(props) => <Input {...props} autoCapitalize="none" className="font-mono" value={value} onChange={(event) => set(event.target.value.trim())} />}
    </Field>
  );
  return {
    ref,
    why: !(ref.dataId && ref.groupName) && t.rules.nameFirst,
    open: () => void navigate({ to: '/ns/$ns/rules/$group/$name', params: { ns, group: ref.groupName, name: ref.dataId }, search: { kind: kind.id } }),
    target: (
      <>
        {target === 'applicationOrInterface' && (
          <Field label={t.rules.labels.scope}>
            {(props) => (
              <Select {...props} value={scope} onChange={(event) => setScope(event.target.value)}>
                <option value="application">{t.rules.labels.application}</option>
                <option value="interface">{t.rules.labels.interface}</option>
              </Select>
            )}
          </Field>
        )}
        {named === 'interface' ? (
          input(wordFor(t.rules.labels, named), name, setName, t.rules.interfaceHint)
        ) : (
          <Field label={wordFor(t.rules.labels, named)}>
            {(props) => <ServiceInput {...props} ns={ns} autoCapitalize="none" value={name} onChange={(event) => setName(event.target.value.trim())} />}
          </Field>
        )}
      </>
    ),
    config: (
      <div className="grid gap-3 border-t border-line pt-3 sm:grid-cols-2">
        {input(t.rules.dataId, ref.dataId, (dataId) => setOwn({ ...typed, dataId }))}
        {input(t.common.group, ref.groupName, (group) => setOwn({ ...typed, group }))}
        <p className="col-span-full text-xs text-fg-3 wrap-anywhere">{wordFor(t.rules.reads, kind.product)}</p>
      </div>
    ),
  };
}

/** Chooses the kind and the config of a rule, and opens its editor. */
export function NewRule({ kinds, service, onClose }: { kinds: RuleKind[]; service: string; onClose: () => void }) {
  const t = useT();
  const [kind, setKind] = useState(kinds[0]!);
  const place = usePlace(kind, kind.target, service);
  return (
    <FormDialog open local size="medium" title={t.rules.newRule} submit={t.common.continue} why={place.why} onClose={onClose} onSubmit={place.open}>
      <Field label={t.rules.labels.kind} hint={kind.path && <span className="font-mono wrap-anywhere">{kind.path}</span>}>
        {(props) => (
          <Select {...props} value={kind.id} onChange={(event) => setKind(kinds[event.target.selectedIndex]!)}>
            {kinds.map((one) => (
              <option key={one.id} value={one.id}>
                {one.product} · {wordFor(t.rules.kinds, one.id)}
              </option>
            ))}
          </Select>
        )}
      </Field>
      {place.target}
      {place.config}
    </FormDialog>
  );
}

/** Prompts for a preset's inputs and publishes the resulting rule. */
export function PresetDialog({
  preset,
  kind,
  title,
  service,
  onClose,
}: {
  preset: Preset;
  kind: RuleKind;
  title: string;
  service: string;
  onClose: () => void;
}) {
  const t = useT();
  const place = usePlace(kind, preset.target, service);
  const [inputs, setInputs] = useState(() => initial(preset.inputs));
  const review = useReview(place.open);
  const problems = review.problems ?? [];
  const elsewhere = problems.some((one) => !preset.inputs.fields!.some((field) => one.path === `/${field.name}`));
  return (
    review.dialog ?? (
      <FormDialog
        open
        size="medium"
        title={title}
        description={wordFor(t.rules.presetTexts, preset.id)}
        submit={t.edit.review}
        why={place.why}
        busy={review.busy}
        onClose={onClose}
        onSubmit={() => review.start({ ...place.ref, preset: preset.id, content: JSON.stringify(inputs) })}
      >
        {elsewhere && (
          <div role="alert">
            <Strip action={<Button onClick={place.open}>{t.common.open}</Button>}>{t.rules.mendFirst}</Strip>
          </div>
        )}
        {place.target}
        <RuleForm schema={preset.inputs} value={inputs} path="" problems={problems} onChange={setInputs} />
        {place.config}
      </FormDialog>
    )
  );
}
