import { useQuery } from '@tanstack/react-query';
import { Pencil, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { catalogKeys, deleteCatalogEntry, getCatalogEntryHistory } from '../../api/catalog';
import type { CatalogVersion, GovernanceCatalogEntryView } from '../../api/generated';
import { useAction } from '../../app/mutate';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { linkLook } from '../../ui/link';
import { Card, Facts } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { CatalogEntryForm, textsOf, type FieldName } from './catalogform';
import { isEnding, LifecycleBadge, Successor, useCatalogEntry, useServiceRef } from './catalogparts';

function Changes({ version, before }: { version: CatalogVersion; before: CatalogVersion | undefined }) {
  const t = useT();
  if (version.removed) return t.catalog.deleted;
  const shown = (entry: CatalogVersion) => ({
    ...textsOf(entry),
    lifecycle: t.catalog.lifecycles[entry.lifecycle],
    criticality: entry.criticality ? t.catalog.criticalities[entry.criticality] : '',
  });
  const [now, was] = [shown(version), before && !before.removed ? shown(before) : textsOf({})];
  const changed = (Object.keys(now) as FieldName[]).filter((name) => now[name] !== was[name]);
  return (
    <Facts
      items={changed.map(
        (name) =>
          [
            t.catalog.fields[name],
            <>
              {was[name] && <del className="text-fg-3">{was[name]}</del>} {was[name] && now[name] && '→'} {now[name]}
            </>,
          ] as const,
      )}
    />
  );
}

export function CatalogEntryHistory() {
  const revision = useCatalogEntry().data?.revision;
  const t = useT();
  const ref = useServiceRef();
  const query = useQuery({ queryKey: catalogKeys.of('history', { ...ref, revision }), queryFn: () => getCatalogEntryHistory(ref) });
  return (
    <Card>
      <Loaded query={query} rows={2}>
        {(all) => (
          <ol aria-label={t.catalog.history} className="flex flex-col gap-4 text-sm">
            {!all.length && <li className="text-fg-3">{t.common.none}</li>}
            {all.map((version, i) => (
              <li key={version.revision}>
                <p className="mb-1 flex flex-wrap gap-x-3 text-fg-2">
                  <span className="font-medium text-fg">{t.catalog.revision(version.revision)}</span> <Time at={version.modified} /> {version.author}
                </p>
                <Changes version={version} before={all[i + 1]} />
              </li>
            ))}
          </ol>
        )}
      </Loaded>
    </Card>
  );
}

function Front({ entry }: { entry: GovernanceCatalogEntryView }) {
  const t = useT();
  const { fields } = t.catalog;
  const ref = useServiceRef();
  const refused = !may(useMe(), ref.namespaceId, 'naming', 'w') && t.configs.mayNot;
  const [dialog, setDialog] = useState<'edit' | 'delete'>();
  const close = () => setDialog(undefined);
  const remove = useAction({
    run: () => deleteCatalogEntry(ref, entry.revision),
    done: t.catalog.deleted,
    stale: [catalogKeys.all, ['topology'], ['services']],
    then: close,
  });
  return (
    <Card
      title={t.summary.owner}
      actions={
        <Button writes icon={Pencil} why={refused} onClick={() => setDialog('edit')}>
          {t.catalog.edit}
        </Button>
      }
    >
      <Facts
        items={[
          entry.description && [
            fields.description,
            <span key="d" className="whitespace-pre-line">
              {entry.description}
            </span>,
          ],
          [fields.owner, entry.owner || (!entry.team && <span className="text-fg-3">{t.summary.noOwner}</span>) || ''],
          entry.team && [fields.team, entry.team],
          entry.contacts && [fields.contacts, entry.contacts.join(', ')],
          entry.links && [
            fields.links,
            entry.links.map((link, i) => (
              <a key={i} href={link.url} title={link.url} target="_blank" rel="noopener noreferrer" className={`${linkLook} mr-3 inline-block`}>
                {link.title ?? link.url}
              </a>
            )),
          ],
          entry.tags && [
            fields.tags,
            <span key="t" className="flex flex-wrap gap-1">
              {entry.tags.map((tag) => (
                <Badge key={tag}>{tag}</Badge>
              ))}
            </span>,
          ],
          entry.criticality && [fields.criticality, t.catalog.criticalities[entry.criticality]],
          [fields.lifecycle, <LifecycleBadge key="l" lifecycle={entry.lifecycle} />],
          isEnding(entry.lifecycle) && [fields.sunset, entry.sunset],
          isEnding(entry.lifecycle) && [fields.successor, <Successor key="s" of={entry} />],
        ]}
      />
      {entry.derivedFrom && <p className="mt-3 text-xs wrap-anywhere text-fg-3">{t.catalog.derived(entry.derivedFrom.join(', '))}</p>}
      {entry.revision > 0 && (
        <div className="mt-1 -mb-2 flex justify-end">
          <Button writes look="ghost" icon={Trash2} why={refused} onClick={() => setDialog('delete')}>
            {t.catalog.delete}
          </Button>
        </div>
      )}
      {dialog === 'edit' && <CatalogEntryForm at={ref} entry={entry} onClose={close} />}
      <Confirm
        open={dialog === 'delete'}
        onClose={close}
        title={t.catalog.delete}
        submit={t.common.delete}
        busy={remove.isPending}
        onConfirm={() => remove.mutate()}
      >
        <p>{t.catalog.deleteText}</p>
      </Confirm>
    </Card>
  );
}

/** Shows the owner and description of the current service. */
export function OwnerCard() {
  return <Loaded query={useCatalogEntry()}>{(entry) => <Front entry={entry} />}</Loaded>;
}
