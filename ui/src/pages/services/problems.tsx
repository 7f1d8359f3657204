import { useQuery } from '@tanstack/react-query';
import { BellOff, BellRing, History } from 'lucide-react';
import { useState } from 'react';
import { Link } from '@tanstack/react-router';
import { alarmsKey, getCause, listAlarms, type Alarm } from '../../api/reliability';
import { owns, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { Advice, ServerText } from '../../ui/advice';
import { IconButton } from '../../ui/button';
import { linkLook } from '../../ui/link';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { CauseLine } from '../alarms/possiblecause';
import { SilenceForm } from '../alarms/silences';
import { useCardRef } from '../catalog/parts';
import { useRefresh } from '../sla/parts';

const tones = { error: 'bad', warning: 'warn', note: 'info' } as const;

function Firing() {
  const t = useT();
  const me = useMe();
  const [silencing, setSilencing] = useState<Alarm>();
  const asked = { ...useCardRef(), language: useStore(settings).language };
  const alarms = useQuery({ queryKey: [...alarmsKey, asked], queryFn: () => listAlarms(asked), refetchInterval: useRefresh() }).data?.pageItems;
  if (!alarms?.length) return null;
  return (
    <>
      <ul aria-label={t.summary.firing} className="flex flex-col gap-2">
        {alarms.map((alarm) => (
          <li key={alarm.id}>
            <Strip
              tone={tones[alarm.severity]}
              icon={BellRing}
              action={
                <span className="ml-auto flex items-center gap-3">
                  <Link to="/changes" search={{ ns: alarm.subject.namespaceId }} className={`${linkLook} inline-flex min-h-6 items-center`}>
                    {t.summary.lastChanges}
                  </Link>
                  {alarm.silenced ? (
                    <Badge>{t.alarms.states.silenced}</Badge>
                  ) : (
                    owns(me, alarm.subject.namespaceId) && <IconButton icon={BellOff} label={t.alarms.silenceThis} onClick={() => setSilencing(alarm)} />
                  )}
                </span>
              }
            >
              <b className="font-semibold">
                <ServerText text={alarm.summary} />
              </b>{' '}
              · <Time at={alarm.since} />
              <span className="block text-xs text-fg-2">
                <Advice text={alarm.advice} />
              </span>
            </Strip>
          </li>
        ))}
      </ul>
      {silencing && <SilenceForm alarm={silencing} onClose={() => setSilencing(undefined)} />}
    </>
  );
}

function Cause() {
  const asked = { ...useCardRef(), language: useStore(settings).language };
  const cause = useQuery({ queryKey: [...alarmsKey, 'cause', asked], queryFn: () => getCause(asked), refetchInterval: useRefresh() }).data?.possibleCause;
  return (
    cause && (
      <Strip icon={History}>
        <CauseLine cause={cause} />
      </Strip>
    )
  );
}

/** The firing alarms of the current service, and the change that may have caused its problem. */
export function Problems() {
  return (
    <div className="mb-4 flex flex-col gap-2 empty:hidden">
      <Firing />
      <Cause />
    </div>
  );
}
