import { useState, type ChangeEvent } from 'react';
import { catalogKeys, criticalities, getCatalogEntry, lifecycles, saveCatalogEntry, type ServiceRef, type CatalogEntryVersion } from '../../api/catalog';
import { ApiError } from '../../api/errors';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { TeamInput, UserInput, ServiceInput } from '../../app/references';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { FormDialog } from '../../ui/dialog';
import { Area, Field, Input, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { Refusal } from '../dns/write';
import { isEnding } from './catalogparts';

export type FieldName = keyof Dictionary['catalog']['fields'];

/** Converts a catalog entry to the string fields that the server accepts. */
export const textsOf = (entry: Partial<CatalogEntryVersion>): Record<FieldName, string> => ({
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

const isConflict = (error: unknown) => error instanceof ApiError && error.conflict;
const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' });

/** Edits a catalog entry. Without card, it creates an entry for a planned service and prompts for its name. */
export function CatalogEntryForm({ at, entry, onClose }: { at: ServiceRef; entry?: CatalogEntryVersion; onClose: () => void }) {
  const t = useT();
  const { fields } = t.catalog;
  const [ref, setRef] = useState(at);
  const [base, setBase] = useState<CatalogEntryVersion>(entry ?? { lifecycle: 'planned', revision: 0 });
  const [edits, setEdits] = useState<Partial<Record<FieldName, string>>>({});
  const draft = { ...textsOf(base), ...edits };
  const ending = isEnding(draft.lifecycle);
  const run = async () => {
    try {
      await saveCatalogEntry(ref, { ...edits, lifecycle: draft.lifecycle, ...(!ending && { sunset: '', successor: '' }), revision: base.revision });
    } catch (error) {
      if (entry && isConflict(error)) setBase(await getCatalogEntry(ref));
      throw error;
    }
    await client.invalidateQueries({ queryKey: catalogKeys.all }); // before the dialog closes, because the next edit needs the new revision
  };
  const action = useAction({ run, done: t.common.saved, stale: [['topology'], ['services']], then: onClose, fail: () => true });
  const bind = (name: FieldName) => ({
    value: draft[name],
    onChange: (event: ChangeEvent<HTMLElement & { value: string }>) => setEdits({ ...edits, [name]: event.target.value }),
  });
  const line = (name: FieldName, hint?: string, type = 'text') => (
    <Field label={fields[name]} hint={hint}>
      {(props) => <Input {...props} {...bind(name)} type={type} />}
    </Field>
  );
  return (
    <FormDialog
      open
      sticky={Object.keys(edits).length > 0}
      onClose={onClose}
      title={entry ? t.catalog.editTitle(at.serviceName) : t.catalog.plan}
      submit={t.common.save}
      why={!ref.serviceName.trim() && t.catalog.needsName}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      <div className="grid gap-3 sm:grid-cols-2">
        {!entry && (
          <Field label={t.services.name}>
            {(props) => <Input {...props} autoFocus value={ref.serviceName} onChange={(event) => setRef({ ...ref, serviceName: event.target.value })} />}
          </Field>
        )}
        {!entry && (
          <Field label={t.common.group}>
            {(props) => <Input {...props} value={ref.groupName} onChange={(event) => setRef({ ...ref, groupName: event.target.value })} />}
          </Field>
        )}
        <Field label={fields.description} className="sm:col-span-2">
          {(props) => <Area {...props} {...bind('description')} autoFocus={Boolean(entry)} rows={2} />}
        </Field>
        <Field label={fields.owner}>{(props) => <UserInput {...props} {...bind('owner')} />}</Field>
        <Field label={fields.team}>{(props) => <TeamInput {...props} {...bind('team')} />}</Field>
        {line('contacts', t.catalog.commas)}
        {line('tags', t.catalog.commas)}
        <Field label={fields.links} hint={t.catalog.linksHint} className="sm:col-span-2">
          {(props) => <Area {...props} {...bind('links')} rows={2} />}
        </Field>
        <Field label={fields.criticality}>
          {(props) => (
            <Select {...props} {...bind('criticality')}>
              <option value="">–</option>
              {criticalities.map((one) => (
                <option key={one} value={one}>
                  {t.catalog.criticalities[one]}
                </option>
              ))}
            </Select>
          )}
        </Field>
        <Field label={fields.lifecycle}>
          {(props) => (
            <Select {...props} {...bind('lifecycle')}>
              {lifecycles.map((one) => (
                <option key={one} value={one}>
                  {t.catalog.lifecycles[one]}
                </option>
              ))}
            </Select>
          )}
        </Field>
        {ending && line('sunset', undefined, 'date')}
        {ending && (
          <Field label={fields.successor} hint={t.catalog.successorHint}>
            {(props) => <ServiceInput {...props} {...bind('successor')} ns={ref.namespaceId} homeGroup={ref.groupName} />}
          </Field>
        )}
      </div>
      {isConflict(action.error) ? (
        <div role="alert" ref={reveal}>
          <Strip>{entry ? t.catalog.conflict : t.catalog.exists}</Strip>
        </div>
      ) : (
        <Refusal error={action.error} />
      )}
    </FormDialog>
  );
}
