import { Link } from '@tanstack/react-router';
import { BellOff, ChevronDown, CircleCheck, CornerDownRight, Info, OctagonAlert, TriangleAlert } from 'lucide-react';
import { lazy, memo, Suspense, useState } from 'react';
import type { Incident, Overview, Problem } from '../../api/overview';
import type { Alarm } from '../../api/reliability';
import type { Me } from '../../api/session';
import { useNamespaceNames } from '../../app/namespace';
import { mayGlobal, owns, server, useMe } from '../../app/server';
import { hasProvider } from '../../app/sso';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { Advice, ServerText } from '../../ui/advice';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { buttonLink, linkLook } from '../../ui/link';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { CauseLine } from '../alarms/possiblecause';
import { wayTo, type Way } from '../alarms/way';

const SilenceForm = lazy(async () => ({ default: (await import('../alarms/silences')).SilenceForm }));

// Warnings and notes beyond these limits are collapsed. Critical incidents are always shown.
const maxRows = 8;
const maxProblems = 3;

const styles = {
  bad: { Icon: OctagonAlert, text: 'text-bad', soft: 'bg-bad-soft', edge: 'border-l-bad' },
  warn: { Icon: TriangleAlert, text: 'text-warn', soft: 'bg-warn-soft', edge: 'border-l-warn-fill' },
  info: { Icon: Info, text: 'text-info', soft: 'bg-info-soft', edge: 'border-l-info' },
  ok: { Icon: CircleCheck, text: 'text-ok', soft: 'bg-ok-soft', edge: 'border-l-ok' },
};

/** The server's incidents, with at most one notice about disabled authentication, for users who can enable it. */
function incidentsFor({ incidents }: Overview, me: Me, t: Dictionary): Incident[] {
  const has = ({ problems }: Incident, kind: string) => problems.some((one) => one.kind === kind);
  const consoleOpen = !me.loginRequired && !server.get()?.features.dev && !incidents.some((one) => has(one, 'setup_needed'));
  const showsAuthOpen = !consoleOpen && mayGlobal(me, 'settings', 'r');
  const shown = incidents.filter(({ problems: [{ kind }] }) =>
    kind === 'auth_open' ? showsAuthOpen : kind !== 'public_secret' || mayGlobal(me, 'settings', 'r'),
  );
  if (!consoleOpen) return shown;
  const notice = { id: 'console', severity: 'warn', since: 0, target: null } as const;
  const problem = { ...notice, kind: 'console_open', params: t.overview.consoleOpen };
  return [
    ...shown.filter((one) => one.severity !== 'info'),
    { ...notice, affected: 0, problems: [problem] },
    ...shown.filter((one) => one.severity === 'info'),
  ];
}

/** The page on which to fix an incident, if the user can open it. label replaces the generic link text. */
function destinationOf({ target, problems: [{ kind }] }: Incident, t: Dictionary, me: Me): (Way & { label?: string }) | false {
  if (kind === 'setup_needed') return { to: '/settings', search: { setup: '1' }, label: t.login.makeAdmin };
  if (kind === 'auth_open' || kind === 'console_open' || kind === 'public_secret') return { to: '/cluster/doctor', label: t.states.remedy };
  if (['access_denied', 'token_rejected', 'config_missing', 'subscribers_lagging'].includes(kind)) return { to: '/ns/public/clients', search: { in: 'all' } };
  if (kind === 'unknown_namespace')
    return mayGlobal(me, 'namespaces', 'w') && { to: '/namespaces', search: { create: target?.name }, label: t.overview.createIt };
  const way = wayTo(kind, target ?? { kind: 'node', name: '' });
  return (way.to.startsWith('/ns/') || mayGlobal(me, 'cluster', 'r')) && way;
}

function Details({ problems, onSilence }: { problems: Problem[]; onSilence: (problem: Problem) => void }) {
  const t = useT();
  const me = useMe();
  return (
    <div className="flex basis-full flex-col gap-2 rounded-lg bg-sunken px-3 py-2">
      {problems.map((problem) => {
        const { id, kind, params, target } = problem;
        return (
          <div key={id} className="flex flex-wrap items-center gap-x-3 gap-y-1">
            <p className="min-w-0 flex-[1_1_16rem] wrap-anywhere">
              {problems.length > 1 && (
                <span className="block font-medium">
                  <ServerText text={params.summary} />
                </span>
              )}
              <Advice text={kind === 'setup_needed' && hasProvider() ? t.overview.noLocalAdmin : params.advice} />
            </p>
            {owns(me, target?.namespaceId) && params.condition && !params.silenced && (
              <Button icon={BellOff} onClick={() => onSilence(problem)}>
                {t.alarms.silenceThis}
              </Button>
            )}
          </div>
        );
      })}
    </div>
  );
}

