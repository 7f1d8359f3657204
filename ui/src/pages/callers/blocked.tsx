import { useQuery } from '@tanstack/react-query';
import { listCallers, trafficKeys } from '../../api/traffic';
import { useT } from '../../i18n';
import { Loaded, Strip } from '../../ui/states';
import { Partial } from '../configs/listenerstab';
import { useServiceRef } from '../services/catalogparts';
import { useDays } from '../services/dependencies';

/** Counts the callers on the Callers tab that the current service's intention blocks once it is enforced. */
export function BlockedCallers() {
  const words = useT().intentions;
  const asked = { ...useServiceRef(), days: useDays(), pageSize: 1 };
  const query = useQuery({ queryKey: trafficKeys.of('callers', asked), queryFn: ({ signal }) => listCallers(asked, signal), gcTime: 0 });
  return (
    <Loaded query={query} rows={1}>
      {({ blocked, unknown, incomplete, answered }) => (
        <>
          {blocked > 0 && <Strip>{words.cutsOff(blocked)}</Strip>}
          {unknown > 0 && <Strip>{words.mayCutOff(unknown)}</Strip>}
          {incomplete && <Strip>{words.lossy}</Strip>}
          <Partial nodes={answered} />
        </>
      )}
    </Loaded>
  );
}
