import { useState } from 'react';
import { dnsKeys, getZone, type ZoneRef, type ZoneSummary } from '../../api/dns';
import { ApiError } from '../../api/errors';
import { client } from '../../app/client';
import { useAct } from '../../app/mutate';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Strip } from '../../ui/states';

/** The zone has another serial than the write named. */
export const isOutdated = (error: unknown) => error instanceof ApiError && error.conflict && error.key !== 'exists';

/** The zone as it is now, which the page then shows too. */
export const readZone = (name: string) => client.fetchQuery({ queryKey: dnsKeys.zone(name), queryFn: () => getZone(name), staleTime: 0 });

/**
 * A dialog's write, with the serial that the zone had when the dialog opened. A conflict
 * reads the zone again, so that the user can repeat the write once they know of it.
 */
export function useZoneWrite(zone: ZoneSummary, write: (ref: ZoneRef) => Promise<unknown>, done: string, then: () => void, stale = dnsKeys.all) {
  const [serial, setSerial] = useState(zone.serial);
  const run = async () => {
    try {
      await write({ zone: zone.name, serial });
    } catch (error) {
      if (isOutdated(error)) setSerial((await readZone(zone.name)).serial);
      throw error;
    }
    await client.invalidateQueries({ queryKey: stale }); // before the dialog closes: the next one needs the new serial
  };
  return useAct({ run, done, then, fail: () => true });
}

const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' });

/** The message is cut to one short line, and a zone file has a line for each fault. */
const inFull = ({ data, message }: ApiError) => (typeof data === 'string' && data ? data : message);

/** Why a call failed, in the server's words: they name the line and the cause. outdated is what to add after a conflict. */
export function Refusal({ error, outdated }: { error: unknown; outdated?: string }) {
  const t = useT();
  if (!error) return null;
  const text = error instanceof ApiError && error.message && !error.forbidden ? t.dns.refused(inFull(error)) : errorText(error);
  return (
    <div role="alert" className="whitespace-pre-line" ref={reveal}>
      {isOutdated(error) ? (
        <Strip>
          {t.dns.outdated} {outdated}
        </Strip>
      ) : (
        <Strip tone="bad">{text}</Strip>
      )}
    </div>
  );
}
