import { Link } from '@tanstack/react-router';
import type { ClientIdentity, ClientState } from '../../api/fleet';
import type { ListenersNear, ListenersRow } from '../../api/generated';
import { useNamespaceNames } from '../../app/namespace';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import type { NameOf } from '../../lib/namespaces';
import { ConfigLink, linkLook } from '../../ui/link';
import { State, type Level } from '../../ui/status';

export const levels: Record<ClientState | 'current', Level> = {
  behind: 'warn',
  denied: 'bad',
  missing: 'warn',
  unhealthy: 'bad',
  empty: 'warn',
  off: 'unknown',
  gray: 'gray',
  ok: 'ok',
  current: 'ok',
  reads: 'unknown',
};

/** Returns the application name, or '' for the placeholders that SDKs send when they have none. */
export const appOf = (row: { app: string }) => (row.app === 'unknown' || row.app === '-' ? '' : row.app);

export const addressOf = ({ ip = '', port }: { ip?: string; port?: number }) => (ip.includes(':') ? `[${ip}]:${port}` : `${ip}:${port}`);

export function StateOf({ row }: { row: { state: keyof typeof levels; optional?: boolean } }) {
  return <State level={row.optional ? 'unknown' : (levels[row.state] ?? 'unknown')}>{useT().why.states[row.state] ?? row.state}</State>;
}

type Named = ClientIdentity & { name?: string; inferred?: boolean };

/** Returns a key that is unique in a list of clients. */
export const clientKey = ({ ip, app, account, sender }: ClientIdentity) => JSON.stringify([ip, app, account, sender]);

/** Returns the URL search parameters that select a client among those at its address. */
export const clientSearch = (client: ClientIdentity) =>
  Object.fromEntries(Object.entries({ app: appOf(client), account: client.account, sender: client.sender }).filter(([, value]) => value));

/** The name that the server gives a client. */
const clientName = (client: Named) => client.name || client.account || appOf(client);

/** Describes a client in one line. The application name and the address tell apart the clients that share an account. */
export const clientLabel = (client: Named) => [...new Set([clientName(client), appOf(client), client.ip])].filter(Boolean).join(' · ');

/**
 * Links to a client by name, above its address and any differing application name. A client without a name is shown by
 * address. ns defaults to the namespace of the current page.
 */
export function ClientLink({ client, ns }: { client: Named; ns?: string }) {
  const t = useT();
  const name = clientName(client);
  const path = usePath();
  const app = appOf(client);
  return (
    <span className="block min-w-24 wrap-anywhere">
      <Link
        to="/ns/$ns/clients/$name"
        params={{ ns: ns ?? path.ns, name: client.ip }}
        search={clientSearch(client)}
        className={`${linkLook} ${name ? 'font-medium' : 'font-mono text-xs'}`}
      >
        {name || client.ip}
      </Link>
      {name && (
        <span className="block text-xs text-fg-2">
          {client.inferred && `${t.topology.inferred} · `}
          {app && app !== name && `${app} · `}
          <span className="font-mono">{client.ip}</span>
        </span>
      )}
    </span>
  );
}

export const pathOf = (c: Omit<ListenersNear, 'differs'>, nameOf: NameOf = String) => `${nameOf(c.namespaceId)} › ${c.groupName} › ${c.dataId}`;

/** Shows a listener's config. A missing config has no page, so the most similar existing config is linked instead. */
export function ConfigCell({ row }: { row: ListenersRow }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const near = row.optional ? undefined : row.near?.[0];
  return (
    <span className="block wrap-anywhere">
      {row.state === 'missing' ? (
        <span className="font-medium">{row.dataId}</span>
      ) : (
        <ConfigLink ns={row.namespaceId} group={row.groupName} dataId={row.dataId} tab="listeners" className="font-medium" />
      )}
      <span className="block text-xs text-fg-3">
        {nameOf(row.namespaceId)} › {row.groupName}
      </span>
      {near && (
        <span className="block text-xs text-fg-2">
          {t.why.meant}{' '}
          <ConfigLink ns={near.namespaceId} group={near.groupName} dataId={near.dataId} tab="listeners" className="underline">
            {near.differs.includes('namespace') || near.differs.includes('group') ? pathOf(near, nameOf) : near.dataId}
          </ConfigLink>
        </span>
      )}
    </span>
  );
}
