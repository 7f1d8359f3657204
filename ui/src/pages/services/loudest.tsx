import { useQuery } from '@tanstack/react-query';
import { Gauge } from 'lucide-react';
import { loudestQuery } from '../../api/fleet';
import type { ClientsLoudClient } from '../../api/generated';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Card } from '../../ui/page';
import { Blank, Loaded } from '../../ui/states';
import { Table, type Column } from '../../ui/table';
import { Partial } from '../configs/listenerstab';

const muted = (text: string) => <span className="text-fg-3">{text}</span>;

/** Lists the clients that sent the most requests in the last minute, and states the rate limit. */
export function Loudest() {
  const t = useT().why.loudest;
  const query = useQuery({ ...loudestQuery, refetchInterval: 5000 });
  const columns: Column<ClientsLoudClient>[] = [
    {
      key: 'address',
      title: t.address,
      cell: (row) => (row.address ? <span className="font-mono text-xs wrap-anywhere">{row.address}</span> : muted(t.allAddresses)),
    },
    {
      key: 'account',
      title: t.account,
      width: '28%',
      cell: (row) => (row.account ? <span className="wrap-anywhere">{row.account}</span> : muted(t.anonymous)),
    },
    { key: 'requests', title: t.requests, width: '8rem', narrow: '5rem', align: 'end', cell: (row) => number(row.requests) },
    { key: 'peak', title: t.peak, wide: true, width: '9rem', align: 'end', cell: (row) => number(row.peak) },
    {
      key: 'rejected',
      title: t.rejected,
      width: '8rem',
      narrow: '5rem',
      align: 'end',
      cell: (row) => (row.rejected ? <span className="font-medium text-bad">{number(row.rejected)}</span> : muted('–')),
    },
  ];
  return (
    <Loaded query={query}>
      {({ rate, burst, items, nodes }) => (
        <div className="flex flex-col gap-4">
          <Partial nodes={nodes} />
          <Card flush>
            <div className="gutter border-b border-line py-3 text-sm wrap-anywhere">
              <p>{rate ? t.limit(rate, burst) : t.noLimit}</p>
              <p className="text-fg-2">{t.text}</p>
            </div>
            {items.length ? (
              <Table label={t.title} rows={items} rowKey={(row) => `${row.address} ${row.account}`} columns={columns} />
            ) : (
              <Blank icon={Gauge} title={t.none} />
            )}
          </Card>
        </div>
      )}
    </Loaded>
  );
}
