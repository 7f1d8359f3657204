import { useQuery } from '@tanstack/react-query';
import { History } from 'lucide-react';
import { alarmsKey, getCause, listAlarms } from '../../api/reliability';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { Strip } from '../../ui/states';
import { AlarmList } from '../alarms/list';
import { CauseLine } from '../alarms/possiblecause';
import { useServiceRef } from './catalogparts';
import { useRefresh } from './slaparts';

/** The firing alarms of the current service. A possible cause is shown even before an alarm fires. */
export function ServiceAlarms() {
  const asked = { ...useServiceRef(), language: useStore(settings).language };
  const refetchInterval = useRefresh();
  const alarms = useQuery({ queryKey: [...alarmsKey, asked], queryFn: () => listAlarms(asked), refetchInterval }).data?.pageItems ?? [];
  const cause = useQuery({ queryKey: [...alarmsKey, 'cause', asked], queryFn: () => getCause(asked), refetchInterval }).data?.possibleCause;
  return (
    <div className="mb-4 flex flex-col gap-2 empty:hidden">
      {cause && !alarms.some((one) => one.possibleCause?.id === cause.id) && (
        <Strip icon={History}>
          <CauseLine cause={cause} />
        </Strip>
      )}
      <AlarmList entries={alarms} />
    </div>
  );
}
