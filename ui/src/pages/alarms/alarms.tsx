import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Bell, BellOff, Plus } from 'lucide-react';
import { useState } from 'react';
import { alarmsKey, listAlarms, receiversQuery, type Alarm } from '../../api/reliability';
import { NamespaceName } from '../../app/namespace';
import { useAddress, usePaging } from '../../app/query';
import { owns, ownsSome, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { duration } from '../../lib/time';
import { Advice, ServerText } from '../../ui/advice';
import { Button, IconButton } from '../../ui/button';
import { Select } from '../../ui/field';
import { buttonLink, linkLook } from '../../ui/link';
import { Listing } from '../../ui/listing';
import { Card, PageHead } from '../../ui/page';
import { Blank, Strip } from '../../ui/states';
import { State } from '../../ui/status';
import { Time } from '../../ui/time';
import { useRefresh } from '../sla/parts';
import { MissingDialog } from './missing';
import { ReceiverForm, Receivers } from './receivers';
import { SilenceForm, Silences } from './silences';
import { levels as severities, Thresholds } from './thresholds';
import { missingKinds, wayTo } from './way';

function What({ alarm }: { alarm: Alarm }) {
  const t = useT();
  const { admin } = useMe();
  const { to, search = {} } = wayTo(alarm.condition, alarm.subject);
  return (
    <div className="py-1.5 wrap-anywhere">
      <Link to={to} search={search} className={`${linkLook} font-medium`}>
        <ServerText text={alarm.summary} />
      </Link>
      {alarm.subject.namespaceId && (
        <span className="ml-2 text-xs text-fg-3">
          <NamespaceName id={alarm.subject.namespaceId} />
        </span>
      )}
      {!alarm.ended && (
        <div className="text-xs text-fg-2">
          <Advice text={alarm.advice} />
        </div>
      )}
      {!alarm.ended && admin && missingKinds[alarm.condition] && (
        <Link to={to} search={search} className={`${buttonLink()} mt-1.5`}>
          {t.missingData.review}
        </Link>
      )}
    </div>
  );
}

function AlarmState({ alarm }: { alarm: Alarm }) {
  const state = alarm.silenced ? 'silenced' : alarm.state;
  const levels = { firing: severities[alarm.severity], silenced: 'unknown', resolved: 'ok', dropped: 'unknown' } as const;
  return <State level={levels[state]}>{useT().alarms.states[state]}</State>;
}

function Alarms({ ended }: { ended: boolean }) {
  const t = useT();
  const me = useMe();
  const { page, size } = usePaging();
  const [silencing, setSilencing] = useState<Alarm>();
  const asked = { ended, language: useStore(settings).language, pageNo: page, pageSize: size };
  const query = useQuery({
    queryKey: [...alarmsKey, asked],
    queryFn: () => listAlarms(asked),
    placeholderData: keepPreviousData,
    refetchInterval: useRefresh(),
  });
  return (
    <Card flush>
      <Listing
        label={t.alarms.title}
        query={query}
        rowKey={(alarm) => alarm.id}
        columns={[
          { key: 'state', title: t.common.state, width: '7rem', narrow: '5.75rem', cell: (alarm) => <AlarmState alarm={alarm} /> },
          { key: 'what', title: t.alarms.what, cell: (alarm) => <What alarm={alarm} /> },
          {
            key: 'owner',
            title: t.cards.fields.owner,
            width: '13%',
            wide: true,
            cell: (alarm) => <span className="wrap-anywhere">{[alarm.owner, alarm.team].filter(Boolean).join(' · ') || '–'}</span>,
          },
          { key: 'since', title: t.alarms.since, width: '7rem', wide: true, cell: (alarm) => <Time at={alarm.since} /> },
          {
            key: 'notified',
            title: t.alarms.notified,
            width: '7.5rem',
            wide: true,
            cell: (alarm) => (alarm.notified ? duration((alarm.notified - alarm.since) / 1000) : '–'),
          },
          ended
            ? {
                key: 'lasted',
                title: t.alarms.lasted,
                width: '8rem',
                narrow: '5rem',
                align: 'end',
                cell: (alarm) => duration((alarm.ended! - alarm.since) / 1000),
              }
            : {
                key: 'act',
                title: t.common.actions,
                quiet: true,
                width: '3.5rem',
                align: 'end',
                cell: (alarm) =>
                  owns(me, alarm.subject.namespaceId) && <IconButton icon={BellOff} label={t.alarms.silenceThis} onClick={() => setSilencing(alarm)} />,
              },
        ]}
        empty={<Blank icon={Bell} title={ended ? t.alarms.noneEnded : t.alarms.none} text={t.alarms.noneText} />}
      />
      {silencing && <SilenceForm alarm={silencing} onClose={() => setSilencing(undefined)} />}
    </Card>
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
