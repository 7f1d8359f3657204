import { useQuery } from '@tanstack/react-query';
import { Pencil, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { cardKeys, deleteCard, getCardHistory, type CardVersion, type ServiceCard } from '../../api/cards';
import { useAct } from '../../app/mutate';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { linkLook } from '../../ui/link';
import { Card, Facts } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { CardForm, textsOf, type FieldName } from './catalogform';
import { isEnding, LifecycleBadge, Successor, useCard, useCardRef } from './catalogparts';

function Changes({ version, before }: { version: CardVersion; before: CardVersion | undefined }) {
  const t = useT();
  if (version.removed) return t.cards.deleted;
  const shown = (card: CardVersion) => ({
    ...textsOf(card),
    lifecycle: t.cards.lifecycles[card.lifecycle],
    criticality: card.criticality ? t.cards.criticalities[card.criticality] : '',
  });
  const [now, was] = [shown(version), before && !before.removed ? shown(before) : textsOf({})];
  const changed = (Object.keys(now) as FieldName[]).filter((name) => now[name] !== was[name]);
  return (
    <Facts
      items={changed.map(
        (name) =>
          [
            t.cards.fields[name],
            <>
              {was[name] && <del className="text-fg-3">{was[name]}</del>} {was[name] && now[name] && '→'} {now[name]}
            </>,
          ] as const,
      )}
    />
  );
}

export function CardHistory() {
  const revision = useCard().data?.revision;
  const t = useT();
  const ref = useCardRef();
  const query = useQuery({ queryKey: cardKeys.of('history', { ...ref, revision }), queryFn: () => getCardHistory(ref) });
  return (
    <Card>
      <Loaded query={query} rows={2}>
        {(all) => (
          <ol aria-label={t.cards.history} className="flex flex-col gap-4 text-sm">
            {!all.length && <li className="text-fg-3">{t.common.none}</li>}
            {all.map((version, i) => (
              <li key={version.revision}>
                <p className="mb-1 flex flex-wrap gap-x-3 text-fg-2">
                  <span className="font-medium text-fg">{t.cards.revision(version.revision)}</span> <Time at={version.modified} /> {version.author}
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

function Front({ card }: { card: ServiceCard }) {
  const t = useT();
  const { fields } = t.cards;
  const ref = useCardRef();
  const refused = !may(useMe(), ref.namespaceId, 'naming', 'w') && t.configs.mayNot;
  const [dialog, setDialog] = useState<'edit' | 'delete'>();
  const close = () => setDialog(undefined);
  const remove = useAct({ run: () => deleteCard(ref, card.revision), done: t.cards.deleted, stale: [cardKeys.all, ['topology'], ['services']], then: close });
  return (
    <Card
      title={t.summary.owner}
      actions={
        <Button writes icon={Pencil} why={refused} onClick={() => setDialog('edit')}>
          {t.cards.edit}
        </Button>
      }
    >
      <Facts
        items={[
          card.description && [
            fields.description,
            <span key="d" className="whitespace-pre-line">
              {card.description}
            </span>,
          ],
          [fields.owner, card.owner || (!card.team && <span className="text-fg-3">{t.summary.noOwner}</span>) || ''],
          card.team && [fields.team, card.team],
          card.contacts && [fields.contacts, card.contacts.join(', ')],
          card.links && [
            fields.links,
            card.links.map((link, i) => (
              <a key={i} href={link.url} title={link.url} target="_blank" rel="noopener noreferrer" className={`${linkLook} mr-3 inline-block`}>
                {link.title ?? link.url}
              </a>
            )),
          ],
          card.tags && [
            fields.tags,
            <span key="t" className="flex flex-wrap gap-1">
              {card.tags.map((tag) => (
                <Badge key={tag}>{tag}</Badge>
              ))}
            </span>,
          ],
          card.criticality && [fields.criticality, t.cards.criticalities[card.criticality]],
          [fields.lifecycle, <LifecycleBadge key="l" lifecycle={card.lifecycle} />],
          isEnding(card.lifecycle) && [fields.sunset, card.sunset],
          isEnding(card.lifecycle) && [fields.successor, <Successor key="s" of={card} />],
        ]}
      />
      {card.derivedFrom && <p className="mt-3 text-xs wrap-anywhere text-fg-3">{t.cards.derived(card.derivedFrom.join(', '))}</p>}
      {card.revision > 0 && (
        <div className="mt-1 -mb-2 flex justify-end">
          <Button writes look="ghost" icon={Trash2} why={refused} onClick={() => setDialog('delete')}>
            {t.cards.delete}
          </Button>
        </div>
      )}
      {dialog === 'edit' && <CardForm at={ref} card={card} onClose={close} />}
      <Confirm
        open={dialog === 'delete'}
        onClose={close}
        title={t.cards.delete}
        submit={t.common.delete}
        busy={remove.isPending}
        onConfirm={() => remove.mutate()}
      >
        <p>{t.cards.deleteText}</p>
      </Confirm>
    </Card>
  );
}

/** Shows the owner and description of the current service. */
export function OwnerCard() {
  return <Loaded query={useCard()}>{(card) => <Front card={card} />}</Loaded>;
}
