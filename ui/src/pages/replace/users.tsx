import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { usersQuery } from '../../api/fleet';
import type { ClientsUser, ReplaceMatch, UsageEdge } from '../../api/generated';
import { useT } from '../../i18n';
import { linkLook, ServiceLink } from '../../ui/link';
import { Time } from '../../ui/time';
import { clientKey, ClientLink } from '../explain/parts';

const firstUsers = 4;

function LastUse({ at }: { at: number }) {
  return (
    <>
      {useT().byKey.read} <Time at={at} />
    </>
  );
}

function ClientRow({ ns, client }: { ns: string; client: ClientsUser }) {
  const t = useT();
  return (
    <li className="flex flex-wrap items-start justify-between gap-x-3">
      <ClientLink ns={ns} client={client} />
      <span className="text-fg-2">{client.listens ? t.why.listens : <LastUse at={client.lastRead} />}</span>
    </li>
  );
}

function CallerRow({ edge: { from, inferred, clients, lastSeen } }: { edge: UsageEdge }) {
  const t = useT();
  return (
    <li className="wrap-anywhere">
      {from.kind === 'service' ? (
        <ServiceLink ns={from.namespaceId!} group={from.groupName!} service={from.name} className="underline" />
      ) : (
        <span className="font-medium">{from.name || t.byKey.others}</span>
      )}{' '}
      <span className="text-fg-2">
        {inferred && `${t.topology.inferred} · `}
        {clients ? t.byKey.listens(clients) : <LastUse at={lastSeen} />}
      </span>
    </li>
  );
}

/**
 * Lists who uses a config. The search result names only callers, and one caller can be an account that many processes
 * share. The list therefore shows the clients with their addresses, followed by the callers that no client represents.
 */
export function Users({ match: { namespaceId: ns, groupName: group, dataId, usedBy }, preload }: { match: ReplaceMatch; preload: boolean }) {
  const t = useT();
  const [all, setAll] = useState(false);
  const [requested, setRequested] = useState(false);
  const query = useQuery({ ...usersQuery({ ns, group, dataId }), enabled: preload || requested });
  if (!usedBy.total) return <p className="text-xs text-fg-3">{t.byKey.unused}</p>;
  const clients = query.data?.items ?? [];
  const names = new Set(clients.flatMap((client) => [client.name, client.app, client.ip]).filter(Boolean));
  const rows = [
    ...clients.map((client) => <ClientRow key={clientKey(client)} ns={ns} client={client} />),
    ...usedBy.rows.filter((edge) => !names.has(edge.from.name)).map((edge) => <CallerRow key={JSON.stringify(edge.from)} edge={edge} />),
  ];
  const shown = all ? rows : rows.slice(0, firstUsers);
  const omitted = rows.length - shown.length + usedBy.total - usedBy.rows.length;
  const incomplete = query.isError || query.data?.truncated || query.data?.nodes.some((node) => !node.ok);
  return (
    <ul aria-label={t.byKey.usedBy} className="flex flex-col gap-2 text-xs">
      {shown}
      {omitted > 0 && (
        <li>
          {all ? (
            t.configs.andMore(omitted)
          ) : (
            <button type="button" onClick={() => setAll(true)} className={`${linkLook} min-h-6`}>
              {t.configs.andMore(omitted)}
            </button>
          )}
        </li>
      )}
      {incomplete && <li className="text-warn">{t.byKey.addressesIncomplete}</li>}
      {!preload && !requested && !query.data && (
        <li>
          <button type="button" onClick={() => setRequested(true)} className={`${linkLook} min-h-6`}>
            {t.byKey.showAddresses}
          </button>
        </li>
      )}
    </ul>
  );
}
