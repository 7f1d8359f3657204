import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Boxes, Code, FilePlus } from 'lucide-react';
import { getOverview, overviewKeys, type Overview } from '../../api/overview';
import { useNamespace } from '../../app/namespace';
import { usePending } from '../../app/pending';
import { seenIn, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { buttonLink, linkLook } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { CardSkeleton, Loaded } from '../../ui/states';
import { State } from '../../ui/status';
import { Time } from '../../ui/time';
import { ChangeList } from '../changes/list';
import { Partial } from '../config/listenerstab';
import { ConfigRollouts } from '../config/rollouts';
import { ServiceRollouts } from '../traffic/running';
import { Problems, problemsOf } from './problems';
import { Tiles } from './tiles';

function Verdict({ data }: { data: Overview }) {
  const t = useT();
  const me = useMe();
  const problems = problemsOf(data, me);
  const level = (['bad', 'warn'] as const).find((one) => problems[0]?.severity === one) ?? 'ok';
  const known = data.verdict.reasons.reduce((sum, { key, params }) => sum + (key === 'draft_waiting' ? 0 : Number(params.n)), 0);
  const unlisted = known - data.problems.filter(({ kind }) => kind !== 'draft_waiting').length;
  const title = (
    <span role="status" className="flex flex-wrap items-baseline gap-x-3 pb-2">
      <State level={level} className={`text-base ${{ ok: 'text-ok', warn: 'text-warn', bad: 'text-bad' }[level]}`}>
        {t.overview.levels[level]}
      </State>
      {level === 'ok' && !problems.some((one) => one.params.silenced) && (
        <span className="font-normal text-fg-2">{me.admin ? t.overview.allWell : t.overview.allWellSeen}</span>
      )}
    </span>
  );
  return <Problems title={title} problems={problems} unlisted={unlisted} />;
}

const firstApprovals = 3;

function Approvals({ ns }: { ns: string }) {
  const t = useT();
  const { approvals = [], waiting = 0 } = usePending() ?? {};
  if (!waiting) return null;
  return (
    <Card
      flush
      title={t.overview.waits}
      actions={
        waiting > firstApprovals && (
          <Link to="/ns/$ns/drafts" params={{ ns }} search={{ in: 'all' }} className={`${linkLook} text-sm`}>
            {t.overview.more(waiting - firstApprovals)}
          </Link>
        )
      }
    >
      <ul>
        {approvals.slice(0, firstApprovals).map((draft) => {
          const names = [...new Set(draft.configs?.map((one) => one.dataId))].join(', ');
          return (
            <li key={draft.draftId} className="flex items-center gap-3 gutter border-t border-line py-2 text-sm">
              <div className="min-w-0 flex-1">
                <p className="truncate font-medium">{draft.note || names}</p>
                <p className="truncate text-xs text-fg-2">
                  {draft.author} · <Time at={draft.created} /> · {[draft.namespaceId, draft.note && names].filter(Boolean).join(' › ')}
                </p>
              </div>
              <Link to="/ns/$ns/drafts/$name" params={{ ns: draft.namespaceId, name: draft.draftId }} className={buttonLink()}>
                {t.overview.review}
              </Link>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

function Running() {
  const t = useT();
  const { modules } = useServer();
  return (
    <Card flush title={t.overview.runs} className="not-has-[li]:hidden">
      <ul className="*:border-t *:border-line">
        {modules.naming && <ServiceRollouts ns="" />}
        {modules.config && <ConfigRollouts ns="" />}
      </ul>
    </Card>
  );
}

// What is asked first in an incident, each answered on one page and for all namespaces.
function Questions({ ns }: { ns: string }) {
  const t = useT();
  const { config } = useServer().modules;
  const { title, changed, lacking } = t.overview.questions;
  return (
    <nav aria-label={title} className="flex flex-wrap gap-2">
      <Link to="/changes" className={buttonLink()}>
        {changed}
      </Link>
      {config && (
        <Link to="/ns/$ns/clients" params={{ ns }} search={{ in: 'all' }} className={buttonLink()}>
          {lacking}
        </Link>
      )}
      {config && (
        <Link to="/keys" className={buttonLink()}>
          {t.nav.places.keys}
        </Link>
      )}
    </nav>
  );
}

function FirstSteps({ ns }: { ns: string }) {
  const t = useT();
  const at: string = `/ns/${encodeURIComponent(ns)}`;
  const steps = [
    [at + '/configs/new', FilePlus, t.overview.firstConfig, t.overview.firstConfigText, undefined],
    [at + '/samples', Boxes, t.overview.firstInstance, t.overview.firstInstanceText, { kind: 'service' }],
    [at + '/samples', Code, t.overview.firstSDK, t.overview.firstSDKText, undefined],
  ] as const;
  return (
    <div className="grid gap-3 md:grid-cols-3">
      {steps.map(([to, Icon, title, text, search]) => (
        <Link key={title} to={to} search={search ?? {}} className="flex gap-3 rounded-xl border border-line bg-surface p-4 hover:border-line-strong">
          <span className="flex size-9 shrink-0 items-center justify-center rounded-lg bg-accent-soft text-accent-text">
            <Icon size={18} aria-hidden />
          </span>
          <span>
            <span className="block text-base font-medium">{title}</span>
            <span className="text-sm text-fg-2">{text}</span>
          </span>
        </Link>
      ))}
    </div>
  );
}

/** What is wrong, what waits, what runs and what changed last, in all that the caller may see. */
export function OverviewPage() {
  const t = useT();
  const me = useMe();
  const ns = useNamespace();
  const { language } = useStore(settings);
  const query = useQuery({
    queryKey: [...overviewKeys.overview(''), language],
    queryFn: () => getOverview('', language),
    refetchInterval: 10_000,
    placeholderData: keepPreviousData,
  });
  const sees = me.admin || seenIn(me).length > 0;
  const asOf = query.data && (
    <span className="self-center text-xs text-fg-2">
      {t.overview.asOf} <Time at={query.data.at} />
    </span>
  );
  return (
    <>
      <PageHead
        title={t.nav.overview}
        actions={
          <>
            {sees && <Questions ns={ns} />}
            {asOf}
          </>
        }
      />
      <Loaded query={query} shape={<CardSkeleton />}>
        {(data) => (
          <div className="grid gap-3 xl:grid-cols-[minmax(0,1fr)_21rem]">
            <div className="flex min-w-0 flex-col gap-3">
              <Verdict data={data} />
              <Partial nodes={data.nodes} />
              {me.admin && !data.tiles.configs?.total && !data.tiles.services?.total && <FirstSteps ns={ns} />}
              <Approvals ns={ns} />
              {sees && <Running />}
            </div>
            <div className="flex min-w-0 flex-col gap-3">
              {sees && (
                <Card
                  flush
                  title={t.overview.changes}
                  actions={
                    <Link to="/changes" className={`${linkLook} text-sm`}>
                      {t.overview.allChanges}
                    </Link>
                  }
                >
                  <ChangeList of={{}} limit={5} compact />
                </Card>
              )}
              <Tiles data={data} ns={ns} />
            </div>
          </div>
        )}
      </Loaded>
    </>
  );
}
