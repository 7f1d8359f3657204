import { addRecord, deleteRecord, dnsKeys, getZone, updateRecord, type RecordType, type Zone } from '../../api/dns';
import type { DomainsRecordView } from '../../api/generated';
import { useAction } from '../../app/mutate';
import { NamespaceSelect, ServiceInput } from '../../app/references';
import { SaveDialog } from '../../form/dialog';
import { FieldGroup, FormField, TextField } from '../../form/fields';
import { editing, useForm, type Form } from '../../form/form';
import { numberFrom } from '../../form/rules';
import { changesOf } from '../../form/values';
import { texts, useT } from '../../i18n';
import { Confirm } from '../../ui/confirm';
import { cx } from '../../ui/cx';
import { Field, Input, Select } from '../../ui/field';
import { checkRule, networksRule, partRule, recordNameRule, ttlRule } from './rules';
import { fullName, initialParts, joinCheck, joinValue, literal, networkList, partsOf, recordTypes, splitCheck, splitValue } from './values';

const noParts = { part0: '', part1: '', part2: '', value: '' };
type PartName = keyof typeof noParts;

// Returns the form field of each part of a record's value. The last part is named value, and so shows the server's errors.
const partNames = (type: RecordType) => partsOf[type].map((_, i, all) => (i === all.length - 1 ? 'value' : `part${i}`) as PartName);

const partValues = (type: RecordType, record?: DomainsRecordView) => {
  const parts = record?.type === type ? splitValue(type, record.value) : initialParts(type);
  return { ...noParts, ...Object.fromEntries(partNames(type).map((name, i) => [name, parts[i] ?? ''])) };
};

const valuesOf = (record?: DomainsRecordView) => ({
  name: record?.name ?? '',
  type: record?.type ?? 'A',
  ...partValues(record?.type ?? 'A', record),
  ttl: String(record?.ttl ?? ''),
  weight: String(record?.weight ?? 1),
  networks: record?.networks?.join(', ') ?? '',
  check: record?.check ?? '',
});

type Values = ReturnType<typeof valuesOf>;

const isAddress = (type: RecordType) => type === 'A' || type === 'AAAA';

function paramsOf(values: Values) {
  const { name, type, ttl, weight, networks, check } = values;
  const parts = partNames(type).map((part) => values[part]);
  return {
    name: type === 'NS' ? '@' : name, // delegations are not supported
    type,
    value: joinValue(type, parts),
    ttl,
    weight: weight || '1',
    networks: networkList(networks),
    check: isAddress(type) ? check : '',
  };
}

function problemsOf(values: Values, zone: string) {
  const { name, type, ttl, weight, networks, check } = paramsOf(values);
  return {
    name: recordNameRule(name, type, zone),
    ...Object.fromEntries(partNames(type).map((part, i) => [part, partRule(partsOf[type][i]!, values[part])])),
    ttl: ttl !== '' && ttlRule(ttl),
    weight: numberFrom(weight, 0, 10_000),
    networks: networksRule(networks),
    check: checkRule(check),
  };
}

// A record's ID is a hash of its name, type, value and view, so a change to one of them replaces the record.
async function readRecord(zone: string, id: string) {
  const { serial, records } = await getZone(zone);
  const record = records.find((one) => one.id === id);
  if (!record) throw new Error(texts().dns.recordGone);
  return { ...record, serial };
}

const thirds = 'grid gap-3 sm:grid-cols-3';

function CheckFields({ form }: { form: Form<Values> }) {
  const t = useT();
  const check = splitCheck(form.typed.check);
  const bind = (name: keyof typeof check) => ({
    value: check[name],
    onChange: (event: { target: { value: string } }) => form.set('check', joinCheck({ ...check, [name]: event.target.value })),
  });
  return (
    <FieldGroup form={form} name="check">
      <div className={cx(thirds, literal.className)}>
        <Field label={t.dns.check}>
          {(props) => (
            <Select {...props} {...bind('kind')}>
              <option value="">{t.common.none}</option>
              <option value="tcp">TCP</option>
              <option value="http">HTTP</option>
            </Select>
          )}
        </Field>
        {check.kind && <Field label={t.dns.parts.port}>{(props) => <Input {...props} {...bind('port')} inputMode="numeric" />}</Field>}
        {check.kind === 'http' && <Field label={t.dns.path}>{(props) => <Input {...props} {...bind('path')} autoCapitalize="none" placeholder="/" />}</Field>}
      </div>
    </FieldGroup>
  );
}

