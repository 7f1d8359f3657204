import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Gauge } from 'lucide-react';
import { getBoard, slaKey, type Board, type Summary } from '../../api/reliability';
import { useAddress, usePaging, usePath, useTyped } from '../../app/query';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { SearchInput } from '../../ui/field';
import { Listing } from '../../ui/listing';
import { Card, PageHead } from '../../ui/page';
import { Blank, Strip } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Partial } from '../config/listenerstab';
import { Budget, Days, percent, ReportLink, StateName, Tile, useRefresh } from './parts';

const tiles = [['down', 'bad'], ['degraded', 'warn'], ['burning', 'warn'], ['overspent', 'warn'], ['fine', 'ok']] as const;
const tints = { bad: 'bg-bad-soft', warn: 'bg-warn-soft', ok: undefined };

/** At this rate an hour takes 2 % of the budget of 30 days. */
const fastBurn = 14.4;

function Counts({ board }: { board: Board | undefined }) {
  const t = useT();
  return (
    <dl className="grid grid-cols-2 gap-3 max-lg:*:last:col-span-2 lg:grid-cols-5">
      {tiles.map(([key, level]) => {
        const count = board?.counts[key];
        return <Tile key={key} title={<State level={count ? level : 'unknown'}>{t.sla.counts[key]}</State>} note={t.sla.countNotes[key]} className={count ? tints[level] : undefined}>{count === undefined ? '–' : number(count)}</Tile>;
      })}
    </dl>
  );
}

function Name({ row }: { row: Summary }) {
  return (
    <div className="py-1">
      <ReportLink ns={row.namespaceId} group={row.groupName} name={row.serviceName} />
      {row.groupName !== 'DEFAULT_GROUP' && <div className="text-xs wrap-anywhere text-fg-3">{row.groupName}</div>}
    </div>
  );
}

/** The services of a namespace, the worst first. */
export function BoardPage() {
  const t = useT();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value, page: undefined }));
  const asked = { namespaceId: ns, q: search.q, pageNo: page, pageSize: size };
  const query = useQuery({ queryKey: [...slaKey, 'board', asked], queryFn: ({ signal }) => getBoard(asked, signal), placeholderData: keepPreviousData, refetchInterval: useRefresh() });
  const board = query.data;
  return (
    <>
      <PageHead title={t.sla.title} text={t.sla.text} />
      <div className="flex flex-col gap-4">
        {board && <Partial nodes={board.answered} />}
        {board?.settling && <Strip tone="info">{t.sla.settling}</Strip>}
        {board?.lossy && <Strip>{t.sla.lossy}</Strip>}
        <Counts board={board} />
        <SearchInput data-filter label={t.services.name} value={q} onChange={setQ} className="w-full sm:w-72" />
        <Card flush>
          <Listing<Summary>
            label={t.sla.title}
            query={query}
            needs="naming"
            rowKey={(row) => `${row.groupName}@@${row.serviceName}`}
            filtered={Boolean(search.q)}
            onClear={() => change({ q: undefined, page: undefined })}
            columns={[
              { key: 'name', title: t.services.name, cell: (row) => <Name row={row} /> },
              { key: 'state', title: t.common.state, width: '15%', narrow: '8rem', cell: (row) => <><StateName state={row.state} /> {row.usual > 0 && <span className="text-xs text-fg-3 tabular-nums">{row.serving}/{row.usual}</span>}</> },
              { key: 'days', title: t.sla.lastDays(30), width: '20%', wide: true, cell: (row) => <Days of={row} className="h-5" /> },
              { key: 'availability', title: t.sla.availability, width: '6.5rem', wide: true, align: 'end', cell: (row) => percent(row.availability) },
              { key: 'target', title: t.sla.objective, width: '6.5rem', wider: true, align: 'end', cell: (row) => percent(row.objective.target) },
              { key: 'budget', title: t.sla.budget, width: '9rem', narrow: '6rem', cell: (row) => <Budget left={row.budgetLeft} /> },
              { key: 'burn', title: t.sla.burn, width: '6.5rem', wide: true, align: 'end', cell: ({ burnRate }) => (burnRate ? <Badge level={burnRate >= fastBurn ? 'bad' : burnRate > 1 ? 'warn' : 'unknown'}>{number(burnRate, 1)}×</Badge> : '–') },
            ]}
            empty={<Blank icon={Gauge} title={t.sla.none} text={t.sla.noneText} />}
          />
        </Card>
      </div>
    </>
  );
}
