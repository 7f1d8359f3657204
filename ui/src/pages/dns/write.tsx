import { useState } from 'react';
import { dnsKeys, getZone, type ZoneRef, type ZoneSummary } from '../../api/dns';
import { ApiError } from '../../api/errors';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Strip } from '../../ui/states';

/** Reports whether a write failed because the zone's serial has changed. */
export const isOutdated = (error: unknown) => error instanceof ApiError && error.conflict && error.key !== 'exists';

/** Fetches the current zone and updates the cache, so that the page also shows it. */
export const readZone = (name: string) => client.fetchQuery({ queryKey: dnsKeys.zone(name), queryFn: () => getZone(name), staleTime: 0 });

/**
 * A dialog's write, conditional on the zone's serial when the dialog opened. After a conflict, the zone is reloaded so
 * that the user can review it and retry.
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
    await client.invalidateQueries({ queryKey: stale }); // before the dialog closes, because the next write needs the new serial
  };
  return useAction({ run, done, then, fail: () => true });
}

const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' });

/** Returns the full error text. message is truncated to one short line, but a zone file error has one line per problem. */
const inFull = ({ data, message }: ApiError) => (typeof data === 'string' && data ? data : message);

/** Shows the server's error message, which gives the line and the cause. outdated is appended after a conflict. */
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