function AliasFields({ form }: { form: Form<Values> }) {
  const labels = useT().dns.parts;
  return (
    <>
      <FormField form={form} name="part0" label={labels.namespace}>
        {(props) => <NamespaceSelect {...props} {...form.bind('part0')} />}
      </FormField>
      <TextField {...literal} form={form} name="part1" label={labels.group} placeholder="DEFAULT_GROUP" />
      <FormField form={form} name="value" label={labels.service}>
        {(props) => <ServiceInput {...props} {...form.bind('value')} ns={form.values.part0} group={form.values.part1} />}
      </FormField>
    </>
  );
}

/** Adds a record, or edits the given record. */
export function RecordForm({ zone, record, onClose }: { zone: Zone; record?: DomainsRecordView | undefined; onClose: () => void }) {
  const t = useT();
  const form = useForm({
    initial: valuesOf(record),
    edit:
      record &&
      editing(
        'dns-record',
        () => readRecord(zone.name, record.id),
        (stored) => valuesOf(stored),
      ),
    rules: (values) => problemsOf(values, zone.name),
    save: ({ values, before, stored }) =>
      stored
        ? updateRecord({ zone: zone.name, serial: stored.serial }, stored.id, changesOf(paramsOf(before), paramsOf(values)))
        : addRecord({ zone: zone.name }, paramsOf(values)),
    done: t.common.saved,
    stale: [dnsKeys.all],
    then: onClose,
  });
  const { name, type } = paramsOf(form.values);
  const choose = (next: RecordType) => {
    form.set('type', next);
    for (const [part, value] of Object.entries(changesOf<typeof noParts>(form.typed, partValues(next, record)))) form.set(part as PartName, value);
  };
  return (
    <SaveDialog form={form} size="medium" onClose={onClose} title={record ? t.dns.editRecord : t.dns.newRecord} submit={t.common.save}>
      <div className="grid gap-3 sm:grid-cols-2">
        <FormField form={form} name="name" label={t.common.name} hint={name ? fullName(name, zone.name) : t.dns.nameText} className={literal.className}>
          {(props) => <Input {...props} {...form.bind('name')} {...(type === 'NS' && { value: name, readOnly: true })} autoFocus autoCapitalize="none" />}
        </FormField>
        <FormField form={form} name="type" label={t.dns.type} hint={t.dns.types[type]}>
          {(props) => (
            <Select {...props} className="font-mono" value={type} onChange={(event) => choose(event.target.value as RecordType)}>
              {recordTypes.map((one) => (
                <option key={one}>{one}</option>
              ))}
            </Select>
          )}
        </FormField>
      </div>
      <div className={thirds}>
        {type === 'SERVICE' ? (
          <AliasFields form={form} />
        ) : (
          partsOf[type].map(({ key, example, short }, i) => (
            <TextField
              {...literal}
              key={key}
              form={form}
              name={partNames(type)[i]!}
              label={t.dns.parts[key]}
              placeholder={example}
              className={cx(literal.className, !short && 'col-span-full')}
            />
          ))
        )}
      </div>
      <div className="grid grid-cols-2 gap-3 border-t border-line pt-4">
        <TextField {...literal} form={form} name="ttl" label={t.dns.ttlSeconds} hint={t.dns.ttlText} inputMode="numeric" placeholder={String(zone.ttl)} />
        <TextField {...literal} form={form} name="weight" label={t.dns.weight} hint={t.dns.weightText} inputMode="decimal" placeholder="1" />
      </div>
      <TextField {...literal} form={form} name="networks" label={t.dns.view} hint={t.dns.viewText} />
      {isAddress(type) && <CheckFields form={form} />}
    </SaveDialog>
  );
}

export function DeleteRecord({ zone, record, onClose }: { zone: Zone; record: DomainsRecordView; onClose: () => void }) {
  const t = useT();
  const action = useAction({ run: () => deleteRecord({ zone: zone.name }, record.id), done: t.dns.recordDeleted, stale: [dnsKeys.all], then: onClose });
  return (
    <Confirm open onClose={onClose} title={t.dns.deleteRecordTitle} submit={t.common.delete} busy={action.isPending} onConfirm={() => action.mutate()}>
      <p className="font-mono text-xs">
        {fullName(record.name, zone.name)} {record.type} {record.value} {record.networks && `(${record.networks.join(', ')})`}
      </p>
      <p className="text-fg-2">{t.dns.deleteRecordText(record.ttl ?? zone.ttl)}</p>
    </Confirm>
  );
}
