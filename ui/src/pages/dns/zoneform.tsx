import { useNavigate } from '@tanstack/react-router';
import { useState } from 'react';
import { createZone, deleteZone, dnsKeys, updateZone, type ZoneSummary } from '../../api/dns';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { Confirm } from '../../ui/confirm';
import { FormDialog } from '../../ui/dialog';
import { Field, Input } from '../../ui/field';
import { TextField } from './textfield';
import { edited, networkList } from './values';
import { Refusal, useZoneWrite } from './write';

type Draft = Record<'ttl' | 'networks' | 'comment', string>;

const draftOf = (zone?: ZoneSummary): Draft => ({ ttl: String(zone?.ttl ?? 60), networks: zone?.networks?.join(', ') ?? '', comment: zone?.comment ?? '' });
const fieldsOf = (draft: Draft) => ({ ...draft, ttl: draft.ttl.trim(), networks: networkList(draft.networks) });

function Settings({ draft, onChange, autoFocus }: { draft: Draft; onChange: (draft: Draft) => void; autoFocus?: boolean }) {
  const t = useT();
  return (
    <>
      <TextField
        autoFocus={autoFocus}
        label={t.dns.ttlSeconds}
        hint={t.dns.zoneTtlText}
        inputMode="numeric"
        value={draft.ttl}
        onChange={(ttl) => onChange({ ...draft, ttl })}
      />
      <TextField label={t.dns.allowed} hint={t.dns.allowedText} value={draft.networks} onChange={(networks) => onChange({ ...draft, networks })} />
      <Field label={t.common.description}>
        {(props) => <Input {...props} value={draft.comment} onChange={(event) => onChange({ ...draft, comment: event.target.value })} />}
      </Field>
    </>
  );
}

export function NewZone({ onClose }: { onClose: () => void }) {
  const t = useT();
  const navigate = useNavigate();
  const [typed, setTyped] = useState('');
  const [draft, setDraft] = useState(draftOf());
  const name = typed.trim().toLowerCase().replace(/\.$/, '');
  const action = useAction({
    run: () => createZone(name, fieldsOf(draft)),
    done: t.dns.zoneCreated(name),
    stale: [dnsKeys.all],
    then: () => void navigate({ to: '/dns/$name', params: { name } }),
    fail: () => true,
  });
  return (
    <FormDialog
      open
      onClose={onClose}
      title={t.dns.newZone}
      submit={t.common.create}
      why={!name && t.dns.missing(t.dns.domain)}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      <TextField autoFocus label={t.dns.domain} placeholder="corp.example" value={typed} onChange={setTyped} />
      <Settings draft={draft} onChange={setDraft} />
      <Refusal error={action.error} />
    </FormDialog>
  );
}

export function ZoneSettings({ zone, onClose }: { zone: ZoneSummary; onClose: () => void }) {
  const t = useT();
  const [before] = useState(draftOf(zone));
  const [draft, setDraft] = useState(before);
  const action = useZoneWrite(zone, (ref) => updateZone(ref, edited(fieldsOf(before), fieldsOf(draft))), t.common.saved, onClose);
  const labels: Record<string, string> = { ttl: t.dns.ttl, networks: t.dns.allowed, comment: t.common.description };
  const theirs = Object.entries(edited(before, draftOf(zone))).map(([key, value]) => `${labels[key]} ${value || '–'}`);
  return (
    <FormDialog
      open
      onClose={onClose}
      title={t.dns.settingsOf(zone.name)}
      submit={t.common.save}
      why={!draft.ttl.trim() && t.dns.missing(t.dns.ttl)}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      <Settings autoFocus draft={draft} onChange={setDraft} />
      <Refusal error={action.error} outdated={t.dns.saveAgain(theirs.join('; '))} />
    </FormDialog>
  );
}

export function DeleteZone({ zone, onClose }: { zone: ZoneSummary; onClose: () => void }) {
  const t = useT();
  const navigate = useNavigate();
  const leave = () => void navigate({ to: '/dns' }).then(() => client.invalidateQueries({ queryKey: dnsKeys.all, refetchType: 'none' }));
  const action = useZoneWrite(zone, deleteZone, t.dns.zoneDeleted(zone.name), leave, dnsKeys.zones);
  return (
    <Confirm
      open
      onClose={onClose}
      title={t.dns.deleteZoneTitle(zone.name)}
      submit={t.common.delete}
      type={zone.recordCount ? zone.name : undefined}
      busy={action.isPending}
      extra={<Refusal error={action.error} outdated={t.dns.deleteAgain} />}
      onConfirm={() => action.mutate()}
    >
      <p>{t.dns.deleteZoneText(zone.recordCount)}</p>
    </Confirm>
  );
}
