import { SaveDialog } from '../../form/dialog';
import { CheckField, FieldGroup, SelectField, TextField } from '../../form/fields';
import { itemsOf } from '../../form/values';
import { useT } from '../../i18n';
import { types } from '../../lib/lint/check';
import { Input } from '../../ui/field';
import { PlanDialog, usePlanStep } from '../bulk/plan';
import { tagsRule, textRule } from './rules';
import { countOf, type Chosen } from './selection';

interface Props {
  ns: string;
  chosen: Chosen;
  onClose: () => void;
  onDone: () => void;
}

const tagActions = ['', 'addTags', 'removeTags', 'setTags'] as const;

// The application and the description replace the existing values only if their checkboxes are selected.
const initial = { type: '', action: '' as (typeof tagActions)[number], tags: '', setsApp: false, app: '', setsDesc: false, desc: '' };

/** Edits the metadata of several configs. The user enters the changes and then reviews the effect on each config. */
export function LabelDialog({ ns, chosen, onClose, onDone }: Props) {
  const t = useT();
  const count = countOf(chosen);
  const { form, planned, onBack } = usePlanStep(
    initial,
    ({ action, tags, setsApp, app, setsDesc, desc }) => ({
      tags: action !== '' && ((action !== 'setTags' && !itemsOf(tags).length && t.label.tagsMissing) || (action !== 'removeTags' && tagsRule(tags))),
      app: setsApp && textRule(app),
      desc: setsDesc && textRule(desc),
    }),
    { setType: 'type', setAppName: 'app', setDesc: 'desc', addTags: 'tags', removeTags: 'tags', setTags: 'tags' },
  );
  const { type, action, tags, setsApp, app, setsDesc, desc } = form.values;
  if (planned) {
    const more = {
      ...(type && { setType: type }),
      ...(setsApp && { setAppName: app }),
      ...(setsDesc && { setDesc: desc }),
      ...(action && { [action]: itemsOf(tags).join(',') }),
    };
    return (
      <PlanDialog
        title={t.label.title(count)}
        ask={{
          action: 'config.label',
          namespaceId: ns,
          ...('rows' in chosen
            ? { selection: chosen.rows.map(({ groupName, dataId, md5 }) => ({ groupName, dataId, md5 })), more }
            : { more: { ...chosen.filter, ...more } }),
        }}
        submit={t.label.submit}
        stale={[
          ['configs', ns],
          ['config', ns],
          ['releases', ns],
        ]}
        done={t.label.done}
        again={(items) => items.map(({ target: { groupName, dataId } }) => ({ groupName, dataId }))}
        onBack={onBack}
        onClose={onClose}
        onDone={onDone}
      >
        <p className="text-sm text-fg-2">{t.label.text}</p>
      </PlanDialog>
    );
  }
  const replaced = (checkbox: 'setsApp' | 'setsDesc', name: 'app' | 'desc', label: string) => (
    <div className="flex flex-col gap-1.5">
      <CheckField form={form} name={checkbox} label={t.label.replace(label)} />
      {form.values[checkbox] && (
        <FieldGroup form={form} name={name}>
          <Input aria-label={label} autoFocus placeholder={t.label.blank} {...form.bind(name)} />
        </FieldGroup>
      )}
    </div>
  );
  return (
    <SaveDialog
      local
      form={form}
      onClose={onClose}
      title={t.label.title(count)}
      description={t.label.text}
      submit={t.bulk.plan}
      why={!type && !action && !setsApp && !setsDesc && t.label.nothing}
    >
      <SelectField form={form} name="type" label={t.configs.type} autoFocus options={['', ...types].map((one) => [one, one || t.label.leave])} />
      <div className="grid gap-3 sm:grid-cols-2">
        <SelectField form={form} name="action" label={t.configs.tags} options={tagActions.map((one) => [one, one ? t.label.tagActions[one] : t.label.leave])} />
        {action && <TextField form={form} name="tags" label={t.label.tagList} />}
      </div>
      {replaced('setsApp', 'app', t.configs.app)}
      {replaced('setsDesc', 'desc', t.common.description)}
    </SaveDialog>
  );
}
