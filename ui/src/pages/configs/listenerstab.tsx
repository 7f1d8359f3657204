import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { BellRing, Radio } from 'lucide-react';
import { configKeys, convergenceQuery, listenerInterval, repush } from '../../api/config';
import type { ConfigsConfigOne, ConfigsConvergence, ListenersRow, PeersAnswer } from '../../api/generated';
import { rolloutQuery, statusInterval } from '../../api/rollouts';
import { useAction } from '../../app/mutate';
import { useAddress, usePath } from '../../app/query';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { Button, IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { cx } from '../../ui/cx';
import { buttonLink, linkLook } from '../../ui/link';
import { Card } from '../../ui/page';
import { Blank, Loaded, Strip } from '../../ui/states';
import { State } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { Time } from '../../ui/time';
import { ClientLink, ConfigCell, levels, pathOf } from '../explain/parts';
import { Readers, useUsers } from '../explain/usedby';
import { ListenerState } from '../explain/explain';
import { HealthCard, healthColumn } from './health';
import { hasJavaClients, hasRepairableFormat, RepairOffer } from './repair';

/** Returns the listener table's columns. over adds a config column, for lists that span several configs. */
export function listenerColumns(t: Dictionary, over = false): Column<ListenersRow>[] {
  const config: Column<ListenersRow> = { key: 'config', title: t.listeners.config, wide: true, width: '40%', cell: (row) => <ConfigCell row={row} /> };
  return [
    {
      key: 'client',
      title: t.listeners.client,
      cell: (row) => (
        <>
          <ClientLink client={row} />
          {over && (
            <span className="md:hidden">
              <ConfigCell row={row} />
            </span>
          )}
        </>
      ),
    },
    ...(over ? [config] : []),
    { key: 'state', title: t.common.state, width: '13rem', narrow: '42%', cell: (row) => <ListenerState row={row} /> },
    { key: 'since', title: t.listeners.since, wide: true, wider: !over, width: '8rem', cell: (row) => <Time at={row.since} /> },
    {
      key: 'agent',
      title: 'SDK',
      wide: true,
      wider: over,
      width: over ? '18%' : '30%',
      cell: (row) => (
        <span className="wrap-anywhere">
          {row.agent || '–'}
          <span className="block text-xs text-fg-3">
            {t.listeners.transports[row.transport as 'poll'] ?? row.transport} · <span>{row.address}</span> → <span title={t.listeners.node}>{row.node}</span>
          </span>
        </span>
      ),
    },
  ];
}

// Shows a listener's version. For an outdated listener, it names the history version and links to the changes that the listener is missing.
function Held({ row }: { row: ListenersRow }) {
  const t = useT();
  const nid = /^h(\d+)$/.exec(row.version)?.[1];
  if (row.state !== 'behind' || !row.md5)
    return (
      <span className="font-mono text-xs text-fg-2" title={row.md5}>
        {row.md5.slice(0, 8) || t.common.none}
      </span>
    );
  return (
    <>
      <span title={row.md5}>{row.version || t.listeners.notInHistory}</span>
      {row.versionAt && (
        <span className="ml-2 text-xs text-fg-2">
          <Time at={row.versionAt} />
        </span>
      )}
      {nid && (
        <span className="block text-xs">
          <Link
            to="/ns/$ns/configs/$group/$name"
            params={{ ns: row.namespaceId, group: row.groupName, name: row.dataId }}
            search={{ tab: 'history', v: nid, to: 'current' }}
            className={linkLook}
          >
            {t.why.lacks}
          </Link>
        </span>
      )}
    </>
  );
}

/** Lists clients that probably want this config but request a different name. */
function Misses({ rows }: { rows: ListenersRow[] }) {
  const t = useT();
  const columns = listenerColumns(t, true).filter((column) => column.key !== 'since');
  return (
    <Card flush title={t.why.misses(rows.length)}>
      <p className="gutter pb-2 text-sm text-fg-2">{t.why.missesText}</p>
      <Table label={t.why.near} columns={columns} rows={rows} rowKey={(row) => `${row.node} ${row.address} ${pathOf(row)}`} />
    </Card>
  );
}

/** Warns about nodes that did not respond, if there are any. */
export function Partial({ nodes }: { nodes: PeersAnswer[] | null | undefined }) {
  const t = useT();
  const silent = nodes?.filter((node) => !node.ok) ?? [];
  if (!silent.length) return null;
  return <Strip>{t.states.partial(silent.map((node) => node.address).join(', '))}</Strip>;
}

// Shows how many clients have the content. That is no success while instances fail, so the bar is then not green.
function Bar({ counts, failing }: { counts: ConfigsConvergence['counts']; failing: boolean }) {
  const t = useT();
  const parts = [
    ['current', counts.current, failing ? 'bg-fg-3' : 'bg-ok'],
    ['gray', counts.gray, 'bg-canary'],
    ['behind', counts.behind, 'bg-warn'],
  ] as const;
  return (
    <div className="flex flex-col gap-2">
      <p className="text-sm font-semibold">{t.listeners.summary(counts.current + counts.gray, counts.total)}</p>
      <div aria-hidden className="flex h-2.5 gap-0.5 overflow-hidden rounded-full bg-sunken">
        {parts.map(([key, count, tint]) => count > 0 && <span key={key} className={cx(tint, 'min-w-1')} style={{ flexGrow: count }} />)}
      </div>
      <div className="flex flex-wrap gap-x-5 gap-y-1 text-sm">
        {parts.map(([key, count]) => (
          <State key={key} level={failing && key === 'current' ? 'unknown' : levels[key]}>
            {t.why.states[key]} <b className="font-semibold tabular-nums">{count}</b>
          </State>
        ))}
      </div>
    </div>
  );
}

/** Lists a config's listeners and the version that each one has. */
export function ListenersTab({ config }: { config: ConfigsConfigOne }) {
  const t = useT();
  const { ns, group, name } = usePath();
  const at = { ns, group, dataId: name };
  const [search, change] = useAddress();
  const query = useQuery({ ...convergenceQuery(at), refetchInterval: listenerInterval });
  const status = useQuery({ ...rolloutQuery(at), refetchInterval: statusInterval }).data;
  const health = status?.health;
  const failed = health?.others.failed ?? 0; // RolloutStrip reports the failures of a new version
  const tell = useAction({
    run: (addresses: string[]) => repush(at, addresses),
    done: (result, addresses) => t.listeners.pushed(result.told, addresses.length),
    stale: [configKeys.convergence(at)],
  });
  const users = useUsers().data;
  const readers = users?.items.filter((user) => !user.listens) ?? [];
  const why = !config.may.includes('w') && t.configs.mayNot;
  const columns: Column<ListenersRow>[] = [
    ...listenerColumns(t).toSpliced(1, 0, healthColumn(t, health)),
    { key: 'version', title: t.listeners.has, wide: true, width: '10rem', cell: (row) => <Held row={row} /> },
    {
      key: 'actions',
      title: t.common.actions,
      quiet: true,
      width: '3.5rem',
      align: 'end',
      cell: (row) =>
        !why &&
        row.state === 'behind' &&
        row.address && (
          <IconButton label={t.listeners.pushTo(row.address)} icon={BellRing} disabled={tell.isPending} onClick={() => tell.mutate([row.address])} />
        ),
    },
  ];
  return (
    <Loaded query={query}>
      {(data) => {
        const only = search.only === 'behind';
        const behind = (data.clients ?? []).filter((row) => row.state === 'behind' && row.address).map((row) => row.address);
        const rows = (data.clients ?? []).filter((row) => !only || row.state === 'behind');
        return (
          <div className="flex flex-col gap-4">
            <Partial nodes={data.nodes} />
            {failed > 0 && (
              <Strip
                tone="bad"
                action={
                  <Link to="/changes" search={{ ns, name }} className={buttonLink()}>
                    {t.guard.showChange}
                  </Link>
                }
              >
                <strong className="font-semibold">{t.guard.failed(failed)}</strong>
              </Strip>
            )}
            <div className="grid gap-4 empty:hidden lg:auto-cols-fr lg:grid-flow-col">
              <HealthCard health={health} rollouts={config.gray.length} />
              {data.counts.total > 0 && (
                <Card>
                  <Bar counts={data.counts} failing={failed > 0} />
                </Card>
              )}
            </div>
            {hasJavaClients(status) && hasRepairableFormat(config.type, at.dataId) && <RepairOffer at={at} why={config.may === 'r' && t.configs.mayNot} />}
            {users && users.misses.length > 0 && <Misses rows={users.misses} />}
            {data.counts.total === 0 ? (
              <Card>
                <Blank icon={Radio} title={t.listeners.none} text={t.listeners.noneText} />
              </Card>
            ) : (
              <Card
                flush
                title={t.listeners.clients}
                actions={
                  <span className="flex flex-wrap items-center gap-3">
                    {behind.length > 0 && (
                      <Button icon={BellRing} why={why} busy={tell.isPending} onClick={() => tell.mutate(behind)}>
                        {t.listeners.push(behind.length)}
                      </Button>
                    )}
                    <Checkbox checked={only} onChange={(on) => change({ only: on ? 'behind' : undefined })} label={t.listeners.onlyBehind} />
                  </span>
                }
              >
                {rows.length ? (
                  <Table label={t.listeners.clients} columns={columns} rows={rows} rowKey={(row) => `${row.node} ${row.address}`} />
                ) : (
                  <Blank title={t.listeners.noneBehind} />
                )}
                {data.truncated && <p className="border-t border-line px-4 py-2 text-xs text-fg-2">{t.listeners.truncated}</p>}
              </Card>
            )}
            {readers.length > 0 && <Readers users={readers} truncated={Boolean(users?.truncated)} />}
          </div>
        );
      }}
    </Loaded>
  );
}
