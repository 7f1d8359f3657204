import { Link } from '@tanstack/react-router';
import { BellOff } from 'lucide-react';
import { lazy, Suspense, useState, type ReactNode } from 'react';
import type { Overview, Problem } from '../../api/overview';
import type { Alarm } from '../../api/reliability';
import type { Me } from '../../api/session';
import { mayGlobal, owns, useMe } from '../../app/server';
import { hasProvider } from '../../app/sso';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { Advice, ServerText } from '../../ui/advice';
import { Button, IconButton } from '../../ui/button';
import { buttonLink, linkLook } from '../../ui/link';
import { Card } from '../../ui/page';
import { Badge, State } from '../../ui/status';
import { Time } from '../../ui/time';
import { wayTo, type Way } from '../alarms/way';

const SilenceForm = lazy(async () => ({ default: (await import('../alarms/silences')).SilenceForm }));

const ranks = ['bad', 'warn', 'info'];
const first = 4; // rows, so that what waits and runs stays in view

/** The problems of this caller. Approvals have a list of their own, and an open server is said once, to those who can close it. */
export function problemsOf(data: Overview, me: Me): Problem[] {
  const open = !me.loginRequired && !data.problems.some((one) => one.kind === 'setup_needed');
  const shown = data.problems.filter(({ kind }) => kind !== 'draft_waiting' && (kind !== 'auth_open' || (!open && mayGlobal(me, 'settings', 'r'))));
  if (open) shown.push({ id: 'console', kind: 'console_open', severity: 'warn', since: 0, params: {} });
  return shown.sort((a, b) => ranks.indexOf(a.severity) - ranks.indexOf(b.severity));
}

function remedyOf({ kind, target }: Problem, t: Dictionary, me: Me): (Way & { text: string }) | false {
  const { open } = t.overview;
  if (kind === 'setup_needed') return { to: '/settings', search: { setup: '1' }, text: t.login.makeAdmin };
  if (kind === 'auth_open' || kind === 'console_open') return { to: '/cluster/doctor', text: t.states.remedy };
  if (kind === 'unknown_namespace')
    return mayGlobal(me, 'namespaces', 'w') && { to: '/namespaces', search: { create: target?.name }, text: t.overview.createIt };
  const subject = target ?? { kind: 'node', name: '' };
  const way = wayTo(kind, subject);
  if (subject.kind === 'service') return { ...way, text: open(subject.name) };
  if (subject.kind === 'config') return { ...way, text: t.nav.places.listeners };
  const { backups, doctor, charts, receivers, nodes } = t.nav.places;
  const text = { '/backups': backups, '/cluster/doctor': doctor, '/cluster/charts': charts, '/alarms': receivers }[way.to] ?? nodes;
  return mayGlobal(me, 'cluster', 'r') && { ...way, text: open(text) };
}

function Row({ problem, onSilence }: { problem: Problem; onSilence: () => void }) {
  const t = useT();
  const me = useMe();
  const { kind, params, target } = problem;
  const cause = (t.overview.problems as Record<string, (params: Record<string, string>) => string>)[kind]?.(params);
  const cure =
    kind === 'setup_needed' && hasProvider() ? t.overview.cures.no_local_admin : ((t.overview.cures as Record<string, string>)[kind] ?? params.advice);
  const remedy = remedyOf(problem, t, me);
  return (
    <li className="flex flex-wrap items-center gap-x-3 gap-y-1.5 gutter border-t border-line py-2 text-sm">
      <div className="min-w-0 flex-[1_1_18rem] wrap-anywhere">
        <State level={problem.severity} className="mr-2 items-baseline! font-medium whitespace-normal!">
          <span>
            {cause && target && target.kind !== 'node' ? t.overview.about(target.name, cause) : (cause ?? <ServerText text={params.summary ?? kind} />)}
          </span>
        </State>
        {params.silenced && (
          <span className="mr-2">
            <Badge>{t.alarms.states.silenced}</Badge>
          </span>
        )}
        <span className="text-xs text-fg-2">
          {target?.groupName ? `${target.namespaceId || 'public'} › ${target.groupName}` : !cause && target?.kind === 'node' && target.name}
          {problem.since > 0 && (
            <span className="ml-2 inline-block">
              <Time at={problem.since} />
            </span>
          )}
        </span>
        {cure && (
          <p className="pl-4 text-xs text-fg-2">
            <Advice text={cure} />
          </p>
        )}
      </div>
      <div className="ml-auto flex max-w-full items-center gap-1">
        {owns(me, target?.namespaceId) && params.condition && !params.silenced && (
          <IconButton icon={BellOff} label={t.alarms.silenceThis} onClick={onSilence} />
        )}
        {remedy && (
          <Link to={remedy.to} search={remedy.search ?? {}} className={`${buttonLink()} max-w-56`}>
            <span className="truncate">{remedy.text}</span>
          </Link>
        )}
      </div>
    </li>
  );
}

/** What is wrong, the worst first: each with its cause, its cure and the way there. unlisted is how many more the server knows. */
export function Problems({ title, problems, unlisted }: { title: ReactNode; problems: Problem[]; unlisted: number }) {
  const t = useT();
  const [all, setAll] = useState(false);
  const [silencing, setSilencing] = useState<Problem>();
  const hidden = all ? 0 : Math.max(0, problems.length - first);
  return (
    <Card flush title={title}>
      <ul>
        {problems.slice(0, problems.length - hidden).map((problem) => (
          <Row key={problem.id} problem={problem} onSilence={() => setSilencing(problem)} />
        ))}
      </ul>
      {hidden + unlisted > 0 && (
        <div className="gutter border-t border-line py-1.5 text-sm">
          {hidden ? (
            <Button look="ghost" onClick={() => setAll(true)}>
              {t.overview.more(hidden + unlisted)}
            </Button>
          ) : (
            <Link to="/alarms" className={linkLook}>
              {t.overview.more(unlisted)}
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
    </Card>
  );
}
