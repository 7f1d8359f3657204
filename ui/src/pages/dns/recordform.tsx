import { useState } from 'react';
import { addRecord, deleteRecord, updateRecord, type DnsRecord, type RecordType, type Zone } from '../../api/dns';
import { NamespaceSelect, ServiceInput } from '../../app/references';
import { useT } from '../../i18n';
import { Confirm } from '../../ui/confirm';
import { FormDialog } from '../../ui/dialog';
import { Field, Select } from '../../ui/field';
import { TextField } from './textfield';
import { edited, fullName, initialParts, joinCheck, joinValue, networkList, partsOf, recordTypes, splitCheck, splitValue } from './values';
import { Refusal, useZoneWrite } from './write';

const draftOf = (record?: DnsRecord) => ({
  name: record?.name ?? '',
  type: record?.type ?? 'A',
  parts: record ? splitValue(record.type, record.value) : initialParts('A'),
  ttl: String(record?.ttl ?? ''),
  weight: String(record?.weight ?? 1),
  networks: record?.networks?.join(', ') ?? '',
  check: splitCheck(record?.check),
});

type Draft = ReturnType<typeof draftOf>;

const isAddress = (type: RecordType) => type === 'A' || type === 'AAAA';

const fieldsOf = ({ name, type, parts, ttl, weight, networks, check }: Draft) => ({
  name: type === 'NS' ? '@' : name.trim(), // delegations are not supported
  type,
  value: joinValue(type, parts),
  ttl: ttl.trim(),
  weight: weight.trim() || '1',
  networks: networkList(networks),
  check: isAddress(type) ? joinCheck(check) : '',
});

const thirds = 'grid gap-3 sm:grid-cols-3';

function CheckFields({ check, onChange }: { check: Draft['check']; onChange: (check: Draft['check']) => void }) {
  const t = useT();
  return (
    <div className={thirds}>
      <Field label={t.dns.check}>
        {(props) => (
          <Select {...props} value={check.kind} onChange={(event) => onChange({ ...check, kind: event.target.value })}>
            <option value="">{t.common.none}</option>
            <option value="tcp">TCP</option>
            <option value="http">HTTP</option>
          </Select>
        )}
      </Field>
      {check.kind && <TextField label={t.dns.parts.port} inputMode="numeric" value={check.port} onChange={(port) => onChange({ ...check, port })} />}
      {check.kind === 'http' && <TextField label={t.dns.path} placeholder="/" value={check.path} onChange={(path) => onChange({ ...check, path })} />}
    </div>
  );
}

function AliasFields({ parts, onChange }: { parts: string[]; onChange: (parts: string[]) => void }) {
  const labels = useT().dns.parts;
  const [ns = '', group = '', service = ''] = parts;
  return (
    <>
      <Field label={labels.namespace}>
        {(props) => <NamespaceSelect {...props} value={ns} onChange={(event) => onChange([event.target.value, group, service])} />}
      </Field>
      <TextField label={labels.group} placeholder="DEFAULT_GROUP" value={group} onChange={(value) => onChange([ns, value, service])} />
      <Field label={labels.service}>
        {(props) => <ServiceInput {...props} ns={ns} group={group} value={service} onChange={(event) => onChange([ns, group, event.target.value])} />}
      </Field>
    </>
  );
}

