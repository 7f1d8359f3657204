import type { RegistryServiceDetailV3 } from '../../api/generated';
import { createService, getService, updateService, type ServiceName } from '../../api/naming';
import { SaveDialog } from '../../form/dialog';
import { PairsField, SelectField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { distinctKeys, numberFrom } from '../../form/rules';
import { fromPairs, toPairs } from '../../form/values';
import { useT } from '../../i18n';
import { groupRule, serviceNameRule } from './rules';

interface Props {
  ns: string;
  service?: RegistryServiceDetailV3;
  onClose: () => void;
  onDone?: (name: ServiceName) => void;
}

const valuesOf = (service?: RegistryServiceDetailV3) => ({
  serviceName: service?.serviceName ?? '',
  groupName: service?.groupName ?? 'DEFAULT_GROUP',
  protectThreshold: String(service?.protectThreshold ?? 0),
  ephemeral: String(service?.ephemeral ?? false),
  selectorType: service?.selector?.type ?? 'none',
  expression: service?.selector?.expression ?? '',
  metadata: toPairs(service?.metadata),
});

const isExpression = (text: string) =>
  !text ||
  text
    .replace(/\s/g, '')
    .split('&')
    .every((term) => /^CONSUMER\.label\.([^=<>!]+)=PROVIDER\.label\.\1$/.test(term));

/** Creates a service or edits an existing one. */
export function ServiceForm({ ns, service, onClose, onDone }: Props) {
  const t = useT();
  const form = useForm({
    initial: valuesOf(service),
    edit: service && editing('service', () => getService({ ns, group: service.groupName, service: service.serviceName }), valuesOf),
    rules: (values) => ({
      serviceName: !service && serviceNameRule(values.serviceName),
      groupName: !service && groupRule(values.groupName),
      protectThreshold: numberFrom(values.protectThreshold, 0, 1),
      expression: values.selectorType !== 'none' && !isExpression(values.expression) && t.services.badExpression,
      metadata: distinctKeys(values.metadata),
    }),
    params: { selector: 'expression' },
    save: async ({ values }) => {
      const at = { ns, group: values.groupName, service: values.serviceName };
      await (service ? updateService : createService)(at, {
        protectThreshold: Number(values.protectThreshold),
        metadata: fromPairs(values.metadata),
        selector: values.selectorType === 'none' ? { type: 'none' } : { type: values.selectorType, expression: values.expression },
        ephemeral: values.ephemeral === 'true',
      });
      return at;
    },
    done: (at) => (service ? t.common.saved : t.services.created(at.service)),
    stale: [
      ['services', ns],
      ['service', ns],
    ],
    then: (at) => {
      onClose();
      onDone?.(at);
    },
  });
  return (
    <SaveDialog
      form={form}
      onClose={onClose}
      size="medium"
      title={service ? service.serviceName : t.services.create}
      submit={service ? t.common.save : t.common.create}
    >
      <div className="grid gap-4 sm:grid-cols-2">
        {!service && <TextField form={form} name="serviceName" label={t.services.name} autoFocus required />}
        {!service && <TextField form={form} name="groupName" label={t.common.group} required />}
        <TextField form={form} name="protectThreshold" label={t.services.threshold} hint={t.services.thresholdText} inputMode="decimal" />
        {!service && (
          <SelectField
            form={form}
            name="ephemeral"
            label={t.services.kind}
            hint={t.services.kindUndecided}
            options={[
              ['false', t.services.kinds.persistent],
              ['true', t.services.kinds.ephemeral],
            ]}
          />
        )}
        <SelectField
          form={form}
          name="selectorType"
          label={t.services.selector}
          options={[
            ['none', t.common.none],
            ['label', t.services.label],
          ]}
        />
        {form.values.selectorType !== 'none' && (
          <TextField
            form={form}
            name="expression"
            label={t.services.expression}
            placeholder="CONSUMER.label.zone = PROVIDER.label.zone"
            className="sm:col-span-2"
          />
        )}
      </div>
      <PairsField form={form} name="metadata" label={t.services.metadata} />
    </SaveDialog>
  );
}
