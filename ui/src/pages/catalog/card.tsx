import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Pencil, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { cardKeys, deleteCard, getCardHistory, type CardVersion, type ServiceCard } from '../../api/cards';
import { useAct } from '../../app/mutate';
import { useAddress, usePath } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { buttonLink, linkLook } from '../../ui/link';
import { Card, Facts, PageHead, Tabs } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { SlaTab } from '../sla/report';
import { CardForm, textsOf, type FieldName } from './cardform';
import { DependenciesTab } from './dependencies';
import { isEnding, LifecycleBadge, LifecycleStrips, Successor, useCard, useCardRef } from './parts';

function Changes({ version, before }: { version: CardVersion; before: CardVersion | undefined }) {
  const t = useT();
  if (version.removed) return t.cards.deleted;
  const shown = (card: CardVersion) => ({ ...textsOf(card), lifecycle: t.cards.lifecycles[card.lifecycle], criticality: card.criticality ? t.cards.criticalities[card.criticality] : '' });
  const [now, was] = [shown(version), before && !before.removed ? shown(before) : textsOf({})];
  const changed = (Object.keys(now) as FieldName[]).filter((name) => now[name] !== was[name]);
  return <Facts items={changed.map((name) => [t.cards.fields[name], <>{was[name] && <del className="text-fg-3">{was[name]}</del>} {was[name] && now[name] && '→'} {now[name]}</>] as const)} />;
}

function History({ revision }: { revision: number }) {
  const t = useT();
  const ref = useCardRef();
  const query = useQuery({ queryKey: cardKeys.of('history', { ...ref, revision }), queryFn: () => getCardHistory(ref) });
  return (
    <Card title={t.cards.history}>
      <Loaded query={query} rows={2}>
        {(all) => (
          <ol aria-label={t.cards.history} className="flex flex-col gap-4 text-sm">
            {!all.length && <li className="text-fg-3">{t.common.none}</li>}
            {all.map((version, i) => (
              <li key={version.revision}>
                <p className="mb-1 flex flex-wrap gap-x-3 text-fg-2"><span className="font-medium text-fg">{t.cards.revision(version.revision)}</span> <Time at={version.modified} /> {version.author}</p>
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
  const remove = useAct({ run: () => deleteCard(ref, card.revision), done: t.cards.deleted, stale: [cardKeys.all, ['topology']], then: close });
  const actions = (
    <>
      {card.revision > 0 && <Button writes icon={Trash2} why={refused} onClick={() => setDialog('delete')}>{t.cards.delete}</Button>}
      <Button writes icon={Pencil} why={refused} onClick={() => setDialog('edit')}>{t.cards.edit}</Button>
    </>
  );
  return (
    <Card title={t.cards.card} actions={<div className="flex flex-wrap gap-2">{actions}</div>}>
      <Facts
        items={[
          [fields.description, card.description && <span className="whitespace-pre-line">{card.description}</span>],
          [fields.owner, card.owner],
          [fields.team, card.team],
          [fields.contacts, card.contacts?.join(', ')],
          [fields.links, card.links?.map((link, i) => <a key={i} href={link.url} title={link.url} target="_blank" rel="noopener noreferrer" className={`${linkLook} mr-3 inline-block`}>{link.title ?? link.url}</a>)],
          [fields.tags, card.tags && <span className="flex flex-wrap gap-1">{card.tags.map((tag) => <Badge key={tag}>{tag}</Badge>)}</span>],
          [fields.criticality, card.criticality && t.cards.criticalities[card.criticality]],
          [fields.lifecycle, <LifecycleBadge key="l" lifecycle={card.lifecycle} />],
          isEnding(card.lifecycle) && [fields.sunset, card.sunset],
          isEnding(card.lifecycle) && [fields.successor, <Successor key="s" of={card} />],
        ]}
      />
      {card.derivedFrom && <p className="mt-3 text-xs wrap-anywhere text-fg-3">{t.cards.derived(card.derivedFrom.join(', '))}</p>}
      {dialog === 'edit' && <CardForm at={ref} card={card} onClose={close} />}
      <Confirm open={dialog === 'delete'} onClose={close} title={t.cards.delete} submit={t.common.delete} busy={remove.isPending} onConfirm={() => remove.mutate()}>
        <p>{t.cards.deleteText}</p>
      </Confirm>
    </Card>
  );
}

export function CardTab() {
  return (
    <Loaded query={useCard()}>
      {(card) => (
        <div key={`${card.groupName}/${card.serviceName}`} className="grid items-start gap-4 lg:grid-cols-2">
          <Front card={card} />
          <History revision={card.revision} />
        </div>
      )}
    </Loaded>
  );
}

/** The card and the dependencies of a service, which may be planned or gone. */
export function CardPage() {
  const t = useT();
  const { ns, group, name } = usePath();
  const [search, change] = useAddress();
  const card = useCard().data;
  return (
    <>
      <PageHead
        title={name}
        crumbs={<><Link to="/ns/$ns/catalog" params={{ ns }} className={linkLook}>{t.cards.catalog}</Link><span aria-hidden>/</span><span>{group}</span></>}
        badges={card && !card.instances && <Badge>{t.services.empty}</Badge>}
        actions={card?.registered && <Link to="/ns/$ns/services/$group/$name" params={{ ns, group, name }} className={buttonLink()}>{t.cards.openService}</Link>}
      />
      <LifecycleStrips />
      <Tabs
        label={name}
        value={search.tab === 'dependencies' || search.tab === 'sla' ? search.tab : 'card'}
        onChange={(tab) => change({ tab: tab === 'card' ? undefined : tab }, true)}
        tabs={[{ key: 'card', title: t.cards.card, content: () => <CardTab /> }, { key: 'dependencies', title: t.usage.title, content: () => <DependenciesTab /> }, { key: 'sla', title: t.sla.title, content: () => <SlaTab /> }]}
      />
    </>
  );
}
