import { useNavigate } from '@tanstack/react-router';
import type { RulesKind, RulesPreset } from '../../api/generated';
import type { RuleRef, Target } from '../../api/rules';
import { usePath } from '../../app/query';
import { ServiceInput } from '../../app/references';
import { SaveDialog } from '../../form/dialog';
import { FormField, SelectField, TextField } from '../../form/fields';
import { useForm, type Form } from '../../form/form';
import { required } from '../../form/rules';
import { texts, useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Input, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { RuleForm } from './form';
import { useReview } from './review';
import { dataIdOf, initial, wordFor } from './values';

/** A rule's target and config. Until the user edits them, dataId and groupName follow the kind and the target. */
interface Values {
  kind: RulesKind;
  /** The type of target that the kind or the preset applies to. */
  target: Target;
  scope: 'application' | 'interface';
  name: string;
  dataId: string | undefined;
  groupName: string | undefined;
  /** The inputs of a preset. */
  inputs?: unknown;
}

function initialValues(kind: RulesKind, target: Target, service: string): Values {
  const scope = service.includes(':') ? 'interface' : 'application';
  const fits = target === scope || target === 'applicationOrInterface';
  return { kind, target, scope, name: fits ? service : '', dataId: undefined, groupName: undefined };
}

const targetOf = ({ target, scope }: Values) => (target === 'applicationOrInterface' ? scope : target);

const configOf = (values: Values) => ({
  kind: values.kind.id,
  groupName: values.groupName ?? values.kind.group,
  dataId: values.dataId ?? dataIdOf(values.kind, values.name, targetOf(values) === 'interface'),
});

function rules(values: Values) {
  const { dataId, groupName } = configOf(values);
  return { name: !dataId && !values.name && texts().rules.nameFirst, dataId: required(dataId), groupName: required(groupName) };
}

function useOpenEditor() {
  const { ns } = usePath();
  const navigate = useNavigate();
  return ({ kind, groupName, dataId }: Omit<RuleRef, 'namespaceId'>) =>
    navigate({ to: '/ns/$ns/rules/$group/$name', params: { ns, group: groupName, name: dataId }, search: { kind } });
}

function TargetFields({ form }: { form: Form<Values> }) {
  const t = useT();
  const { ns } = usePath();
  const { labels } = t.rules;
  return (
    <>
      {form.values.target === 'applicationOrInterface' && (
        <SelectField form={form} name="scope" label={labels.scope} options={(['application', 'interface'] as const).map((one) => [one, labels[one]])} />
      )}
      {targetOf(form.values) === 'interface' ? (
        <TextField form={form} name="name" label={labels.interface} hint={t.rules.interfaceHint} autoCapitalize="none" className="[&_input]:font-mono" />
      ) : (
        <FormField form={form} name="name" label={labels.application}>
          {(props) => <ServiceInput {...props} {...form.bind('name')} ns={ns} autoCapitalize="none" />}
        </FormField>
      )}
    </>
  );
}

// Suggests the config that the rule's client reads.
function ConfigFields({ form }: { form: Form<Values> }) {
  const t = useT();
  const config = configOf(form.typed);
  const field = (name: 'dataId' | 'groupName', label: string) => (
    <FormField form={form} name={name} label={label}>
      {(props) => <Input {...props} {...form.bind(name)} value={config[name]} autoCapitalize="none" className="font-mono" />}
    </FormField>
  );
  return (
    <div className="grid gap-3 border-t border-line pt-3 sm:grid-cols-2">
      {field('dataId', t.rules.dataId)}
      {field('groupName', t.common.group)}
      <p className="col-span-full text-xs text-fg-3 wrap-anywhere">{wordFor(t.rules.reads, form.values.kind.product)}</p>
    </div>
  );
}

/** Chooses the kind and the config of a rule, and opens its editor. */
export function NewRule({ kinds, service, onClose }: { kinds: RulesKind[]; service: string; onClose: () => void }) {
  const t = useT();
  const open = useOpenEditor();
  const form = useForm({ initial: initialValues(kinds[0]!, kinds[0]!.target, service), rules, save: ({ values }) => open(configOf(values)) });
  const { kind } = form.values;
  const choose = (next: RulesKind) => form.reset({ ...form.values, kind: next, target: next.target, dataId: undefined, groupName: undefined });
  return (
    <SaveDialog form={form} local size="medium" title={t.rules.newRule} submit={t.common.continue} onClose={onClose}>
      <FormField form={form} name="kind" label={t.rules.labels.kind} hint={kind.path && <span className="font-mono wrap-anywhere">{kind.path}</span>}>
        {(props) => (
          <Select {...props} value={kind.id} onChange={(event) => choose(kinds[event.target.selectedIndex]!)}>
            {kinds.map((one) => (
              <option key={one.id} value={one.id}>
                {one.product} · {wordFor(t.rules.kinds, one.id)}
              </option>
            ))}
          </Select>
        )}
      </FormField>
      <TargetFields form={form} />
      <ConfigFields form={form} />
    </SaveDialog>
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
  preset: RulesPreset;
  kind: RulesKind;
  title: string;
  service: string;
  onClose: () => void;
}) {
  const t = useT();
  const { ns } = usePath();
  const openEditor = useOpenEditor();
  const form = useForm<Values>({
    initial: { ...initialValues(kind, preset.target, service), inputs: initial(preset.inputs) },
    rules,
    save: ({ values }) => review.start({ namespaceId: ns, ...configOf(values), preset: preset.id, content: JSON.stringify(values.inputs) }),
  });
  const open = (): void => void openEditor(configOf(form.values));
  const review = useReview(open);
  const problems = review.problems ?? [];
  const elsewhere = problems.some((one) => !preset.inputs.fields!.some((field) => one.path === `/${field.name}`));
  return (
    review.dialog ?? (
      <SaveDialog form={form} size="medium" title={title} description={wordFor(t.rules.presetTexts, preset.id)} submit={t.edit.review} onClose={onClose}>
        {elsewhere && (
          <div role="alert">
            <Strip action={<Button onClick={open}>{t.common.open}</Button>}>{t.rules.mendFirst}</Strip>
          </div>
        )}
        <TargetFields form={form} />
        <RuleForm schema={preset.inputs} value={form.typed.inputs} path="" problems={problems} onChange={(inputs) => form.set('inputs', inputs)} />
        <ConfigFields form={form} />
      </SaveDialog>
    )
  );
}
