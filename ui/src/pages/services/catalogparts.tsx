import { useQuery } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import { catalogKeys, exported, getCatalogEntry, type ServiceRef, type Lifecycle, type Stage } from '../../api/catalog';
import type { UsageParty } from '../../api/generated';
import type { Params } from '../../api/http';
import { useAction } from '../../app/mutate';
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
export function useServiceRef(): ServiceRef {
  const { ns, group, name } = usePath();
  return { namespaceId: ns, groupName: group, serviceName: name };
}

export function useCatalogEntry() {
  const ref = useServiceRef();
  return useQuery({ queryKey: catalogKeys.of('card', ref), queryFn: () => getCatalogEntry(ref), refetchInterval: usePolling() });
}

const levels = { planned: 'info', live: 'ok', deprecated: 'warn', retired: 'bad' } as const;

export function LifecycleBadge({ lifecycle }: { lifecycle: Lifecycle }) {
  return <Badge level={levels[lifecycle]}>{useT().catalog.lifecycles[lifecycle]}</Badge>;
}

export function Successor({ of }: { of: Stage }) {
  const { ns } = usePath();
  const [group = '', name] = of.successor?.split('@@') ?? [];
  return name ? <ServiceLink ns={ns} group={group} service={name} className="font-medium" /> : <span className="text-fg-3">–</span>;
}

export function PartyName({ party, note }: { party: UsageParty; note?: string | false }) {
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
  const entry = useCatalogEntry().data;
  if (!entry) return null;
  const advice = ({ sunset, successor }: Stage) =>
    [sunset && t.catalog.sunset(sunset), successor && t.catalog.successor(successor.replace(`${entry.groupName}@@`, ''))].filter(Boolean).join(' ');
  const retired = entry.lifecycle === 'retired';
  const callers = entry.stillCalledBy?.slice(0, 5).map((call) => call.from.name || t.usage.others);
  return (
    <div className="mb-4 flex flex-col gap-2 empty:hidden">
      {isEnding(entry.lifecycle) && (
        <Strip tone={retired ? 'bad' : 'warn'}>
          {t.catalog.ending(entry.serviceName, retired)} {advice(entry)} {retired && entry.instances > 0 && t.catalog.stillRegistered(entry.instances)}{' '}
          {callers && t.catalog.stillCalled(callers, entry.stillCalledByCount ?? 0)}
        </Strip>
      )}
      {entry.usesDeprecated?.map((call) => (
        <Strip key={JSON.stringify(call.to)}>
          {t.catalog.uses(call.to.name, call.lifecycle === 'retired')} {advice(call)}
        </Strip>
      ))}
    </div>
  );
}

export function ExportButton({ what, format, asked }: { what: 'card' | 'dependency'; format: string; asked: Params }) {
  const t = useT();
  const action = useAction({
    run: () => exported(what, { ...asked, format }),
    then: (text) => saveFile(`${asked.namespaceId}-${what === 'card' ? 'catalog' : 'dependencies'}.${format}`, text),
  });
  return (
    <Button icon={Download} aria-label={t.catalog.export(format.toUpperCase())} busy={action.isPending} onClick={() => action.mutate()}>
      {format.toUpperCase()}
    </Button>
  );
}