const Row = memo(function Row({ incident, onSilence }: { incident: Incident; onSilence: (problem: Problem) => void }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const texts = t.overview;
  const me = useMe();
  const [expanded, setExpanded] = useState(false);
  const { severity, target, since, affected, problems } = incident;
  const [worst, ...others] = problems;
  const related = others.filter((one, i) => one.severity === 'bad' || i < maxProblems - 1);
  const destination = destinationOf(incident, t, me);
  const summary = worst.kind === 'setup_needed' && !me.loginRequired ? texts.consoleOpen.summary : worst.params.summary;
  const { Icon, text, soft, edge } = styles[severity];
  const name = target?.name || worst.params.title || worst.kind;
  return (
    <li className={cx('flex flex-wrap items-start gap-x-3 gap-y-1.5 border-t border-l-3 border-t-line py-1.5 pr-2 pl-3 text-sm', edge)}>
      <span className="flex min-w-20 md:min-h-9 md:items-center">
        <span className={cx('inline-flex h-5 items-center gap-1 rounded px-1.5 text-xs font-medium whitespace-nowrap', text, soft)}>
          <Icon size={12} aria-hidden />
          {texts.severities[severity]}
        </span>
      </span>
      <div className="min-w-0 flex-[1_1_12rem] wrap-anywhere">
        <p className="flex flex-wrap items-baseline gap-x-2">
          <span className="font-semibold">{target?.name || <ServerText text={name} />}</span>
          {target?.name && <ServerText text={worst.params.title} />}
          {target?.groupName && <span className="text-xs text-fg-3">{`${nameOf(target.namespaceId)} › ${target.groupName}`}</span>}
          {worst.params.silenced && <Badge>{t.alarms.states.silenced}</Badge>}
        </p>
        <p className="text-xs text-fg-2">
          <ServerText text={summary} />
        </p>
        {related.map((one) => (
          <p key={one.id} className="mt-0.5 flex gap-1 text-xs text-fg-2">
            <CornerDownRight size={12} aria-hidden className="mt-0.5 shrink-0" />
            <ServerText text={one.params.summary} />
          </p>
        ))}
        {others.length > related.length && <p className="mt-0.5 pl-4 text-xs text-fg-3">{texts.more(others.length - related.length)}</p>}
        {incident.possibleCause && (
          <p className="text-xs">
            <CauseLine cause={incident.possibleCause} />
          </p>
        )}
      </div>
      <div className="ml-auto flex min-h-9 flex-wrap items-center justify-end gap-x-3">
        {affected > 0 && <span className="text-xs font-medium tabular-nums">{texts.affected(affected, target?.kind === 'service')}</span>}
        {since > 0 && (
          <span className="min-w-18 text-right text-xs text-fg-2">
            <Time at={since} />
          </span>
        )}
        <span className="flex items-center gap-1">
          {destination && (
            <Link to={destination.to} search={destination.search ?? {}} aria-label={destination.label ?? texts.openNamed(name)} className={buttonLink()}>
              {destination.label ?? texts.open}
            </Link>
          )}
          <button
            type="button"
            aria-label={texts.howToFix}
            title={texts.howToFix}
            aria-expanded={expanded}
            onClick={() => setExpanded(!expanded)}
            className="flex size-8 items-center justify-center rounded-md text-fg-2 hover:bg-hover hover:text-fg"
          >
            <ChevronDown size={16} aria-hidden className={cx(expanded && 'rotate-180')} />
          </button>
        </span>
      </div>
      {expanded && <Details problems={problems} onSilence={onSilence} />}
    </li>
  );
});

/** The overall status, and one row per incident in the server's order. */
export function Incidents({ data, filtered }: { data: Overview; filtered: boolean }) {
  const t = useT();
  const texts = t.overview;
  const me = useMe();
  const [showAll, setShowAll] = useState(false);
  const [silencing, setSilencing] = useState<Problem>();
  const incidents = incidentsFor(data, me, t);
  const shown = incidents.filter((one, i) => showAll || one.severity === 'bad' || i < maxRows);
  const collapsed = incidents.length - shown.length;
  const omitted = data.omittedIncidents ?? 0;
  const count = (severity: Problem['severity']) => incidents.filter((one) => one.severity === severity).length;
  const level = (['bad', 'warn'] as const).find(count) ?? 'ok';
  const silenced = incidents.some(({ problems }) => problems.some((one) => one.params.silenced));
  const allWell = filtered ? texts.allWellSelected : me.admin ? texts.allWell : texts.allWellSeen;
  const { Icon, text } = styles[level];
  return (
    <section className="overflow-hidden rounded-xl border border-line bg-surface">
      <h2 className="gutter py-2.5">
        <span role="status" className="flex flex-wrap items-center gap-x-3 text-sm text-fg-2">
          <span className={cx('flex items-center gap-2 text-base font-semibold', text)}>
            <Icon size={18} aria-hidden />
            {texts.levels[level]}
          </span>
          {level === 'ok' ? !silenced && allWell : texts.incidentCount(incidents.length + omitted, count('bad'))}
        </span>
      </h2>
      {shown.length > 0 && (
        <ul aria-label={texts.incidents}>
          {shown.map((incident) => (
            <Row key={incident.id} incident={incident} onSilence={setSilencing} />
          ))}
        </ul>
      )}
      {collapsed + omitted > 0 && (
        <div className="gutter border-t border-line py-2 text-sm">
          {collapsed ? (
            <button type="button" className={linkLook} onClick={() => setShowAll(true)}>
              {texts.moreIncidents(collapsed + omitted)}
            </button>
          ) : (
            <Link to="/alarms" className={linkLook}>
              {texts.moreIncidents(omitted)}
            </Link>
          )}
        </div>
      )}
      {silencing && (
        <Suspense>
          <SilenceForm
            alarm={{ condition: silencing.params.condition, subject: silencing.target ?? { kind: 'node', name: '' } } as Alarm}
            onClose={() => setSilencing(undefined)}
          />
        </Suspense>
      )}
    </section>
  );
}
