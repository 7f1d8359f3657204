import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { GitCompareArrows, Rewind, RotateCcw, SearchX } from 'lucide-react';
import { useId, useState } from 'react';
import { backupsQuery, keyOf, namespacesIn, viewPast, type Past } from '../../api/backups';
import { changesKey, listChanges } from '../../api/changes';
import { ApiError } from '../../api/errors';
import type { RestoreEntry } from '../../api/generated';
import { useNamespace, useNamespaceNames, useNamespaces } from '../../app/namespace';
import { useAddress, useTyped } from '../../app/query';
import { owned, owns, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { absolute, localTime, millis } from '../../lib/time';
import { Button, IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Field, Input, SearchInput, Select } from '../../ui/field';
import { Card, PageHead } from '../../ui/page';
import { Blank, Loaded, NoMatch, RowSkeleton, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Table } from '../../ui/table';
import { Restore, Versions } from './dialogs';
import { UnlistedNodes } from './unlisted';

const levels = { same: 'unknown', changed: 'warn', deleted: 'bad', added: 'ok', unknown: 'unknown' } as const;

const reasonOf = (error: unknown) => (error instanceof ApiError ? error.reason : undefined);

// The change history kinds that each restore source covers.
const inHistory = 'config,change set,draft';
const inBackup = `${inHistory},description,service,cluster,card,intentions,objective`;

// Reports whether the namespace has changes that the comparison does not show. The result is undefined while unknown.
function useBeyond({ namespaceId, backup }: Past, from: number | undefined) {
  const asked = { namespaceId, from, without: `namespace,${backup ? inBackup : inHistory}`, limit: 100 };
  const { data } = useQuery({ queryKey: [...changesKey, 'beyond', asked], queryFn: () => listChanges(asked), enabled: from !== undefined });
  return data?.items.some((event) => event.action !== 'call');
}

function Entries({ past, since, entries }: { past: Past; since: number | undefined; entries: RestoreEntry[] }) {
  const t = useT();
  const words = t.restore;
  const [q, setQ] = useState('');
  const [all, setAll] = useState(false);
  const [opened, setOpened] = useState<RestoreEntry>();
  const [restoring, setRestoring] = useState<{ past: Past; chosen?: RestoreEntry[] }>();
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set());
  const beyond = useBeyond(past, since);
  const rows = entries.filter((entry) => (all || entry.since !== 'same') && keyOf(entry).toLowerCase().includes(q.toLowerCase()));
  const chosen = rows.filter((entry) => entry.since !== 'same' && selected.has(keyOf(entry)));
  const kind = (entry: RestoreEntry) => words.kinds[entry.kind] ?? entry.kind;
  const restoreOne = ({ groupName, name }: RestoreEntry) => {
    setOpened(undefined);
    setRestoring({ past: groupName ? { ...past, groupName, name } : past });
  };
  return (
    <>
      <div className="gutter flex flex-wrap items-center gap-3 border-b border-line py-3">
        <SearchInput data-filter label={t.common.filter} value={q} onChange={setQ} className="w-full sm:w-72" />
        <Checkbox checked={all} onChange={setAll} label={words.unchanged} />
        <span className="ml-auto flex flex-wrap justify-end gap-2">
          {chosen.length > 0 && (
            <Button writes look="primary" icon={RotateCcw} onClick={() => setRestoring({ past, chosen })}>
              {words.restoreChosen(chosen.length)}
            </Button>
          )}
          <Button writes icon={RotateCcw} why={entries.every((entry) => entry.since === 'same') && words.noChanges} onClick={() => setRestoring({ past })}>
            {words.restoreAll}
          </Button>
        </span>
      </div>
      {beyond && (
        <div className="gutter py-2">
          <Strip
            action={
              <Link to="/changes" search={{ ns: past.namespaceId, from: String(since) }} className="font-medium underline">
                {words.seeBeyond}
              </Link>
            }
          >
            {words.beyond}
          </Strip>
        </div>
      )}
      {!rows.length && (q ? <NoMatch onClear={() => setQ('')} /> : <Blank icon={Rewind} title={beyond === false ? words.equal : words.equalHere} />)}
      {rows.length > 0 && (
        <Table
          label={words.title}
          rows={rows}
          rowKey={keyOf}
          onOpen={setOpened}
          selected={selected}
          onSelect={setSelected}
          nameOf={(row) => `${row.name} ${row.part}`.trim()}
          columns={[
            {
              key: 'name',
              title: words.name,
              cell: (row) => (
                <span className="block wrap-anywhere">
                  <span className="font-medium">{row.name}</span> {row.part}
                  <span className="block text-xs text-fg-3 md:hidden">
                    {kind(row)} {row.groupName}
                  </span>
                </span>
              ),
            },
            { key: 'kind', title: t.backups.kind, width: '11rem', wide: true, cell: kind },
            { key: 'group', title: t.common.group, width: '22%', wide: true, cell: (row) => <span className="wrap-anywhere">{row.groupName}</span> },
            {
              key: 'since',
              title: words.sinceThen,
              width: '9rem',
              narrow: '1%',
              cell: (row) => <Badge level={levels[row.since]}>{words.since[row.since]}</Badge>,
            },
            {
              key: 'open',
              title: t.history.compare,
              quiet: true,
              width: '3.5rem',
              align: 'end',
              cell: (row) => <IconButton label={t.compare.open(row.name)} icon={GitCompareArrows} onClick={() => setOpened(row)} />,
            },
          ]}
        />
      )}
      {opened && <Versions past={past} entry={opened} onClose={() => setOpened(undefined)} onRestore={() => restoreOne(opened)} />}
      {restoring && <Restore past={restoring.past} chosen={restoring.chosen} onClose={() => setRestoring(undefined)} />}
    </>
  );
}

