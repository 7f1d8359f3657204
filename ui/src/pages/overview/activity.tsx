import { Link } from '@tanstack/react-router';
import { useNamespaceNames } from '../../app/namespace';
import { usePending } from '../../app/pending';
import { useServer } from '../../app/server';
import { useT } from '../../i18n';
import { buttonLink, linkLook } from '../../ui/link';
import { Card } from '../../ui/page';
import { Loaded, RowSkeleton } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { useChanges } from '../changes/list';
import { summary } from '../changes/sentence';
import { ConfigRollouts } from '../configs/rollouts';
import { ServiceRollouts } from '../rollouts/running';

const maxApprovals = 3;
const maxChanges = 10;

/** The namespace to show, or undefined for all. */
type Only = { only: string | undefined };

/** The change requests that have waited longest. */
export function Approvals({ ns, only }: { ns: string; only: string[] }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const { approvals = [], waiting = 0 } = usePending() ?? {};
  const listed = approvals.filter((one) => !only.length || only.includes(one.namespaceId)).slice(0, maxApprovals);
  if (!listed.length) return null;
  return (
    <Card
      flush
      title={t.overview.waits}
      actions={
        waiting > listed.length && (
          <Link to="/ns/$ns/drafts" params={{ ns }} search={{ in: 'all' }} className={`${linkLook} text-sm`}>
            {t.overview.more(waiting - listed.length)}
          </Link>
        )
      }
    >
      <ul>
        {listed.map((request) => {
          const names = [...new Set(request.configs?.map((one) => one.dataId))].join(', ');
          return (
            <li key={request.draftId} className="flex items-center gap-3 gutter border-t border-line py-2 text-sm">
              <div className="min-w-0 flex-1">
                <p className="line-clamp-2 wrap-anywhere font-medium">{request.note || names}</p>
                <p className="line-clamp-2 wrap-anywhere text-xs text-fg-2">
                  {request.author} · <Time at={request.created} /> · {[nameOf(request.namespaceId), request.note && names].filter(Boolean).join(' › ')}
                </p>
              </div>
              <Link to="/ns/$ns/drafts/$name" params={{ ns: request.namespaceId, name: request.draftId }} className={buttonLink()}>
                {t.overview.review}
              </Link>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

function Rollouts({ only = '' }: Only) {
  const t = useT();
  const { modules } = useServer();
  return (
    <Card flush title={t.overview.runs} className="not-has-[li]:hidden">
      <ul className="*:border-t *:border-line">
        {modules.naming && <ServiceRollouts ns={only} />}
        {modules.config && <ConfigRollouts ns={only} />}
      </ul>
    </Card>
  );
}

/** A read-only list. Each row opens its entry in the change history, which has the diff and Undo. */
function RecentChanges({ only }: Only) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const { query, rows } = useChanges({ namespaceId: only, without: 'login', limit: 100 });
  return (
    <Card
      flush
      className="overflow-hidden xl:flex-1 peer-has-[li]:[&_li:nth-child(n+7)]:hidden"
      title={t.overview.changes}
      actions={
        <Link to="/changes" search={{ ns: only }} className={`${linkLook} text-sm`}>
          {t.overview.allChanges}
        </Link>
      }
    >
      <Loaded query={query} shape={<RowSkeleton rows={5} />}>
        {() =>
          rows.length ? (
            <ol>
              {rows.slice(0, maxChanges).map((row) => (
                <li key={row.head.id} className="relative flex items-baseline gap-3 gutter border-t border-line py-2 text-sm hover:bg-hover">
                  <Link to="/changes" search={{ ns: only, open: row.head.id }} className="min-w-0 flex-1 wrap-anywhere after:absolute after:inset-0">
                    {summary(row, { ...t.changes, nameOf })} {row.head.subject.namespaceId && <Badge>{nameOf(row.head.subject.namespaceId)}</Badge>}
                  </Link>
                  <span className="relative text-xs text-fg-2">
                    <Time at={row.head.at} />
                  </span>
                </li>
              ))}
            </ol>
          ) : (
            <p className="gutter pb-4 text-sm text-fg-2">{t.changes.none}</p>
          )
        }
      </Loaded>
    </Card>
  );
}

/** Rollouts beside the recent changes, which take the full width and show more rows if there are none. */
export function Activity({ only }: Only) {
  return (
    <div className="flex flex-col gap-3 xl:flex-row">
      <div className="peer flex min-w-0 flex-col gap-3 not-has-[li]:hidden xl:flex-1">
        <Rollouts only={only} />
      </div>
      <RecentChanges only={only} />
    </div>
  );
}
