import { Link } from '@tanstack/react-router';
import { Undo2 } from 'lucide-react';
import type { AlarmPossibleCause } from '../../api/generated';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { ServerText } from '../../ui/advice';
import { CopyButton } from '../../ui/copybutton';
import { linkLook } from '../../ui/link';
import { Time } from '../../ui/time';

/** Converts a console route from the server into the props of a Link. */
export function routeOf(link = '/changes') {
  const [to = '', query] = link.split('?');
  return { to, search: Object.fromEntries(new URLSearchParams(query)) };
}

/** The recent change that may have caused an alarm, and the other candidates. A past alarm offers no undo. */
export function CauseLine({ cause, past }: { cause: AlarmPossibleCause; past?: boolean }) {
  const words = useT().changes;
  const ofConfig = cause.relation === 'config' || cause.relation === 'listened';
  const writable = may(useMe(), cause.namespaceId || 'public', ofConfig ? 'config' : 'naming', 'w') && !past;
  const action = `${linkLook} inline-flex min-h-6 items-center gap-1 font-medium`;
  return (
    <span className="flex flex-wrap items-center gap-x-3">
      <span className="min-w-0 wrap-anywhere">
        <b className="font-semibold">{words.possibleCause}</b>{' '}
        <Link {...routeOf(cause.link)} title={words.viewDiff} className="underline decoration-line-strong underline-offset-2 hover:text-accent-text">
          <ServerText text={cause.summary} />
        </Link>{' '}
        · <Time at={cause.at} />
      </span>
      {cause.undone && <span className="font-medium">{words.causeUndone}</span>}
      {!cause.undoLink && cause.undoCommand && writable && <CopyButton wide text={cause.undoCommand} label={words.copyUndo} />}
      {cause.undoLink && writable && (
        <Link {...routeOf(cause.undoLink)} aria-label={words.undo.of(cause.summary)} className={action}>
          <Undo2 size={13} aria-hidden />
          {words.undo.one}
        </Link>
      )}
      {cause.others?.map((other) => (
        <span key={other.id} className="min-w-0 basis-full text-xs wrap-anywhere text-fg-2">
          {words.otherCause}{' '}
          <Link {...routeOf(other.link)} className={`${linkLook} inline-flex min-h-6 items-center underline`}>
            <ServerText text={other.summary} />
          </Link>{' '}
          · <Time at={other.at} /> {other.undone && words.causeUndone}
        </span>
      ))}
    </span>
  );
}
