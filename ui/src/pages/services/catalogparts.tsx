import { useQuery } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import { cardKeys, exported, getCard, type CardRef, type Lifecycle, type Party, type Stage } from '../../api/cards';
import type { Params } from '../../api/http';
import { useAct } from '../../app/mutate';
import { useNamespaceNames } from '../../app/namespace';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import { saveFile } from '../../lib/save';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { Button } from '../../ui/button';
import { ConfigLink, ServiceLink } from '../../ui/link';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';

export const isEnding = (lifecycle?: string) => lifecycle === 'deprecated' || lifecycle === 'retired';

/** Returns the polling interval. No live update reports catalog entry changes or client lookups. */
export const usePolling = () => useStore(settings).live && 30_000;

/** Returns the service that the URL identifies. */
export function useCardRef(): CardRef {
  const { ns, group, name } = usePath();
  return { namespaceId: ns, groupName: group, serviceName: name };
}

export function useCard() {
  const ref = useCardRef();
  return useQuery({ queryKey: cardKeys.of('card', ref), queryFn: () => getCard(ref), refetchInterval: usePolling() });
}

const levels = { planned: 'info', live: 'ok', deprecated: 'warn', retired: 'bad' } as const;

export function LifecycleBadge({ lifecycle }: { lifecycle: Lifecycle }) {
  return <Badge level={levels[lifecycle]}>{useT().cards.lifecycles[lifecycle]}</Badge>;
}

export function Successor({ of }: { of: Stage }) {
  const { ns } = usePath();
  const [group = '', name] = of.successor?.split('@@') ?? [];
  return name ? <ServiceLink ns={ns} group={group} service={name} className="font-medium" /> : <span className="text-fg-3">–</span>;
}

export function PartyName({ party, note }: { party: Party; note?: string | false }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const here = usePath().ns;
  const { kind, name, namespaceId: ns = here, groupName: group = '' } = party;
  if (kind === 'others') return t.usage.others;
  const notes = [kind !== 'service' && t.usage.kinds[kind], ns !== here && nameOf(ns), group !== 'DEFAULT_GROUP' && group, note];
  return (
    <span className="inline-flex flex-wrap items-baseline gap-x-1.5 wrap-anywhere">
      {kind === 'service' ? (
        <ServiceLink ns={ns} group={group} service={name} className="font-medium" />
      ) : kind === 'config' ? (
        <ConfigLink ns={ns} group={group} dataId={name} />
      ) : (
        name
      )}
      <span className="text-xs text-fg-3 empty:hidden">{notes.filter(Boolean).join(' · ')}</span>
    </span>
  );
}

/** Shows lifecycle notices for the current service and its dependencies. */
export function LifecycleStrips() {
  const t = useT();
  const card = useCard().data;
  if (!card) return null;
  const advice = ({ sunset, successor }: Stage) =>
    [sunset && t.cards.sunset(sunset), successor && t.cards.successor(successor.replace(`${card.groupName}@@`, ''))].filter(Boolean).join(' ');
  const retired = card.lifecycle === 'retired';
  const callers = card.stillCalledBy?.slice(0, 5).map((call) => call.from.name || t.usage.others);
  return (
    <div className="mb-4 flex flex-col gap-2 empty:hidden">
      {isEnding(card.lifecycle) && (
        <Strip tone={retired ? 'bad' : 'warn'}>
          {t.cards.ending(card.serviceName, retired)} {advice(card)} {retired && card.instances > 0 && t.cards.stillRegistered(card.instances)}{' '}
          {callers && t.cards.stillCalled(callers, card.stillCalledByCount ?? 0)}
        </Strip>
      )}
      {card.usesDeprecated?.map((call) => (
        <Strip key={JSON.stringify(call.to)}>
          {t.cards.uses(call.to.name, call.lifecycle === 'retired')} {advice(call)}
        </Strip>
      ))}
    </div>
  );
}

export function ExportButton({ what, format, asked }: { what: 'card' | 'dependency'; format: string; asked: Params }) {
  const t = useT();
  const act = useAct({
    run: () => exported(what, { ...asked, format }),
    then: (text) => saveFile(`${asked.namespaceId}-${what === 'card' ? 'catalog' : 'dependencies'}.${format}`, text),
  });
  return (
    <Button icon={Download} aria-label={t.cards.export(format.toUpperCase())} busy={act.isPending} onClick={() => act.mutate()}>
      {format.toUpperCase()}
    </Button>
  );
}
