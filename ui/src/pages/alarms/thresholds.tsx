import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { listConditions } from '../../api/reliability';
import { useNamespace } from '../../app/namespace';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { duration } from '../../lib/time';
import { linkLook } from '../../ui/link';
import { Card } from '../../ui/page';
import { Loaded } from '../../ui/states';
import { Table } from '../../ui/table';
import { SeverityBadge } from './severity';

/** Shows the threshold of each alarm condition and the delay before it fires. */
export function Thresholds() {
  const t = useT();
  const ns = useNamespace();
  const { language } = useStore(settings);
  const query = useQuery({ queryKey: ['conditions', language], queryFn: () => listConditions(language), staleTime: Infinity });
  const holds: Record<string, string> = t.thresholds.holds;
  return (
    <Card flush>
      <Loaded query={query}>
        {(rows) => (
          <Table
            label={t.nav.places.thresholds}
            rows={rows}
            rowKey={(row) => row.id}
            columns={[
              {
                key: 'condition',
                title: t.alarms.condition,
                cell: (row) => (
                  <div className="grid gap-x-4 py-1.5 wrap-anywhere md:grid-cols-[11rem_minmax(0,1fr)]">
                    <span className="font-medium">{row.title}</span>
                    <span className="text-fg-2">
                      {holds[row.id]}
                      {row.id === 'service_shrunk' && (
                        <>
                          {' '}
                          <Link to="/ns/$ns/services" params={{ ns }} search={{ view: 'sla' }} className={`${linkLook} underline`}>
                            {t.thresholds.setShare}
                          </Link>
                        </>
                      )}
                    </span>
                  </div>
                ),
              },
              {
                key: 'severity',
                title: t.thresholds.severity,
                width: '8rem',
                wide: true,
                cell: (row) => <SeverityBadge severity={row.severity} />,
              },
              {
                key: 'after',
                title: t.thresholds.after,
                width: '8rem',
                narrow: '5.5rem',
                align: 'end',
                cell: (row) => (row.forSeconds ? duration(row.forSeconds) : t.thresholds.atOnce),
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
