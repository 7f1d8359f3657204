import { ApiError } from '../../api/errors';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Strip } from '../../ui/states';

/** Reports whether a write failed because the zone's serial has changed. */
const isOutdated = (error: unknown) => error instanceof ApiError && error.conflict && error.key !== 'exists';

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
