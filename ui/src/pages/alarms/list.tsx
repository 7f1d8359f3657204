import { Link } from '@tanstack/react-router';
import { BellOff, ChevronDown, CornerDownRight } from 'lucide-react';
import { lazy, memo, Suspense, useState } from 'react';
import type { AccountsIdentity } from '../../api/generated';
import { useNamespaceNames } from '../../app/namespace';
import { mayGlobal, owns, useMe } from '../../app/server';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { duration } from '../../lib/time';
import { Advice, ServerText } from '../../ui/advice';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { buttonLink, linkLook } from '../../ui/link';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import type { Entry } from './entries';
import { CauseLine } from './possiblecause';
import { SeverityBadge, severityStyles } from './severity';
import { missingKinds, wayTo, type Way } from './way';

const SilenceForm = lazy(async () => ({ default: (await import('./silences')).SilenceForm }));

const maxRelated = 2; // errors are always shown

/** The page on which to fix an alarm, if the user can open it. With a label, it is a button; otherwise, the alarm's name links to it. */
function actionOf({ condition, subject, check, ended }: Entry, t: Dictionary, me: AccountsIdentity): (Way & { label?: string }) | false {
  const way = wayTo(condition, subject);
  if (missingKinds[condition]) return me.admin && !ended && { ...way, label: t.missingData.review };
  if (check) return false;
  if (condition === 'setup_needed') return { to: '/settings', search: { setup: '1' }, label: t.login.makeAdmin };
  if (['auth_open', 'console_open', 'public_secret'].includes(condition)) return { to: '/cluster/doctor', label: t.states.remedy };
  if (['access_denied', 'token_rejected', 'config_missing', 'subscribers_lagging'].includes(condition))
    return { to: '/ns/public/clients', search: { in: 'all' } };
  if (condition === 'token_expires') return way;
  if (condition === 'unknown_namespace')
    return mayGlobal(me, 'namespaces', 'w') && { to: '/namespaces', search: { create: subject.name }, label: t.overview.createIt };
  return (way.to.startsWith('/ns/') || mayGlobal(me, 'cluster', 'r')) && way;
}

interface RowProps {
  entry: Entry;
  onSilence: (entry: Entry) => void;
}

function Fixes({ entry, onSilence }: RowProps) {
  const t = useT();
  const me = useMe();
  const all = [entry, ...(entry.related ?? [])];
  return (
    <div className="flex min-w-0 basis-full flex-col gap-2 rounded-lg bg-sunken px-3 py-2">
      {all.map((one, i) => (
        <div key={i ? one.id : ''} className="flex flex-wrap items-center gap-x-3 gap-y-1">
          <p className="min-w-0 flex-[1_1_16rem] wrap-anywhere">
            {all.length > 1 && (
              <span className="block font-medium">
                <ServerText text={one.summary} />
              </span>
            )}
            <Advice text={one.advice} />
          </p>
          {owns(me, one.subject.namespaceId) && one.state === 'firing' && !one.silenced && (
            <Button icon={BellOff} onClick={() => onSilence(one)}>
              {t.alarms.silenceThis}
            </Button>
          )}
        </div>
      ))}
    </div>
  );
}

// A change request and a namespace are named by an ID, so their summary identifies them instead.
const nameOf = ({ subject }: Entry) => (subject.kind === 'draft' || subject.kind === 'namespace' ? '' : subject.name);

// An outage summary that names no cause only repeats the name and the title.
const plainOutage = /(has no serving instance|没有可用实例)$/;

