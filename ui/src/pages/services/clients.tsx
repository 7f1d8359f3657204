import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Cable, Shuffle } from 'lucide-react';
import { useState } from 'react';
import { clientQuery, fleetQuery } from '../../api/fleet';
import type { ClientsClient, ClientsConnection, ClientsUse, ConsoleClientView } from '../../api/generated';
import { LookEverywhere, within } from '../../app/everywhere';
import { NamespaceName } from '../../app/namespace';
import { useAddress, usePaging, usePath, useTyped } from '../../app/query';
import { may, mayGlobal, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { SearchInput, Select } from '../../ui/field';
import { linkLook, ServiceLink } from '../../ui/link';
import { Listing } from '../../ui/listing';
import { Card, Facts, PageHead } from '../../ui/page';
import { Blank, Loaded, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { Time } from '../../ui/time';
import { Partial } from '../configs/listenerstab';
import { DenialAnswer, ObservedDenials, observedOf } from '../explain/denial';
import { Listeners } from '../explain/listeners';
import { addressOf, clientKey, ClientLink, ConfigCell, levels } from '../explain/parts';
import { ClientState, ListenerState, UseState } from '../explain/explain';
import { Loudest } from './loudest';
import { MoveDialog } from './moveclient';

const count = (n: number) => (n ? number(n) : <span className="text-fg-3">–</span>);

function Clients() {
  const t = useT();
  const me = useMe();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const only = search.state === 'denied' || search.state === 'outdated' ? search.state : '';
  const query = useQuery({ ...fleetQuery(within(ns, search), search.q ?? '', only, page, size), placeholderData: keepPreviousData, refetchInterval: 10_000 });
  const many = (query.data?.nodes.length ?? 0) > 1;
  const complete = query.data && !query.data.truncated && query.data.nodes.every((node) => node.ok);
  const noneDenied = only === 'denied' && !search.q && me.admin && complete;
  const columns: Column<ClientsClient>[] = [
    { key: 'client', title: t.listeners.client, cell: (row) => <ClientLink client={row} /> },
    { key: 'state', title: t.common.state, width: '22%', narrow: '48%', cell: (row) => <ClientState client={row} /> },
    { key: 'registers', title: t.why.registers, wide: true, width: '6rem', align: 'end', cell: (row) => count(row.registers) },
    { key: 'subscribes', title: t.why.subscribes, wide: true, width: '6.5rem', align: 'end', cell: (row) => count(row.subscribes) },
    { key: 'configs', title: t.why.configs, wide: true, width: '5.5rem', align: 'end', cell: (row) => count(row.listens + row.reads) },
    {
      key: 'agent',
      title: 'SDK',
      wide: true,
      width: '16%',
      cell: (row) => (
        <span className="wrap-anywhere">
          {row.agent || '–'}
          {many && (
            <span className="block font-mono text-xs text-fg-3" title={t.clients.node}>
              {row.nodes.join(' ')}
            </span>
          )}
        </span>
      ),
    },
    { key: 'seen', title: t.instances.lastBeat, wide: true, width: '7.5rem', cell: (row) => <Time at={row.lastSeen} /> },
  ];
  return (
    <>
      <div className="mb-4 flex flex-col gap-2 empty:hidden">
        <Partial nodes={query.data?.nodes} />
        {query.data?.truncated && <Strip>{only === 'denied' ? t.why.denial.dropped : t.why.tooMany}</Strip>}
      </div>
      <Card flush>
        <div className="flex flex-wrap items-center gap-2 gutter border-b border-line py-3">
          <SearchInput data-filter label={t.why.findClient} value={q} onChange={setQ} className="w-full sm:w-80" />
          <Select
            aria-label={t.common.state}
            value={only}
            onChange={(event) => change({ state: event.target.value || undefined, page: undefined })}
            className="w-auto"
          >
            <option value="">{t.listeners.allStates}</option>
            <option value="denied">{t.why.denial.filter}</option>
            <option value="outdated">{t.why.states.behind}</option>
          </Select>
          {only === 'denied' && query.data && query.data.observedSince > 0 && (
            <span className="text-xs text-fg-3">
              {t.why.denial.recordedSince} <Time at={query.data.observedSince} />
            </span>
          )}
        </div>
        <Listing
          label={t.nav.clients}
          query={query}
          {...(noneDenied ? {} : { needs: may(me, ns, 'naming', 'r') ? 'naming' : 'config' })}
          rowKey={clientKey}
          columns={columns}
          filtered={Boolean(search.q || only) && !noneDenied}
          elsewhere={<LookEverywhere />}
          onClear={() => change({ q: undefined, state: undefined, page: undefined })}
          empty={
            <Blank icon={Cable} title={noneDenied ? t.why.denial.none : t.clients.none} text={noneDenied ? t.why.denial.noneText : t.why.noClients}>
              <LookEverywhere />
            </Blank>
          }
        />
      </Card>
    </>
  );
}

/** Lists the clients of the namespace, with the most severe problems first. */
export function ClientsPage() {
  const t = useT();
  const [{ view }] = useAddress();
  const { modules } = useServer();
  const me = useMe();
  const other = (view === 'listeners' && modules.config && <Listeners />) || (view === 'loudest' && mayGlobal(me, 'cluster', 'r') && <Loudest />);
  return (
    <>
      <PageHead title={t.nav.clients} text={!other && t.why.text} />
      {other || <Clients />}
    </>
  );
}

function Uses({ title, rows, ip }: { title: string; rows: ClientsUse[]; ip: string }) {
  const t = useT();
  if (!rows.length) return null;
  return (
    <Card flush title={title}>
      <Table
        label={title}
        rows={rows}
        rowKey={(row) => `${row.namespaceId}/${row.groupName}/${row.serviceName}/${addressOf(row)}`}
        columns={[
          {
            key: 'service',
            title: t.services.name,
            cell: (row) => (
              <>
                <ServiceLink ns={row.namespaceId} group={row.groupName} service={row.serviceName} className="font-medium" />
                <div className="text-xs wrap-anywhere text-fg-3">
                  <NamespaceName id={row.namespaceId} /> › {row.groupName}
                  {row.ip && ` · ${addressOf(row)}`}
                </div>
              </>
            ),
          },
          { key: 'state', title: t.common.state, width: '22rem', narrow: '48%', cell: (row) => <UseState row={row} ip={ip} /> },
        ]}
      />
    </Card>
  );
}

/** Lists the nodes that a client is connected to. A naming connection can be moved to another node. */
function Nodes({ client }: { client: ConsoleClientView }) {
  const t = useT();
  const me = useMe();
  const [moving, setMoving] = useState<ClientsConnection>();
  const others = (of: ClientsConnection) => client.answered.filter((node) => node.ok && node.address !== of.node).map((node) => node.address);
  return client.nodes.map((node) => (
    <span key={node} className="flex flex-wrap items-center gap-2">
      <span>{node}</span>
      {client.detail?.connections
        .filter((one) => one.movable && one.node === node)
        .map((one) => (
          <Button
            key={one.clientId}
            icon={Shuffle}
            why={!mayGlobal(me, 'cluster', 'w') ? t.clients.mayNotMove : !others(one).length && t.clients.alone}
            onClick={() => setMoving(one)}
          >
            {t.clients.move}
          </Button>
        ))}
      {moving?.node === node && <MoveDialog id={moving.clientId} client={client} others={others(moving)} onClose={() => setMoving(undefined)} />}
    </span>
  ));
}

function Body({ client }: { client: ConsoleClientView }) {
  const t = useT();
  const { ns } = usePath();
  const { configs = [], instances = [], subscriptions = [], lookups } = client.detail ?? {};
  return (
    <>
      <PageHead
        title={[...new Set([client.inferred ? `${client.name} (${t.topology.inferred})` : client.name, client.app, client.ip])].filter(Boolean).join(' · ')}
        crumbs={
          <Link to="/ns/$ns/clients" params={{ ns }} className={linkLook}>
            {t.nav.clients}
          </Link>
        }
        badges={(client.denial || !client.sender) && <Badge level={levels[client.state]}>{t.why.states[client.state]}</Badge>}
      />
      <div className="flex flex-col gap-4">
        <Partial nodes={client.answered} />
        {client.denial && (
          <Card>
            <DenialAnswer denial={client.denial} />
          </Card>
        )}
        {observedOf(client).length > 0 && (
          <Card>
            <ObservedDenials denials={observedOf(client)} />
          </Card>
        )}
        <Card>
          <Facts
            items={[
              ['SDK', client.agent],
              [t.instances.lastBeat, <Time key="t" at={client.lastSeen} />],
              client.answered.length > 1 && [t.clients.node, <Nodes key="n" client={client} />],
            ]}
          />
        </Card>
        {configs.length > 0 && (
          <Card flush title={t.why.usesConfigs(configs.length)}>
            <Table
              label={t.why.usesConfigs(configs.length)}
              rows={configs}
              rowKey={(row) => `${row.namespaceId}/${row.groupName}/${row.dataId}`}
              columns={[
                { key: 'config', title: t.listeners.config, cell: (row) => <ConfigCell row={row} /> },
                { key: 'state', title: t.common.state, width: '14rem', narrow: '48%', cell: (row) => <ListenerState row={row} /> },
                { key: 'since', title: t.listeners.since, wide: true, width: '8rem', cell: (row) => <Time at={row.since} /> },
              ]}
            />
          </Card>
        )}
        <Uses title={t.clients.published(instances.length)} rows={instances} ip={client.ip} />
        <Uses title={t.clients.subscribed(subscriptions.length)} rows={subscriptions} ip={client.ip} />
        {lookups && <Uses title={t.clients.lookedUp(lookups.length)} rows={lookups} ip={client.ip} />}
      </div>
    </>
  );
}

/** The detail page of a client. The name in the URL is the client's address or its ID in the registry. */
export function ClientPage() {
  const t = useT();
  const { name } = usePath();
  const [search] = useAddress();
  const query = useQuery({
    ...clientQuery({ ip: name, app: search.app ?? '', account: search.account ?? '', sender: search.sender ?? '' }),
    refetchInterval: 10_000,
  });
  return (
    <Loaded query={query} title={t.listeners.client}>
      {(client) => <Body client={client} />}
    </Loaded>
  );
}
