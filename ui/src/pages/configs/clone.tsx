import type { Policy } from '../../api/config';
import type { ConfigsConfigRow } from '../../api/generated';
import { useNamespaceNames, useNamespaces } from '../../app/namespace';
import { may, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { SelectField } from '../../form/fields';
import type { Form } from '../../form/form';
import { texts, useT } from '../../i18n';
import { Field, Input } from '../../ui/field';
import { PlanDialog, usePlanStep } from '../bulk/plan';
import { dataIdRule, groupRule } from './rules';
import type { Chosen } from './selection';

const allPolicies = ['ABORT', 'SKIP', 'OVERWRITE'] as const;

export function PolicySelect({ form, policies = allPolicies }: { form: Form<{ policy: Policy }>; policies?: readonly Policy[] }) {
  const t = useT().transfer;
  return (
    <SelectField form={form} name="policy" label={t.policy} hint={t.policyText[form.values.policy]} options={policies.map((key) => [key, t.policies[key]])} />
  );
}

interface Props {
  ns: string;
  chosen: { rows: Pick<ConfigsConfigRow, 'id' | 'groupName' | 'dataId'>[] } | Extract<Chosen, { all: number }>;
  onClose: () => void;
}

type Row = Pick<ConfigsConfigRow, 'id' | 'groupName' | 'dataId'>;
const noRows: Row[] = [];

type Item = Record<'groupName' | 'dataId' | 'asGroup' | 'asDataId', string>;

// Returns the broken rules of each new name. The server decides about a name that is copied unchanged.
function nameProblems(items: Item[]) {
  const seen = new Set<string>();
  return items.map(({ groupName, dataId, asGroup, asDataId }) => {
    const name = JSON.stringify([asGroup, asDataId]);
    const repeated = seen.has(name) && texts().transfer.nameRepeated;
    seen.add(name);
    return { asDataId: (asDataId !== dataId && dataIdRule(asDataId)) || repeated, asGroup: asGroup !== groupName && groupRule(asGroup) };
  });
}

function Names({ form }: { form: Form<{ selection: Item[] }> }) {
  const t = useT();
  const items = form.typed.selection;
  const problems = nameProblems(form.values.selection);
  const columns = [
    ['asDataId', t.configs.dataId],
    ['asGroup', t.common.group],
  ] as const;
  return (
    <div className="grid grid-cols-2 gap-x-3 gap-y-2">
      {columns.map(([field, label]) => (
        <span key={field} className="text-xs font-medium text-fg-2">
          {label}
        </span>
      ))}
      {items.flatMap((item, i) =>
        columns.map(([field, label]) => (
          <Field key={`${i} ${field}`} label={`${label} ${i + 1}`} error={problems[i]![field]} className="*:[label]:sr-only relative">
            {(props) => (
              <Input {...props} value={item[field]} onChange={(event) => form.set('selection', items.with(i, { ...item, [field]: event.target.value }))} />
            )}
          </Field>
        )),
      )}
    </div>
  );
}

/**
 * Clones configs to another namespace or to new names. The user chooses the destination and then reviews the effect on
 * each config.
 */
export function CloneDialog({ ns, chosen, onClose }: Props) {
  const rows = 'rows' in chosen ? chosen.rows : noRows;
  const count = 'rows' in chosen ? rows.length : chosen.all;
  const t = useT();
  const me = useMe();
  const { data: namespaces = [] } = useNamespaces();
  const nameOf = useNamespaceNames();
  const { form, planned, onBack } = usePlanStep(
    { target: '', policy: 'SKIP' as Policy, selection: rows.map(({ groupName, dataId }) => ({ groupName, dataId, asGroup: groupName, asDataId: dataId })) },
    ({ target, selection }) => {
      const same = target === ns && ('all' in chosen || selection.some((item) => item.dataId === item.asDataId && item.groupName === item.asGroup));
      return {
        target: !target ? t.transfer.targetMissing : same && t.transfer.sameName,
        selection: nameProblems(selection)
          .flatMap(Object.values<string | false>)
          .find(Boolean),
      };
    },
    { targetNamespaceId: 'target' },
  );
  const { target, policy, selection } = form.values;
  if (planned) {
    const to = { targetNamespaceId: target, policy };
    return (
      <PlanDialog
        title={t.transfer.cloneTitle(count)}
        ask={{ action: 'config.clone', namespaceId: ns, ...('rows' in chosen ? { selection, more: to } : { more: { ...chosen.filter, ...to } }) }}
        submit={t.configs.clone}
        stale={[['configs', target], ['compare']]}
        done={(count) => t.transfer.result(count, 0, 0)}
        again={(rest) =>
          'all' in chosen
            ? rest.map(({ target: { groupName, dataId } }) => ({ groupName, dataId }))
            : selection.filter((one) => rest.some((item) => item.target.groupName === one.asGroup && item.target.dataId === one.asDataId))
        }
        onBack={onBack}
        onClose={onClose}
        onDone={onClose}
      />
    );
  }
  const writable = namespaces.filter((one) => may(me, one.namespace || 'public', 'config', 'w'));
  return (
    <SaveDialog local form={form} onClose={onClose} size="large" title={t.transfer.cloneTitle(count)} submit={t.bulk.plan}>
      <div className="grid gap-4 sm:grid-cols-2">
        <SelectField
          form={form}
          name="target"
          label={t.transfer.target}
          autoFocus
          options={[['', t.transfer.choose], ...writable.map((one) => [one.namespace, nameOf(one.namespace)] as const)]}
        />
        <PolicySelect form={form} policies={allPolicies.slice(1)} />
      </div>
      {selection.length > 0 && <Names form={form} />}
    </SaveDialog>
  );
}