function Description({ entry, way }: { entry: Entry; way: Way | undefined }) {
  const t = useT();
  const namespaceName = useNamespaceNames();
  const { subject, state, since = 0, notified, ended, possibleCause, related = [] } = entry;
  const name = nameOf(entry);
  const shown = related.filter((one, i) => one.severity === 'error' || i < maxRelated);
  const heading = name || <ServerText text={entry.title} />;
  const summary = entry.condition === 'service_down' && plainOutage.test(entry.summary) ? '' : entry.summary;
  const facts = [
    entry.owner,
    entry.team,
    notified && `${t.alarms.notified} ${duration((notified - since) / 1000)}`,
    ended && `${t.alarms.lasted} ${duration((ended - since) / 1000)}`,
  ].filter(Boolean);
  return (
    <div className="min-w-0 flex-[1_1_12rem] self-center wrap-anywhere">
      <p className="flex flex-wrap items-baseline gap-x-2">
        {way ? (
          <Link to={way.to} search={way.search ?? {}} aria-label={t.alarms.openNamed(name || entry.title)} className={`${linkLook} leading-6 font-semibold`}>
            {heading}
          </Link>
        ) : (
          <span className="font-semibold">{heading}</span>
        )}
        {name && <ServerText text={entry.title} />}
        {subject.groupName && <span className="text-xs text-fg-3">{`${namespaceName(subject.namespaceId ?? '')} › ${subject.groupName}`}</span>}
        {entry.silenced && <Badge>{t.alarms.states.silenced}</Badge>}
        {state && state !== 'firing' && <Badge level={state === 'resolved' ? 'ok' : 'unknown'}>{t.alarms.states[state]}</Badge>}
      </p>
      {possibleCause && <CauseLine cause={possibleCause} past={Boolean(ended)} />}
      <p className="text-xs text-fg-2">
        {summary && <ServerText text={summary} />}
        {(summary ? ['', ...facts] : facts).join(' · ')}
      </p>
      {shown.map((one) => (
        <p key={one.id} className="mt-0.5 flex gap-1 text-xs text-fg-2">
          <CornerDownRight size={12} aria-hidden className="mt-0.5 shrink-0" />
          <ServerText text={one.summary} />
        </p>
      ))}
      {related.length > shown.length && <p className="mt-0.5 pl-4 text-xs text-fg-3">{t.overview.more(related.length - shown.length)}</p>}
    </div>
  );
}

const Row = memo(function Row({ entry, onSilence }: RowProps) {
  const t = useT();
  const [expanded, setExpanded] = useState(Boolean(entry.check));
  const { severity, subject, since = 0, affected = 0 } = entry;
  const action = actionOf(entry, t, useMe()) || undefined;
  const muted = Boolean(entry.ended || entry.silenced);
  return (
    <li
      className={cx(
        'flex flex-wrap items-start gap-x-3 gap-y-1.5 border-l-3 border-t-line py-1.5 pr-2 pl-3 text-sm not-first:border-t',
        muted ? 'border-l-line' : severityStyles[severity].edge,
      )}
    >
      <span className="flex min-w-21 md:min-h-9 md:items-center">
        <SeverityBadge severity={severity} muted={muted} />
      </span>
      <Description entry={entry} way={action?.label ? undefined : action} />
      <div className="ml-auto flex min-h-9 flex-wrap items-center justify-end gap-x-3">
        {affected > 0 && <span className="text-xs font-medium tabular-nums">{t.alarms.affected(affected, subject.kind === 'service')}</span>}
        {since > 0 && (
          <span className="min-w-18 text-right text-xs text-fg-2">
            <Time at={since} />
          </span>
        )}
        <span className="flex flex-wrap items-center justify-end gap-1">
          {action?.label && (
            <Link to={action.to} search={action.search ?? {}} className={buttonLink()}>
              {action.label}
            </Link>
          )}
          {!entry.ended && (
            <button
              type="button"
              aria-expanded={expanded}
              onClick={() => setExpanded(!expanded)}
              className="flex h-8 items-center gap-1 rounded-md px-2 text-xs text-fg-2 hover:bg-hover hover:text-fg"
            >
              {t.alarms.howToFix}
              <ChevronDown size={14} aria-hidden className={cx(expanded && 'rotate-180')} />
            </button>
          )}
        </span>
      </div>
      {expanded && <Fixes entry={entry} onSilence={onSilence} />}
    </li>
  );
});

/** Alarms as every page shows them: the severity, the subject, the possible cause, and an action. */
export function AlarmList({ entries, label, className }: { entries: Entry[]; label?: string; className?: string }) {
  const t = useT();
  const [silencing, setSilencing] = useState<Entry>();
  return (
    <>
      {entries.length > 0 && (
        <ul aria-label={label ?? t.alarms.title} className={className ?? 'overflow-hidden rounded-xl border border-line bg-surface'}>
          {entries.map((entry) => (
            <Row key={entry.id} entry={entry} onSilence={setSilencing} />
          ))}
        </ul>
      )}
      {silencing && (
        <Suspense>
          <SilenceForm alarm={silencing} onClose={() => setSilencing(undefined)} />
        </Suspense>
      )}
    </>
  );
}
