import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { useState, type ReactNode } from 'react';
import { catalogKeys, getDependencies, getFindings, type Coverage, type Rows } from '../../api/catalog';
import type { UsageEdge, UsageParty } from '../../api/generated';
import { useAddress, usePath } from '../../app/query';
import { useT } from '../../i18n';
import { absolute, number } from '../../lib/time';
import { Button } from '../../ui/button';
import { Select } from '../../ui/field';
import { buttonLink } from '../../ui/link';
import { Card } from '../../ui/page';
import { Loaded, Strip } from '../../ui/states';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { Partial } from '../configs/listenerstab';
import { LifecycleBadge, PartyName, Successor, useServiceRef, usePolling } from './catalogparts';

const periods = [1, 7, 30, 90];
const step = 50; // number of rows shown initially

/** Returns the look-back period from the URL, in days. */
export function useDays(): number {
  const days = Number(useAddress()[0].days);
  return periods.includes(days) ? days : 7;
}

/** Selects the look-back period. now adds an option for only the current subscribers. */
export function Period({ now }: { now?: boolean }) {
  const t = useT();
  const [search, change] = useAddress();
  const days = useDays();
  return (
    <Select
      aria-label={t.usage.period}
      value={now && search.days === 'now' ? 'now' : days}
      onChange={(event) => change({ days: event.target.value })}
      className="w-auto"
    >
      {now && <option value="now">{t.usage.now}</option>}
      {periods.map((one) => (
        <option key={one} value={one}>
          {t.usage.days(one)}
        </option>
      ))}
    </Select>
  );
}

export function Covered({ by, children }: { by: Coverage; children: ReactNode }) {
  const t = useT();
  const start = Date.now() - useDays() * 86_400_000;
  return (
    <div className="flex flex-col gap-4 empty:hidden">
      <Partial nodes={by.answered} />
      {by.lossy && <Strip>{t.usage.lossy}</Strip>}
      {by.since > start && <Strip tone="info">{t.usage.since(absolute(by.since))}</Strip>}
      {children}
    </div>
  );
}

function Section<T>({ title, of, children }: { title: string; of: Rows<T>; children: (rows: T[], title: string) => ReactNode }) {
  const t = useT();
  const [shown, setShown] = useState(step);
  return (
    <Card
      flush
      title={
        <>
          {title} <span className="font-normal text-fg-3 tabular-nums">{number(of.total)}</span>
        </>
      }
    >
      {of.total ? children(of.rows.slice(0, shown), title) : <p className="gutter pb-4 text-sm text-fg-3">{t.usage.none}</p>}
      {of.rows.length > shown && (
        <div className="gutter py-3">
          <Button onClick={() => setShown(shown * 4)}>{t.usage.showMore(of.total - shown)}</Button>
        </div>
      )}
    </Card>
  );
}

function Parties({ label, all }: { label: string; all: (UsageParty & { distance?: number })[] }) {
  const t = useT();
  return (
    <ul aria-label={label} className="grid gutter gap-x-6 gap-y-1.5 pb-4 text-sm sm:grid-cols-2 xl:grid-cols-3">
      {all.map((party) => (
        <li key={JSON.stringify(party)}>
          <PartyName party={party} note={party.distance !== undefined && t.usage.distance(party.distance)} />
        </li>
      ))}
    </ul>
  );
}

const edgeKey = (edge: UsageEdge) => JSON.stringify([edge.from, edge.to]);

function Edges({ label, edges }: { label: string; edges: UsageEdge[] }) {
  const t = useT();
  return (
    <Table
      label={label}
      rows={edges}
      rowKey={edgeKey}
      columns={[
        { key: 'name', title: t.common.name, cell: (edge) => <PartyName party={edge.to} note={edge.inferred && t.topology.inferred} /> },
        { key: 'via', title: t.usage.via, width: '22%', wide: true, cell: (edge) => edge.via.map((way) => t.usage.ways[way]).join(', ') },
        { key: 'clients', title: t.usage.clients, width: '8rem', wide: true, align: 'end', cell: (edge) => number(edge.clients) },
        { key: 'queries', title: t.usage.queries, width: '8rem', wide: true, align: 'end', cell: (edge) => number(edge.queries) },
        { key: 'seen', title: t.usage.lastSeen, width: '9rem', align: 'end', cell: (edge) => <Time at={edge.lastSeen} /> },
      ]}
    />
  );
}