/** Adds or edits a record. record is the state when the dialog opened, and zone is the current state. */
export function RecordForm({ zone, record, onClose }: { zone: Zone; record?: DnsRecord | undefined; onClose: () => void }) {
  const t = useT();
  const [draft, setDraft] = useState(draftOf(record));
  const set = (part: Partial<Draft>) => setDraft({ ...draft, ...part });
  const { type, parts, check } = draft;
  const before = fieldsOf(draftOf(record));
  const fields = fieldsOf(draft);
  const action = useZoneWrite(zone, (ref) => (record ? updateRecord(ref, record.id, edited(before, fields)) : addRecord(ref, fields)), t.common.saved, onClose);

  const blank = partsOf[type].find((_, i) => !parts[i]?.trim())?.key ?? (fields.check && !check.port.trim() ? 'port' : undefined);
  const missing = fields.name ? blank && t.dns.parts[blank] : t.common.name;
  const current = record && zone.records.find((one) => one.id === record.id);
  const labels: Record<string, string> = { ttl: t.dns.ttl, weight: t.dns.weight, check: t.dns.check }; // the other fields determine the record's ID
  const theirs = Object.entries(current ? edited(before, fieldsOf(draftOf(current))) : {}).map(([key, value]) => `${labels[key]} ${value || '–'}`);
  const choose = (next: RecordType) => set({ type: next, parts: next === record?.type ? draftOf(record).parts : initialParts(next) });
  return (
    <FormDialog
      open
      size="medium"
      onClose={onClose}
      title={record ? t.dns.editRecord : t.dns.newRecord}
      submit={t.common.save}
      why={missing && t.dns.missing(missing)}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      <div className="grid gap-3 sm:grid-cols-2">
        <TextField
          autoFocus
          label={t.common.name}
          hint={fields.name ? fullName(fields.name, zone.name) : t.dns.nameText}
          readOnly={type === 'NS'}
          value={type === 'NS' ? '@' : draft.name}
          onChange={(name) => set({ name })}
        />
        <Field label={t.dns.type} hint={t.dns.types[type]}>
          {(props) => (
            <Select {...props} className="font-mono" value={type} onChange={(event) => choose(event.target.value as RecordType)}>
              {recordTypes.map((one) => (
                <option key={one}>{one}</option>
              ))}
            </Select>
          )}
        </Field>
      </div>
      <div className={thirds}>
        {type === 'SERVICE' ? (
          <AliasFields parts={parts} onChange={(next) => set({ parts: next })} />
        ) : (
          partsOf[type].map(({ key, example, short }, i) => (
            <TextField
              key={key}
              label={t.dns.parts[key]}
              placeholder={example}
              className={short ? undefined : 'col-span-full'}
              value={parts[i]}
              onChange={(value) => set({ parts: parts.with(i, value) })}
            />
          ))
        )}
      </div>
      <div className="grid grid-cols-2 gap-3 border-t border-line pt-4">
        <TextField
          label={t.dns.ttlSeconds}
          hint={t.dns.ttlText}
          inputMode="numeric"
          placeholder={String(zone.ttl)}
          value={draft.ttl}
          onChange={(ttl) => set({ ttl })}
        />
        <TextField
          label={t.dns.weight}
          hint={t.dns.weightText}
          inputMode="decimal"
          placeholder="1"
          value={draft.weight}
          onChange={(weight) => set({ weight })}
        />
      </div>
      <TextField label={t.dns.view} hint={t.dns.viewText} value={draft.networks} onChange={(networks) => set({ networks })} />
      {isAddress(type) && <CheckFields check={check} onChange={(next) => set({ check: next })} />}
      <Refusal error={action.error} outdated={record && !current ? t.dns.recordGone : t.dns.saveAgain(theirs.join('; '))} />
    </FormDialog>
  );
}

export function DeleteRecord({ zone, record, onClose }: { zone: Zone; record: DnsRecord; onClose: () => void }) {
  const t = useT();
  const action = useZoneWrite(zone, (ref) => deleteRecord(ref, record.id), t.dns.recordDeleted, onClose);
  const outdated = zone.records.some((one) => one.id === record.id) ? t.dns.deleteAgain : t.dns.recordGone;
  return (
    <Confirm
      open
      onClose={onClose}
      title={t.dns.deleteRecordTitle}
      submit={t.common.delete}
      busy={action.isPending}
      extra={<Refusal error={action.error} outdated={outdated} />}
      onConfirm={() => action.mutate()}
    >
      <p className="font-mono text-xs">
        {fullName(record.name, zone.name)} {record.type} {record.value} {record.networks && `(${record.networks.join(', ')})`}
      </p>
      <p className="text-fg-2">{t.dns.deleteRecordText(record.ttl ?? zone.ttl)}</p>
    </Confirm>
  );
}
