import { useNavigate } from '@tanstack/react-router';
import { createZone, deleteZone, dnsKeys, getZone, updateZone } from '../../api/dns';
import type { DomainsZoneView } from '../../api/generated';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { SaveDialog } from '../../form/dialog';
import { TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { atMost } from '../../form/rules';
import { changesOf } from '../../form/values';
import { useT } from '../../i18n';
import { Confirm } from '../../ui/confirm';
import { domainRule, networksRule, ttlRule } from './rules';
import { literal, networkList } from './values';

const valuesOf = (zone?: DomainsZoneView) => ({
  zone: zone?.name ?? '',
  ttl: String(zone?.ttl ?? 60),
  networks: zone?.networks?.join(', ') ?? '',
  comment: zone?.comment ?? '',
});

const paramsOf = ({ ttl, networks, comment }: ReturnType<typeof valuesOf>) => ({ ttl, networks: networkList(networks), comment });

/** Creates a zone, or edits the settings of the given zone. */
export function ZoneForm({ zone, onClose }: { zone?: DomainsZoneView; onClose: () => void }) {
  const t = useT();
  const navigate = useNavigate();
  const form = useForm({
    initial: valuesOf(zone),
    edit:
      zone &&
      editing(
        'dns-zone',
        () => getZone(zone.name),
        (stored) => valuesOf(stored),
      ),
    rules: (values) => ({
      zone: domainRule(values.zone),
      ttl: ttlRule(values.ttl),
      networks: networksRule(values.networks),
      comment: atMost(values.comment, 256),
    }),
    save: async ({ values, before, stored }) => {
      const name = values.zone.toLowerCase().replace(/\.$/, '');
      await (stored ? updateZone({ zone: name, serial: stored.serial }, changesOf(paramsOf(before), paramsOf(values))) : createZone(name, paramsOf(values)));
      return name;
    },
    done: (name) => (zone ? t.common.saved : t.dns.zoneCreated(name)),
    stale: [dnsKeys.all],
    then: (name) => (zone ? onClose() : void navigate({ to: '/dns/$name', params: { name } })),
  });
  return (
    <SaveDialog form={form} onClose={onClose} title={zone ? t.dns.settingsOf(zone.name) : t.dns.newZone} submit={zone ? t.common.save : t.common.create}>
      {!zone && <TextField {...literal} form={form} name="zone" label={t.dns.domain} placeholder="corp.example" autoFocus />}
      <TextField {...literal} form={form} name="ttl" label={t.dns.ttlSeconds} hint={t.dns.zoneTtlText} inputMode="numeric" autoFocus={Boolean(zone)} />
      <TextField {...literal} form={form} name="networks" label={t.dns.allowed} hint={t.dns.allowedText} />
      <TextField form={form} name="comment" label={t.common.description} />
    </SaveDialog>
  );
}

/** Deletes a zone, unless it differs from the zone that the confirmation describes. */
export function DeleteZone({ zone, onClose }: { zone: DomainsZoneView; onClose: () => void }) {
  const t = useT();
  const navigate = useNavigate();
  const action = useAction({
    run: () => deleteZone({ zone: zone.name, serial: zone.serial }),
    done: t.dns.zoneDeleted(zone.name),
    stale: [dnsKeys.zones],
    then: () => void navigate({ to: '/dns' }).then(() => client.invalidateQueries({ queryKey: dnsKeys.all, refetchType: 'none' })),
    fail: () => {
      void client.invalidateQueries({ queryKey: dnsKeys.zone(zone.name) });
      return false;
    },
  });
  return (
    <Confirm
      open
      onClose={onClose}
      title={t.dns.deleteZoneTitle(zone.name)}
      submit={t.common.delete}
      type={zone.recordCount ? zone.name : undefined}
      busy={action.isPending}
      onConfirm={() => action.mutate()}
    >
      <p>{t.dns.deleteZoneText(zone.recordCount)}</p>
    </Confirm>
  );
}
