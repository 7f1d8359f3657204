import { LockKeyhole } from 'lucide-react';
import type { ServiceValueChange, ServiceValueChanges } from '../../api/generated';
import { useT } from '../../i18n';
import { Badge } from '../../ui/status';

function Value({ change: { action, before, after, secret } }: { change: ServiceValueChange }) {
  const t = useT();
  return (
    <dd>
      {action !== 'update' && <span className="mr-2 font-sans text-fg-2">{action === 'add' ? t.preview.values.added : t.preview.values.removed}</span>}
      {secret && (
        <span className="inline-flex items-center gap-1 font-sans text-fg-2">
          <LockKeyhole size={12} aria-hidden />
          {action === 'update' ? t.preview.values.secretChanged : t.preview.values.secret}
        </span>
      )}
      {before && <del className="text-bad">{before}</del>}
      {before && after && <span aria-hidden> → </span>}
      {after && <ins className="text-ok no-underline">{after}</ins>}
    </dd>
  );
}

/** Lists the keys whose effective value changes. */
export function Values({ values: { keys, total } }: { values: ServiceValueChanges }) {
  const t = useT();
  if (!total) return <p className="text-fg-2">{t.preview.values.none}</p>;
  return (
    <div role="group" aria-label={t.preview.values.title} tabIndex={0} className="max-h-48 overflow-y-auto">
      <p className="mb-1 font-medium">{t.preview.values.count(total)}</p>
      <dl className="grid grid-cols-[fit-content(50%)_minmax(0,1fr)] items-baseline gap-x-4 gap-y-1 font-mono text-xs wrap-anywhere">
        {keys.map((change, i) => (
          <div key={i} className="contents">
            <dt>
              {change.key} {change.profile && <Badge level="info">{t.preview.values.profile(change.profile)}</Badge>}
            </dt>
            <Value change={change} />
          </div>
        ))}
      </dl>
      {total > keys.length && <p className="mt-1 text-fg-2">{t.preview.values.more(total - keys.length)}</p>}
    </div>
  );
}
