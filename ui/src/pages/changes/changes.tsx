import { useId } from 'react';
import { changeFilters } from '../../app/nav';
import { useAddress, useTyped } from '../../app/query';
import { useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { displayZone, duration, inputTime, parseInputTime } from '../../lib/time';
import { Checkbox } from '../../ui/choice';
import { cx } from '../../ui/cx';
import { Input, SearchInput, Select } from '../../ui/field';
import { Card, PageHead } from '../../ui/page';
import { NoMatch, UnlessDenied } from '../../ui/states';
import { AuditLog } from './audit';
import { DeletedConfigs } from './deleted';
import { HealthStrip, spans } from './health';
import { ChangeRows, useChanges } from './list';

const families = {
  configs: 'config',
  instances: 'instance,health',
  services: 'service,cluster,card,objective',
  traffic: 'intentions,plans,split,kept drain',
  approvals: 'draft,reviewed namespace',
  dns: 'zone',
  access: 'user,password,role,permission,namespace,protection',
  alarms: 'receiver,silence',
  server: 'switch,server',
  logins: 'login',
} as const;

const filters = ['group', 'kinds', 'name', 'user', 'range', 'from', 'to'];

const momentOf = (text: string | undefined) => (/^\d{1,13}$/.test(text ?? '') ? Number(text) : undefined);

function Moment({ name, label }: { name: 'from' | 'to'; label: string }) {
  const [search, change] = useAddress();
  const at = momentOf(search[name]);
  const [text, setText] = useTyped(at ? inputTime(at) : '', (value) => change({ [name]: value && String(parseInputTime(value)), range: 'between' }));
  return <Input aria-label={label} type="datetime-local" step={1} value={text} onChange={(event) => setText(event.target.value)} className="w-auto" />;
}

// Lists changes of all kinds, with concurrent alarms and undo.
function AllChanges() {
  const words = useT().changes;
  const id = useId();
  const [search, change] = useAddress();
  const { ns, kinds, range = '' } = search;
  const [name, setName] = useTyped(search.name ?? '', (value) => change({ name: value.trim(), group: undefined }));
  const [user, setUser] = useTyped(search.user ?? '', (value) => change({ user: value.trim() }));
  const [from, to] = [momentOf(search.from), momentOf(search.to)];
  const between = Boolean(from || to) || range === 'between';
  const span = !between && Object.hasOwn(spans, range) ? spans[range] : undefined;
  const changes = useChanges(
    {
      namespaceId: ns,
      groupName: search.group,
      name: search.name,
      user: search.user,
      kinds,
      without: search.logins ? undefined : 'login',
      from,
      to,
      limit: 100,
    },
    span,
  );
  const events = changes.rows.flatMap((row) => [...row.events, ...row.configs]);
  const options = (all: (string | undefined)[]) => [...new Set(all)].map((one) => one && <option key={one} value={one} />);
  const clear = () => change(Object.fromEntries(filters.map((key) => [key, undefined])));
  const results = (
    <>
      <HealthStrip rows={changes.rows} ns={ns} from={from} to={to} span={span} />
      <Card flush>
        <ChangeRows changes={changes} everywhere={!ns} empty={filters.some((key) => search[key]) ? <NoMatch onClear={clear} /> : undefined} />
      </Card>
    </>
  );
  return (
    <>
      <div className="mb-3 flex flex-wrap items-center gap-2">
        <Select aria-label={words.kind} value={kinds ?? ''} onChange={(event) => change({ kinds: event.target.value })} className="max-w-44">
          <option value="">{words.allKinds}</option>
          {kinds && !Object.values<string>(families).includes(kinds) && <option>{kinds}</option>}
          {Object.entries(families).map(([family, list]) => (
            <option key={family} value={list}>
              {words.families[family as keyof typeof families]}
            </option>
          ))}
        </Select>
        <Select
          aria-label={words.when}
          value={between ? 'between' : span ? range : ''}
          onChange={(event) => change({ range: event.target.value, from: undefined, to: undefined })}
          className="max-w-44"
        >
          <option value="">{words.anyTime}</option>
          {Object.entries(spans).map(([one, length]) => (
            <option key={one} value={one}>
              {words.last(duration(length / 1000))}
            </option>
          ))}
          <option value="between">{words.between}</option>
        </Select>
        {between && (
          <>
            <Moment name="from" label={words.from} />
            <Moment name="to" label={words.to} />
            <span className="text-xs text-fg-2">{displayZone()}</span>
          </>
        )}
        <SearchInput data-filter list={`${id}-names`} label={words.name} value={name} onChange={setName} className="w-full sm:w-56" />
        <datalist id={`${id}-names`}>{options(events.filter((event) => event.subject.groupName).map((event) => event.subject.name))}</datalist>
        <SearchInput list={`${id}-users`} label={words.user} value={user} onChange={setUser} className="w-36" />
        <datalist id={`${id}-users`}>{options(events.map((event) => event.user))}</datalist>
        {!kinds && <Checkbox checked={Boolean(search.logins)} onChange={(on) => change({ logins: on ? '1' : undefined })} label={words.families.logins} />}
      </div>
      {(search.name || search.user) && changes.query.data && !changes.rows.length && <p className="mb-3 text-sm text-fg-2">{words.exact}</p>}
      {ns && changes.query.data && !changes.rows.length ? <UnlessDenied of={ns}>{results}</UnlessDenied> : results}
    </>
  );
}

/** The Changes page. Its first filter selects all changes, deleted configs or the audit log. */
export function ChangesPage() {
  const t = useT();
  const [search, change] = useAddress();
  const allowed = changeFilters(useMe(), useServer());
  const lists = [
    { show: undefined, offered: allowed.all, title: t.overview.allChanges, text: t.changes.text, List: AllChanges },
    { show: 'deleted', offered: allowed.deleted, title: t.nav.places.recycle, text: t.recycle.text, List: DeletedConfigs },
    { show: 'audit', offered: allowed.audit, title: t.nav.places.audit, text: t.changes.auditText, List: AuditLog },
  ] as const;
  const current = lists.find(({ show }) => show === search.show) ?? lists[0];
  return (
    <>
      <PageHead
        title={t.nav.changes}
        text={current.text}
        badges={
          <div role="group" aria-label={t.changes.show} className="flex flex-wrap gap-2">
            {lists
              .filter(({ offered }) => offered)
              .map(({ show, title }) => (
                <button
                  key={title}
                  type="button"
                  aria-pressed={show === current.show}
                  onClick={() => change({ show }, true)}
                  className={cx(
                    'h-7 rounded-full border px-3 text-sm',
                    show === current.show ? 'border-accent bg-accent-soft text-accent-text' : 'border-line bg-surface text-fg-2 hover:bg-hover',
                  )}
                >
                  {title}
                </button>
              ))}
          </div>
        }
      />
      <current.List key={search.ns} />
    </>
  );
}
