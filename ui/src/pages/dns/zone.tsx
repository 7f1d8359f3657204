import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Download, Ellipsis, Plus, Settings, Signpost, Trash2, Upload } from 'lucide-react';
import { useState } from 'react';
import { dnsKeys, exportZone, getZone, type Zone } from '../../api/dns';
import type { DomainsRecordView } from '../../api/generated';
import { useAction } from '../../app/mutate';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { saveFile } from '../../lib/save';
import { Button, IconButton } from '../../ui/button';
import { linkLook } from '../../ui/link';
import { Menu, MenuItem, MenuLine } from '../../ui/menu';
import { Card, PageHead } from '../../ui/page';
import { Blank, Loaded, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { DeleteRecord, RecordForm } from './recordform';
import { Records } from './records';
import { OffStrip, usePolling } from './state';
import { DeleteZone, ZoneForm } from './zoneform';
import { ZoneImport } from './zoneimport';

type Open =
  { dialog: 'settings' | 'import' | 'deleteZone' } | { dialog: 'record'; record?: DomainsRecordView } | { dialog: 'deleteRecord'; record: DomainsRecordView };

function Crumbs() {
  return (
    <Link to="/dns" activeOptions={{ exact: true }} className={linkLook}>
      {useT().nav.dns}
    </Link>
  );
}

// error comes from the latest fetch, because the zone may have been deleted since it was first shown.
function Body({ zone, error }: { zone: Zone; error: Error | null }) {
  const t = useT();
  const [open, setOpen] = useState<Open>();
  const download = useAction({ run: () => exportZone(zone.name), then: (text) => saveFile(`${zone.name}.zone`, text) });
  const close = () => setOpen(undefined);
  return (
    <>
      <PageHead
        title={zone.name}
        crumbs={<Crumbs />}
        badges={zone.failingCount > 0 && <Badge level="bad">{t.dns.failingCount(zone.failingCount)}</Badge>}
        text={
          <span className="wrap-anywhere">
            {[zone.comment, t.dns.zoneTtl(zone.ttl), zone.networks && t.dns.onlyFor(zone.networks.join(', '))].filter(Boolean).join(' · ')}
          </span>
        }
        actions={
          <>
            <Menu trigger={<IconButton label={t.common.more} icon={Ellipsis} />}>
              <MenuItem icon={Settings} onSelect={() => setOpen({ dialog: 'settings' })}>
                {t.dns.settings}
              </MenuItem>
              <MenuItem icon={Download} onSelect={() => download.mutate()}>
                {t.dns.export}
              </MenuItem>
              <MenuLine />
              <MenuItem danger icon={Trash2} onSelect={() => setOpen({ dialog: 'deleteZone' })}>
                {t.dns.deleteZone}
              </MenuItem>
            </Menu>
            <Button writes icon={Upload} onClick={() => setOpen({ dialog: 'import' })}>
              {t.dns.import}
            </Button>
            <Button writes data-key="n" look="primary" icon={Plus} onClick={() => setOpen({ dialog: 'record' })}>
              {t.dns.newRecord}
            </Button>
          </>
        }
      />
      {error && (
        <div role="alert" className="mb-4">
          <Strip>{errorText(error)}</Strip>
        </div>
      )}
      <OffStrip />
      <Card flush>
        {zone.records.length ? (
          <Records zone={zone} onEdit={(record) => setOpen({ dialog: 'record', record })} onDelete={(record) => setOpen({ dialog: 'deleteRecord', record })} />
        ) : (
          <Blank icon={Signpost} title={t.dns.noRecords} text={t.dns.noRecordsText} />
        )}
      </Card>
      {open?.dialog === 'record' && <RecordForm zone={zone} record={open.record} onClose={close} />}
      {open?.dialog === 'deleteRecord' && <DeleteRecord zone={zone} record={open.record} onClose={close} />}
      {open?.dialog === 'settings' && <ZoneForm zone={zone} onClose={close} />}
      {open?.dialog === 'import' && <ZoneImport zone={zone.name} onClose={close} />}
      {open?.dialog === 'deleteZone' && <DeleteZone zone={zone} onClose={close} />}
    </>
  );
}

/** The detail page of a zone, with its records. */
export function ZonePage() {
  const name = usePath().name.toLowerCase().replace(/\.$/, '');
  const polling = usePolling();
  const query = useQuery({
    queryKey: dnsKeys.zone(name),
    queryFn: () => getZone(name),
    refetchInterval: ({ state: { data } }) => data !== undefined && polling && polling * Math.max(1, data.recordCount / 1000), // large zones poll less often, because each fetch returns all records
  });
  return (
    <Loaded query={query} title={name} crumbs={<Crumbs />}>
      {(zone) => <Body key={zone.name} zone={zone} error={query.error} />}
    </Loaded>
  );
}
