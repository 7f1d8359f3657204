import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Bell, BellOff, Plus } from 'lucide-react';
import { useState } from 'react';
import { getOverview } from '../../api/overview';
import { alarmsKey, listAlarms, receiversQuery } from '../../api/reliability';
import { useAddress, usePaging } from '../../app/query';
import { ownsSome, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { Button } from '../../ui/button';
import { Select } from '../../ui/field';
import { Card, PageHead } from '../../ui/page';
import { Pager } from '../../ui/pager';
import { Blank, Loaded, RowSkeleton, Strip } from '../../ui/states';
import { useRefresh } from '../services/slaparts';
import { currentEntries, type Entry } from './entries';
import { AlarmList } from './list';
import { MissingDialog } from './missing';
import { ReceiverForm, Receivers } from './receivers';
import { SilenceForm, Silences } from './silences';
import { Thresholds } from './thresholds';

function Alarms({ ended }: { ended: boolean }) {
  const t = useT();
  const { page, size, go } = usePaging();
  const asked = { ended, language: useStore(settings).language, pageNo: page, pageSize: size };
  const query = useQuery({
    queryKey: [...alarmsKey, asked],
    queryFn: () => listAlarms(asked),
    placeholderData: keepPreviousData,
    refetchInterval: useRefresh(),
  });
  return (
    <Card flush>
      <Loaded query={query} shape={<RowSkeleton />}>
        {({ pageItems, totalCount }) =>
          totalCount ? (
            <>
              <AlarmList entries={pageItems} className="overflow-hidden rounded-t-xl" />
              <Pager page={page} size={size} total={totalCount} onChange={go} />
            </>
          ) : (
            <Blank icon={Bell} title={ended ? t.alarms.noneEnded : t.alarms.none} text={t.alarms.noneText} />
          )
        }
      </Loaded>
    </Card>
  );
}

/** The alarms of Overview that have not fired. */
function Unfired() {
  const t = useT();
  const me = useMe();
  const { language } = useStore(settings);
  const { data } = useQuery({ queryKey: [...alarmsKey, 'unfired', language], queryFn: () => getOverview('', language), refetchInterval: useRefresh() });
  const entries = (data ? currentEntries(data, me, t) : [])
    .flatMap(({ related = [], ...worst }): Entry[] => [{ ...worst, id: `worst ${worst.id}` }, ...related])
    .filter((one) => !one.state);
  if (!entries.length) return null;
  return (
    <section className="mt-5">
      <h2 className="text-sm font-semibold">{t.alarms.unfired}</h2>
      <p className="mb-2 text-xs text-fg-2">{t.alarms.unfiredText}</p>
      <AlarmList entries={entries} label={t.alarms.unfired} />
    </section>
  );
}

/** Lists the alarms of all namespaces and their receivers. */
export function AlarmsPage() {
  const t = useT();
  const me = useMe();
  const { admin } = me;
  const [search, change] = useAddress();
  const [adding, setAdding] = useState<'receiver' | 'silence'>();
  const receivers = useQuery({ ...receiversQuery, enabled: admin, refetchInterval: useRefresh() }).data;
  const failing = receivers
    ?.filter((one) => one.lastDelivery?.error)
    .map((one) => one.name)
    .join(', ');
  const warning = receivers?.length === 0 ? t.alarms.nobody : failing && t.alarms.failing(failing);
  const allowed = { ended: true, thresholds: true, silences: ownsSome(me), receivers: admin };
  const tab = (['ended', 'thresholds', 'silences', 'receivers'] as const).find((one) => one === search.tab && allowed[one]) ?? 'firing';
  const listsAlarms = tab === 'firing' || tab === 'ended';
  const show = (next: string) => change({ tab: next === 'firing' ? undefined : next, page: undefined }, true);
  return (
    <>
      <PageHead
        title={listsAlarms ? t.alarms.title : t.nav.places[tab]}
        text={t.alarms.text}
        actions={
          ownsSome(me) && (
            <>
              <Button
                writes
                icon={BellOff}
                onClick={() => {
                  show('silences');
                  setAdding('silence');
                }}
              >
                {t.alarms.addSilence}
              </Button>
              {admin && (
                <Button
                  writes
                  data-key="n"
                  look="primary"
                  icon={Plus}
                  onClick={() => {
                    show('receivers');
                    setAdding('receiver');
                  }}
                >
                  {t.alarms.addReceiver}
                </Button>
              )}
            </>
          )
        }
      />
      {admin && (search.missing === 'held' || search.missing === 'lost') && (
        <MissingDialog kind={search.missing} onClose={() => change({ missing: undefined })} />
      )}
      {warning && (
        <div className="mb-4">
          <Strip tone={failing ? 'bad' : 'info'}>{warning}</Strip>
        </div>
      )}
      {listsAlarms && (
        <>
          <Select aria-label={t.common.state} value={tab} onChange={(event) => show(event.target.value)} className="mb-4 w-auto">
            <option value="firing">{t.alarms.states.firing}</option>
            <option value="ended">{t.alarms.ended}</option>
          </Select>
          <Alarms key={tab} ended={tab === 'ended'} />
          {tab === 'firing' && <Unfired />}
        </>
      )}
      {tab === 'thresholds' && <Thresholds />}
      {tab === 'silences' && <Silences />}
      {tab === 'receivers' && <Receivers />}
      {adding === 'receiver' && <ReceiverForm onClose={() => setAdding(undefined)} />}
      {adding === 'silence' && <SilenceForm onClose={() => setAdding(undefined)} />}
    </>
  );
}
