import { catalogKeys, criticalities, getCatalogEntry, lifecycles, saveCatalogEntry, type ServiceRef } from '../../api/catalog';
import type { CatalogVersion } from '../../api/generated';
import { client } from '../../app/client';
import { TeamInput, UserInput, ServiceInput } from '../../app/references';
import { SaveDialog } from '../../form/dialog';
import { AreaField, FormField, SelectField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { atMost } from '../../form/rules';
import { itemsOf } from '../../form/values';
import { texts, useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { isEnding } from './catalogparts';
import { groupRule, serviceNameRule } from './rules';

export type FieldName = keyof Dictionary['catalog']['fields'];

/** Converts a catalog entry to the string fields that the server accepts. */
export const textsOf = (entry: Partial<CatalogVersion>): Record<FieldName, string> => ({
  description: entry.description ?? '',
  owner: entry.owner ?? '',
  team: entry.team ?? '',
  contacts: entry.contacts?.join(', ') ?? '',
  links: entry.links?.map((link) => `${link.title ?? ''} ${link.url}`.trim()).join('\n') ?? '',
  tags: entry.tags?.join(', ') ?? '',
  criticality: entry.criticality ?? '',
  lifecycle: entry.lifecycle ?? '',
  sunset: entry.sunset ?? '',
  successor: entry.successor ?? '',
});

const maxItems = 20;
const maxName = 128;

function listRule(text: string) {
  const items = itemsOf(text);
  return (items.length > maxItems || items.some((item) => atMost(item, maxName))) && texts().catalog.badList(maxItems, maxName);
}

function linksRule(text: string) {
  const lines = text.split('\n').filter((line) => line.trim());
  const bad = lines.findIndex((line) => !/(^|\s)https?:\/\/[^\s/]\S*\s*$/i.test(line));
  return bad >= 0 ? texts().catalog.badLink(bad + 1) : lines.length > maxItems && texts().catalog.tooManyLinks(maxItems);
}

/** Edits a catalog entry. Without entry, it creates an entry for a planned service and prompts for its name. */
export function CatalogEntryForm({ at, entry, onClose }: { at: ServiceRef; entry?: CatalogVersion; onClose: () => void }) {
  const t = useT();
  const { fields } = t.catalog;
  const valuesOf = (one: Partial<CatalogVersion>) => ({ serviceName: at.serviceName, groupName: at.groupName, ...textsOf(one) });
  const form = useForm({
    initial: valuesOf(entry ?? { lifecycle: 'planned' }),
    edit: entry && editing('catalog-entry', () => getCatalogEntry(at), valuesOf),
    rules: (values) => ({
      serviceName: !entry && serviceNameRule(values.serviceName),
      groupName: !entry && groupRule(values.groupName),
      description: atMost(values.description, 2000),
      owner: atMost(values.owner, maxName),
      team: atMost(values.team, maxName),
      contacts: listRule(values.contacts),
      tags: listRule(values.tags),
      links: linksRule(values.links),
    }),
    save: async ({ values: { serviceName, groupName, lifecycle }, changed, stored }) => {
      const ref = { ...at, serviceName, groupName };
      if (!stored && (await getCatalogEntry(ref)).revision) throw new Error(t.catalog.exists);
      await saveCatalogEntry(ref, { ...changed, lifecycle, ...(!isEnding(lifecycle) && { sunset: '', successor: '' }), revision: stored?.revision ?? 0 });
      await client.invalidateQueries({ queryKey: catalogKeys.all }); // before the dialog closes, because a deletion needs the new revision
    },
    done: t.common.saved,
    stale: [['topology'], ['services']],
    then: onClose,
  });
  return (
    <SaveDialog form={form} onClose={onClose} title={entry ? t.catalog.editTitle(at.serviceName) : t.catalog.plan} submit={t.common.save}>
      <div className="grid gap-3 sm:grid-cols-2">
        {!entry && <TextField form={form} name="serviceName" label={t.services.name} autoFocus />}
        {!entry && <TextField form={form} name="groupName" label={t.common.group} />}
        <AreaField form={form} name="description" label={fields.description} autoFocus={Boolean(entry)} rows={2} className="sm:col-span-2" />
        <FormField form={form} name="owner" label={fields.owner}>
          {(props) => <UserInput {...props} {...form.bind('owner')} />}
        </FormField>
        <FormField form={form} name="team" label={fields.team}>
          {(props) => <TeamInput {...props} {...form.bind('team')} />}
        </FormField>
        <TextField form={form} name="contacts" label={fields.contacts} hint={t.catalog.commas} />
        <TextField form={form} name="tags" label={fields.tags} hint={t.catalog.commas} />
        <AreaField form={form} name="links" label={fields.links} hint={t.catalog.linksHint} rows={2} className="sm:col-span-2" />
        <SelectField
          form={form}
          name="criticality"
          label={fields.criticality}
          options={[['', '–'], ...criticalities.map((one) => [one, t.catalog.criticalities[one]] as const)]}
        />
        <SelectField form={form} name="lifecycle" label={fields.lifecycle} options={lifecycles.map((one) => [one, t.catalog.lifecycles[one]])} />
        {isEnding(form.values.lifecycle) && (
          <>
            <TextField form={form} name="sunset" label={fields.sunset} type="date" />
            <FormField form={form} name="successor" label={fields.successor} hint={t.catalog.successorHint}>
              {(props) => <ServiceInput {...props} {...form.bind('successor')} ns={at.namespaceId} homeGroup={form.values.groupName} />}
            </FormField>
          </>
        )}
      </div>
    </SaveDialog>
  );
}
