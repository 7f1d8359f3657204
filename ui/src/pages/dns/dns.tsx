import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Plus, Signpost } from 'lucide-react';
import { useState } from 'react';
import { dnsKeys, listZones } from '../../api/dns';
import type { DomainsZoneView } from '../../api/generated';
import { useMe } from '../../app/server';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { linkLook } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { Blank, Loaded, RowSkeleton } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Table } from '../../ui/table';
import { Lookup } from './lookup';
import { OffStrip, useDnsState, usePolling } from './state';
import { isLoopback } from './values';
import { ZoneForm } from './zoneform';

function Zones({ zones }: { zones: DomainsZoneView[] }) {
  const t = useT();
  if (!zones.length) return <Blank icon={Signpost} title={t.dns.noZones} text={t.dns.noZonesText} />;
  const name = (zone: DomainsZoneView) => (
    <div className="flex flex-wrap items-center gap-x-2">
      <Link to="/dns/$name" params={{ name: zone.name }} className={`${linkLook} font-medium wrap-anywhere`}>
        {zone.name}
      </Link>
      {zone.failingCount > 0 && <Badge level="bad">{t.dns.failingCount(zone.failingCount)}</Badge>}
    </div>
  );
  return (
    <Table
      label={t.dns.zones}
      rows={zones}
      rowKey={(zone) => zone.name}
      columns={[
        { key: 'name', title: t.dns.domain, cell: name },
        {
          key: 'comment',
          title: t.common.description,
          width: '26%',
          wide: true,
          cell: (zone) => <span className="line-clamp-2 wrap-anywhere">{zone.comment}</span>,
        },
        {
          key: 'networks',
          title: t.dns.allowed,
          width: '22%',
          wide: true,
          cell: (zone) => (zone.networks ? <span className="line-clamp-2 font-mono text-xs wrap-anywhere">{zone.networks.join(', ')}</span> : t.common.all),
        },
        { key: 'ttl', title: t.dns.ttl, width: '6rem', wide: true, align: 'end', cell: (zone) => number(zone.ttl) },
        { key: 'records', title: t.dns.records, width: '6rem', align: 'end', cell: (zone) => number(zone.recordCount) },
      ]}
    />
  );
}

/** Shows this node's DNS status, a lookup form and the zones. */
export function DnsPage() {
  const t = useT();
  const { admin } = useMe();
  const state = useDnsState();
  const polling = usePolling();
  const query = useQuery({ queryKey: dnsKeys.zones, queryFn: listZones, refetchInterval: (one) => one.state.data !== undefined && polling });
  const [creating, setCreating] = useState(false);
  return (
    <>
      <PageHead
        title={t.nav.dns}
        badges={
          state && (
            <State level={state.enabled ? 'ok' : 'unknown'} className="text-sm">
              {state.enabled ? t.common.on : t.common.off}
            </State>
          )
        }
        text={
          state?.enabled ? (
            <>
              {t.dns.onText(state.bindAddress, state.port, state.suffix)} {isLoopback(state.bindAddress) && t.dns.loopback}
            </>
          ) : (
            t.dns.text
          )
        }
        actions={
          <Button writes data-key="n" look="primary" icon={Plus} why={!admin && t.errors.forbidden} onClick={() => setCreating(true)}>
            {t.dns.newZone}
          </Button>
        }
      />
      <OffStrip />
      {state?.enabled && <Lookup suffix={state.suffix} />}
      <Card flush title={t.dns.zones}>
        <Loaded query={query} shape={<RowSkeleton rows={3} />}>
          {(zones) => <Zones zones={zones} />}
        </Loaded>
      </Card>
      {creating && <ZoneForm onClose={() => setCreating(false)} />}
    </>
  );
}