/**
 * The point-in-time restore page. The namespace may have been deleted since, so the user selects it from the backup or
 * types its ID.
 */
export function RestorePage() {
  const words = useT().restore;
  const nameOf = useNamespaceNames();
  const known = useId();
  const [search, change] = useAddress();
  const [hourAgo] = useState(() => Date.now() - 3_600_000);
  const me = useMe();
  const shown = useNamespace();
  const here = owns(me, shown) ? shown : (owned(me)[0] ?? shown);
  const [namespaceId, at] = [search.namespace ?? here, Number(search.at) || hourAgo];
  const [id, setId] = useTyped(namespaceId, (value) => value.trim() && change({ namespace: value.trim() }));
  const [time, setTime] = useTyped(localTime(at), (value) => value && change({ at: String(Date.parse(value)) }));
  const past: Past = search.backup ? { namespaceId, backup: search.backup } : { namespaceId, at };
  const namespaces = (useNamespaces().data ?? []).filter((one) => owns(me, one.namespace || 'public'));
  const { backups = [], nodes } = useQuery(backupsQuery).data ?? {};
  const { backup = '' } = search;
  const made = backups.find((one) => one.name === backup)?.created;
  const content = useQuery({ queryKey: ['namespaces in', backup], queryFn: () => namespacesIn(backup), enabled: Boolean(backup), staleTime: Infinity });
  const saved = content.data ?? [];
  const query = useQuery({ queryKey: ['timemachine', past], queryFn: () => viewPast(past), gcTime: 0 });
  return (
    <>
      <PageHead title={words.title} text={words.text} />
      <UnlistedNodes nodes={nodes} className="mb-4" />
      <div className="mb-4 grid max-w-4xl gap-3 sm:grid-cols-3">
        <Field label={words.namespace} hint={!backup && nameOf(namespaceId) !== namespaceId && nameOf(namespaceId)}>
          {(props) =>
            backup ? (
              <Select {...props} value={namespaceId} onChange={(event) => change({ namespace: event.target.value })}>
                {!saved.some((one) => one.namespaceId === namespaceId) && (
                  <option disabled value={namespaceId}>
                    {words.choose}
                  </option>
                )}
                {saved.map((one) => (
                  <option key={one.namespaceId} value={one.namespaceId}>
                    {one.name === one.namespaceId ? one.name : `${one.name} (${one.namespaceId})`}
                  </option>
                ))}
              </Select>
            ) : (
              <Input {...props} list={known} maxLength={128} value={id} onChange={(event) => setId(event.target.value)} />
            )
          }
        </Field>
        <datalist id={known}>
          {namespaces.map((one) => (
            <option key={one.namespace} value={one.namespace || 'public'}>
              {one.namespaceShowName}
            </option>
          ))}
        </datalist>
        <Field label={words.source}>
          {(props) => (
            <Select {...props} value={search.backup ?? ''} onChange={(event) => change({ backup: event.target.value || undefined })}>
              <option value="">{words.history}</option>
              {search.backup && !backups.some((one) => one.name === search.backup) && <option>{search.backup}</option>}
              {backups.map((one) => (
                <option key={one.name} value={one.name}>
                  {absolute(millis(one.created))}
                </option>
              ))}
            </Select>
          )}
        </Field>
        {!search.backup && (
          <Field label={words.time}>
            {(props) => <Input {...props} type="datetime-local" step={1} value={time} onChange={(event) => setTime(event.target.value)} />}
          </Field>
        )}
      </div>
      <Card flush>
        {[content.error, query.error].map(reasonOf).includes('backup_missing') ? (
          <Blank icon={SearchX} title={words.noBackup} text={words.noBackupText(backup)} />
        ) : reasonOf(query.error) === 'nothing_at_time' ? (
          <Blank icon={Rewind} title={words.nothing} />
        ) : (
          <Loaded query={query} shape={<RowSkeleton />}>
            {({ entries }) => <Entries key={JSON.stringify(past)} past={past} since={backup ? millis(made) || undefined : at} entries={entries} />}
          </Loaded>
        )}
      </Card>
    </>
  );
}