export function useDependencies() {
  const asked = { ...useServiceRef(), days: useDays() };
  return useQuery({ queryKey: catalogKeys.of('dependencies', asked), queryFn: () => getDependencies(asked), refetchInterval: usePolling() });
}

/** Links to the current service in the topology, if it has any edges. */
export function InTopology() {
  const t = useT();
  const { ns, group, name } = usePath();
  const days = String(useDays());
  const { data } = useDependencies();
  const drawn = data && (data.usedBy.total > 0 || data.uses.rows.some((edge) => edge.to.kind === 'service' && edge.to.namespaceId === ns));
  return (
    drawn && (
      <Link to="/ns/$ns/topology" params={{ ns }} search={{ focus: `service:${group}@@${name}`, days }} className={buttonLink()}>
        {t.usage.inGraph}
      </Link>
    )
  );
}

/** Shows the dependencies and dependents of the current service. */
export function Uses() {
  const t = useT();
  return (
    <Loaded query={useDependencies()}>
      {(data) => (
        <>
          <Section title={t.topology.uses} of={data.uses}>
            {(rows, label) => <Edges label={label} edges={rows} />}
          </Section>
          <Section title={t.usage.impact} of={data.impact}>
            {(rows, label) => <Parties label={label} all={rows} />}
          </Section>
        </>
      )}
    </Loaded>
  );
}

/** Lists the dependency problems of a namespace. */
export function Findings() {
  const t = useT();
  const asked = { namespaceId: usePath().ns, days: useDays() };
  const query = useQuery({ queryKey: catalogKeys.of('findings', asked), queryFn: () => getFindings(asked), refetchInterval: usePolling() });
  return (
    <Loaded query={query}>
      {(data) => (
        <Covered by={data}>
          <Section title={t.usage.deprecatedCalls} of={data.deprecatedCalls}>
            {(rows, label) => (
              <Table
                label={label}
                rows={rows}
                rowKey={edgeKey}
                columns={[
                  { key: 'from', title: t.usage.caller, cell: (call) => <PartyName party={call.from} /> },
                  {
                    key: 'to',
                    title: t.services.name,
                    cell: (call) => (
                      <>
                        <PartyName party={call.to} /> <LifecycleBadge lifecycle={call.lifecycle} />
                      </>
                    ),
                  },
                  { key: 'sunset', title: t.catalog.fields.sunset, width: '8rem', wide: true, cell: (call) => call.sunset ?? '–' },
                  { key: 'successor', title: t.catalog.fields.successor, width: '20%', wide: true, cell: (call) => <Successor of={call} /> },
                  { key: 'seen', title: t.usage.lastSeen, width: '9rem', wide: true, align: 'end', cell: (call) => <Time at={call.lastSeen} /> },
                ]}
              />
            )}
          </Section>
          <Section title={t.usage.cycles} of={data.cycles}>
            {(rows, label) => (
              <ul aria-label={label} className="flex flex-col gutter gap-2 pb-4 text-sm">
                {rows.map((cycle, i) => (
                  <li key={i} className="flex flex-wrap gap-x-4 gap-y-1 rounded-lg border border-line px-3 py-2">
                    {cycle.map((party) => (
                      <PartyName key={JSON.stringify(party)} party={party} />
                    ))}
                  </li>
                ))}
              </ul>
            )}
          </Section>
          <Section title={t.usage.unused} of={data.unused}>
            {(rows, label) => <Parties label={label} all={rows} />}
          </Section>
        </Covered>
      )}
    </Loaded>
  );
}
