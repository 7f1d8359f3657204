import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { BookUser, Plus } from 'lucide-react';
import { useState } from 'react';
import { cardKeys, listCards, type ServiceCard } from '../../api/cards';
import { useAddress, usePaging, usePath, useTyped } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { SearchInput, Select } from '../../ui/field';
import { Listing } from '../../ui/listing';
import { Card, PageHead } from '../../ui/page';
import { Blank } from '../../ui/states';
import { Badge } from '../../ui/status';
import { CardForm } from './cardform';
import { CardLink, ExportButton, LifecycleBadge, usePolling } from './parts';

function Name({ card }: { card: ServiceCard }) {
  return (
    <div className="py-1">
      <CardLink ns={card.namespaceId} group={card.groupName} name={card.serviceName} />
      <div className="line-clamp-2 text-xs wrap-anywhere text-fg-3">{[card.groupName !== 'DEFAULT_GROUP' && card.groupName, card.description].filter(Boolean).join(' · ')}</div>
    </div>
  );
}

function Marks({ card }: { card: ServiceCard }) {
  const { marks } = useT().cards;
  return (
    <div className="flex flex-wrap gap-1 py-1">
      <LifecycleBadge lifecycle={card.lifecycle} />
      {card.usesDeprecated && <Badge level="warn" title={card.usesDeprecated.map((call) => call.to.name).join(', ')}>{marks.uses}</Badge>}
      {card.stillCalledBy && <Badge level="warn">{marks.called}</Badge>}
      {card.lifecycle === 'retired' && card.instances > 0 && <Badge level="bad">{marks.registered}</Badge>}
    </div>
  );
}

/** The cards of a namespace. */
export function CatalogPage() {
  const t = useT();
  const { fields } = t.cards;
  const { ns } = usePath();
  const refused = !may(useMe(), ns, 'naming', 'w') && t.configs.mayNot;
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value, page: undefined }));
  const [planning, setPlanning] = useState(false);
  const filter = { q: search.q, lifecycle: search.lifecycle, criticality: search.criticality, unowned: search.unowned };
  const asked = { namespaceId: ns, ...filter, pageNo: page, pageSize: size };
  const query = useQuery({ queryKey: cardKeys.of('list', asked), queryFn: ({ signal }) => listCards(asked, signal), placeholderData: keepPreviousData, refetchInterval: usePolling() });
  const choice = (name: keyof typeof filter, label: string, any: string, options: Record<string, string>) => (
    <Select aria-label={label} value={search[name] ?? ''} onChange={(event) => change({ [name]: event.target.value, page: undefined })} className="w-auto">
      {Object.entries({ '': any, ...options }).map(([value, text]) => <option key={value} value={value}>{text}</option>)}
    </Select>
  );
  return (
    <>
      <PageHead
        title={t.cards.catalog}
        text={t.cards.text}
        actions={
          <>
            {['csv', 'json'].map((format) => <ExportButton key={format} what="card" format={format} asked={{ namespaceId: ns, ...filter }} />)}
            <Button writes data-key="n" look="primary" icon={Plus} why={refused} onClick={() => setPlanning(true)}>{t.cards.plan}</Button>
          </>
        }
      />
      <div className="mb-4 flex flex-wrap gap-2">
        <SearchInput data-filter label={t.cards.find} value={q} onChange={setQ} className="w-full sm:w-72" />
        {choice('lifecycle', fields.lifecycle, t.cards.anyLifecycle, t.cards.lifecycles)}
        {choice('criticality', fields.criticality, t.cards.anyCriticality, t.cards.criticalities)}
        {choice('unowned', fields.owner, t.cards.anyOwner, { true: t.cards.unowned })}
      </div>
      <Card flush>
        <Listing
          label={t.cards.catalog}
          query={query}
          needs="naming"
          rowKey={(card) => `${card.groupName}@@${card.serviceName}`}
          filtered={Object.values(filter).some(Boolean)}
          onClear={() => change({ q: undefined, lifecycle: undefined, criticality: undefined, unowned: undefined, page: undefined })}
          columns={[
            { key: 'name', title: t.services.name, cell: (card) => <Name card={card} /> },
            { key: 'owner', title: fields.owner, width: '16%', wide: true, cell: (card) => <span className="wrap-anywhere">{[card.owner, card.team].filter(Boolean).join(' · ') || '–'}</span> },
            { key: 'tags', title: fields.tags, width: '18%', wide: true, cell: (card) => <span className="line-clamp-2 text-xs wrap-anywhere text-fg-2">{card.tags?.join(', ')}</span> },
            { key: 'criticality', title: fields.criticality, width: '7rem', wide: true, cell: (card) => (card.criticality ? t.cards.criticalities[card.criticality] : '–') },
            { key: 'lifecycle', title: fields.lifecycle, width: '12rem', cell: (card) => <Marks card={card} /> },
            { key: 'instances', title: t.nav.instances, width: '6rem', wide: true, align: 'end', cell: (card) => number(card.instances) },
          ]}
          empty={<Blank icon={BookUser} title={t.services.none} text={t.services.noneText} />}
        />
      </Card>
      {planning && <CardForm at={{ namespaceId: ns, groupName: 'DEFAULT_GROUP', serviceName: '' }} onClose={() => setPlanning(false)} />}
    </>
  );
}
