import { useQuery } from '@tanstack/react-query';
import { GitCompareArrows, Rewind, RotateCcw } from 'lucide-react';
import { useId, useState } from 'react';
import { backupsQuery, viewPast, type Entry, type Past } from '../../api/backups';
import { ApiError } from '../../api/errors';
import { useNamespace, useNamespaces } from '../../app/namespace';
import { useAddress, useTyped } from '../../app/query';
import { useT } from '../../i18n';
import { absolute, millis } from '../../lib/time';
import { Button, IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Field, Input, SearchInput, Select } from '../../ui/field';
import { Card, PageHead } from '../../ui/page';
import { Blank, Loaded, NoMatch, RowSkeleton } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Table } from '../../ui/table';
import { Restore, Versions } from './dialogs';

const levels = { same: 'unknown', changed: 'warn', deleted: 'bad', added: 'ok', unknown: 'unknown' } as const;
const keyOf = (entry: Entry) => [entry.kind, entry.groupName, entry.name, entry.part].join('\n');

/** A time as the value of a datetime-local input. */
const local = (at: number) => new Date(at - new Date(at).getTimezoneOffset() * 60_000).toJSON()?.slice(0, 19) ?? '';

function Entries({ past, entries }: { past: Past; entries: Entry[] }) {
  const t = useT();
  const words = t.timeMachine;
  const [q, setQ] = useState('');
  const [all, setAll] = useState(false);
  const [opened, setOpened] = useState<Entry>();
  const [restoring, setRestoring] = useState<Past>();
  const rows = entries.filter((entry) => (all || entry.since !== 'same') && keyOf(entry).toLowerCase().includes(q.toLowerCase()));
  const kind = (entry: Entry) => words.kinds[entry.kind] ?? entry.kind;
  const restoreOne = ({ groupName, name }: Entry) => {
    setOpened(undefined);
    setRestoring(groupName ? { ...past, groupName, name } : past);
  };
  return (
    <>
      <div className="gutter flex flex-wrap items-center gap-3 border-b border-line py-3">
        <SearchInput data-filter label={t.common.filter} value={q} onChange={setQ} className="w-full sm:w-72" />
        <Checkbox checked={all} onChange={setAll} label={words.unchanged} />
        <Button writes icon={RotateCcw} className="ml-auto" why={entries.every((entry) => entry.since === 'same') && words.noChanges} onClick={() => setRestoring(past)}>{words.restoreAll}</Button>
      </div>
      {!rows.length && (q ? <NoMatch onClear={() => setQ('')} /> : <Blank icon={Rewind} title={words.equal} />)}
      {rows.length > 0 && (
        <Table
          label={words.title}
          rows={rows}
          rowKey={keyOf}
          onOpen={setOpened}
          columns={[
            { key: 'name', title: words.name, cell: (row) => <span className="block wrap-anywhere"><span className="font-medium">{row.name}</span> {row.part}<span className="block text-xs text-fg-3 md:hidden">{kind(row)} {row.groupName}</span></span> },
            { key: 'kind', title: t.backups.kind, width: '11rem', wide: true, cell: kind },
            { key: 'group', title: t.common.group, width: '22%', wide: true, cell: (row) => <span className="wrap-anywhere">{row.groupName}</span> },
            { key: 'since', title: words.sinceThen, width: '9rem', narrow: '1%', cell: (row) => <Badge level={levels[row.since]}>{words.since[row.since]}</Badge> },
            { key: 'open', title: t.history.compare, quiet: true, width: '3.5rem', align: 'end', cell: (row) => <IconButton label={t.compare.open(row.name)} icon={GitCompareArrows} onClick={() => setOpened(row)} /> },
          ]}
        />
      )}
      {opened && <Versions past={past} entry={opened} onClose={() => setOpened(undefined)} onRestore={() => restoreOne(opened)} />}
      {restoring && <Restore past={restoring} onClose={() => setRestoring(undefined)} />}
    </>
  );
}

/** A namespace as it was. Its id can be typed, as it may have been deleted. */
export function TimeMachinePage() {
  const words = useT().timeMachine;
  const known = useId();
  const [search, change] = useAddress();
  const [hourAgo] = useState(() => Date.now() - 3_600_000);
  const here = useNamespace();
  const [namespaceId, at] = [search.namespace ?? here, Number(search.at) || hourAgo];
  const [id, setId] = useTyped(namespaceId, (value) => value && change({ namespace: value }));
  const [time, setTime] = useTyped(local(at), (value) => value && change({ at: String(Date.parse(value)) }));
  const past: Past = search.backup ? { namespaceId, backup: search.backup } : { namespaceId, at };
  const namespaces = useNamespaces().data ?? [];
  const backups = useQuery(backupsQuery).data?.backups ?? [];
  const query = useQuery({ queryKey: ['timemachine', past], queryFn: () => viewPast(past), gcTime: 0 });
  return (
    <>
      <PageHead title={words.title} text={words.text} />
      <div className="mb-4 grid max-w-4xl gap-3 sm:grid-cols-3">
        <Field label={words.namespace}>{(props) => <Input {...props} list={known} maxLength={128} value={id} onChange={(event) => setId(event.target.value)} />}</Field>
        <datalist id={known}>{namespaces.map((one) => <option key={one.namespace} value={one.namespace || 'public'}>{one.namespaceShowName}</option>)}</datalist>
        <Field label={words.source}>
          {(props) => (
            <Select {...props} value={search.backup ?? ''} onChange={(event) => change({ backup: event.target.value || undefined })}>
              <option value="">{words.history}</option>
              {search.backup && !backups.some((one) => one.name === search.backup) && <option>{search.backup}</option>}
              {backups.map((one) => <option key={one.name} value={one.name}>{absolute(millis(one.created))}</option>)}
            </Select>
          )}
        </Field>
        {!search.backup && <Field label={words.time}>{(props) => <Input {...props} type="datetime-local" step={1} value={time} onChange={(event) => setTime(event.target.value)} />}</Field>}
      </div>
      <Card flush>
        {query.error instanceof ApiError && query.error.missing ? (
          <Blank icon={Rewind} title={words.nothing} />
        ) : (
          <Loaded query={query} shape={<RowSkeleton />}>{({ entries }) => <Entries past={past} entries={entries} />}</Loaded>
        )}
      </Card>
    </>
  );
}
