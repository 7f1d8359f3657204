import { Link, useParams } from '@tanstack/react-router';
import { Ban, CircleAlert, Inbox, RefreshCw, SearchX, type LucideIcon } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { ApiError, Unreachable } from '../api/errors';
import { useT } from '../i18n';
import { errorText } from '../i18n/errors';
import { refreshCaller } from '../app/activity';
import { useNamespaceNames } from '../app/namespace';
import { may, seenIn, serverVersion, useMe, type Kind } from '../app/server';
import { Button } from './button';
import { CopyButton } from './copybutton';
import { cx } from './cx';
import { buttonLink } from './link';
import { PageHead } from './page';

interface Props {
  icon?: LucideIcon;
  title: ReactNode;
  text?: ReactNode;
  children?: ReactNode;
  tone?: 'quiet' | 'bad';
}

/** The empty state of a list. */
export function Blank({ icon: Icon = Inbox, title, text, children, tone = 'quiet' }: Props) {
  return (
    <div className="late flex flex-col items-center gap-2 px-6 py-14 text-center">
      <span className={cx('flex size-11 items-center justify-center rounded-full', tone === 'bad' ? 'bg-bad-soft text-bad' : 'bg-tag text-fg-3')}>
        <Icon size={21} aria-hidden />
      </span>
      <div className="mt-1 text-base font-medium text-balance">{title}</div>
      {text && <p className="max-w-lg text-sm text-balance text-fg-2 wrap-anywhere">{text}</p>}
      {children && <div className="mt-3 flex flex-wrap justify-center gap-2">{children}</div>}
    </div>
  );
}

export function NoMatch({ onClear, children }: { onClear: () => void; children?: ReactNode }) {
  const t = useT();
  return (
    <Blank icon={SearchX} title={t.states.noMatch} text={t.states.noMatchText}>
      <Button onClick={onClear}>{t.states.clearFilter}</Button>
      {children}
    </Blank>
  );
}

/** The state for a user without read permission, with links to accessible namespaces. */
export function Denied({ kind }: { kind?: Kind | undefined }) {
  const t = useT();
  const me = useMe();
  const { ns = '' } = useParams({ strict: false }) as { ns?: string };
  const nameOf = useNamespaceNames();
  const writes = kind && may(me, ns, kind, 'w');
  const area = kind === 'naming' ? 'services' : 'configs';
  const there = (id: string): string => `/ns/${encodeURIComponent(id)}/${area}`;
  const others = kind
    ? Object.keys(me.namespaces)
        .filter((id) => id !== ns && may(me, id, kind, 'r'))
        .slice(0, 5)
    : [];
  return (
    <Blank icon={Ban} title={writes ? t.states.writeOnly : t.states.forbidden} text={writes ? t.states.writeOnlyText : t.errors.forbidden}>
      {others.map((id) => (
        <Link key={id} to={there(id)} className={buttonLink()}>
          {t.states.goTo(nameOf(id))}
        </Link>
      ))}
    </Blank>
  );
}

/**
 * Wraps the empty state of a namespace's list. The server omits what the user may not read, so the user's permissions
 * are loaded again before the list is called empty. of defaults to the namespace in the path. Without a kind, either kind suffices.
 */
export function UnlessDenied({ kind, of, everywhere = false, children }: { kind?: Kind; of?: string; everywhere?: boolean; children: ReactNode }) {
  const me = useMe();
  const params = useParams({ strict: false }) as { ns?: string };
  const ns = of ?? params.ns ?? '';
  const [checked, setChecked] = useState<string>();
  useEffect(() => {
    let current = true;
    if (me.loginRequired) void refreshCaller().then(() => current && setChecked(ns));
    return () => {
      current = false;
    };
  }, [me.loginRequired, ns]);
  if (me.loginRequired && checked !== ns) return <RowSkeleton rows={3} />;
  const kinds: Kind[] = kind ? [kind] : ['config', 'naming'];
  return (everywhere ? seenIn(me).length > 0 : kinds.some((one) => may(me, ns, one, 'r'))) ? children : <Denied kind={kind} />;
}

/** The empty state for a user who can see only part of the namespace. */
export function PartSeen() {
  const t = useT();
  return <Blank icon={Inbox} title={t.states.noneSeen} text={t.states.noneSeenText} />;
}

function diagnostics(error: unknown): string {
  const at = new Date().toISOString();
  if (error instanceof ApiError) {
    const { method, path, status, code, key, message } = error;
    return JSON.stringify({ at, method, path, status, code, key, message, version: serverVersion() }, null, 2);
  }
  if (error instanceof Unreachable) return JSON.stringify({ at, method: error.method, path: error.path, message: error.message }, null, 2);
  return JSON.stringify({ at, message: String(error) }, null, 2);
}

/** The error state of a region that failed to load. The rest of the page is unaffected. */
export function Failure({ error, onRetry }: { error: unknown; onRetry?: () => void }) {
  const t = useT();
  const forbidden = error instanceof ApiError && error.forbidden;
  const missing = error instanceof ApiError && error.missing;
  const title = forbidden ? t.states.forbidden : missing ? t.states.missing : t.states.failed;
  return (
    <div role="alert">
      <Blank icon={forbidden ? Ban : missing ? SearchX : CircleAlert} tone={forbidden || missing ? 'quiet' : 'bad'} title={title} text={errorText(error)}>
        {onRetry && (
          <Button icon={RefreshCw} onClick={onRetry}>
            {t.common.retry}
          </Button>
        )}
        <CopyButton text={() => diagnostics(error)} label={t.states.copyDiagnostics} wide />
      </Blank>
    </div>
  );
}

/** A loading placeholder made of lines. */
export function Skeleton({ rows = 6, className }: { rows?: number; className?: string }) {
  const t = useT();
  return (
    <div role="status" aria-label={t.states.loading} className={cx('late flex flex-col gap-3 p-4', className)}>
      {Array.from({ length: rows }, (_, i) => (
        <div key={i} className="skeleton h-4" style={{ width: `${[92, 74, 83, 66, 88, 58][i % 6]}%` }} />
      ))}
    </div>
  );
}

/** A loading placeholder for a table, with the same row height. */
export function RowSkeleton({ rows = 8 }: { rows?: number }) {
  const t = useT();
  return (
    <div role="status" aria-label={t.states.loading} className="late">
      {Array.from({ length: rows + 1 }, (_, i) => (
        <div key={i} className={cx('gutter flex items-center gap-6 border-line not-last:border-b', i ? 'h-(--row)' : 'h-9')}>
          {(['w-5/12', 'w-2/12', 'w-1/12 max-md:hidden', 'w-2/12'] as const).map((width, at) => (
            <span key={width} className={width}>
              <span className={cx('skeleton block', i ? 'h-3.5' : 'h-2.5')} style={{ width: `${i ? [92, 74, 83, 66, 88, 58][(i + at) % 6] : 40}%` }} />
            </span>
          ))}
        </div>
      ))}
    </div>
  );
}

/** A loading placeholder for tiles and cards. */
export function CardSkeleton() {
  const t = useT();
  return (
    <div role="status" aria-label={t.states.loading} className="late flex flex-col gap-4">
      <div className="grid grid-cols-2 gap-3 sm:grid-cols-3 xl:grid-cols-6">
        {Array.from({ length: 6 }, (_, i) => (
          <div key={i} className="flex h-24 flex-col gap-2 rounded-xl border border-line bg-surface p-4">
            <div className="skeleton h-3 w-1/2" />
            <div className="skeleton h-7 w-1/3" />
          </div>
        ))}
      </div>
      <div className="grid gap-3 md:grid-cols-2 xl:grid-cols-4">
        {Array.from({ length: 8 }, (_, i) => (
          <div key={i} className="flex h-52 flex-col gap-3 rounded-xl border border-line bg-surface p-4">
            <div className="skeleton h-3.5 w-1/3" />
            <div className="skeleton min-h-0 flex-1" />
          </div>
        ))}
      </div>
    </div>
  );
}

/** A notice banner across a region. */
export function Strip({
  tone = 'warn',
  icon: Icon = CircleAlert,
  children,
  action,
}: {
  tone?: 'warn' | 'bad' | 'info';
  icon?: LucideIcon;
  children: ReactNode;
  action?: ReactNode;
}) {
  const tints = { warn: ['bg-warn-soft text-fg', 'text-warn'], bad: ['bg-bad-soft text-bad', 'text-bad'], info: ['bg-info-soft text-fg', 'text-info'] };
  const [box, icon] = tints[tone];
  return (
    <div className={cx('flex flex-wrap items-center gap-x-3 gap-y-1 rounded-lg px-3 py-2 text-sm', box)}>
      <Icon size={16} aria-hidden className={cx('shrink-0', icon)} />
      <span className="min-w-0 flex-[1_1_14rem] wrap-anywhere">{children}</span>
      {action}
    </div>
  );
}

interface Query<T> {
  data: T | undefined;
  error: unknown;
  isPending: boolean;
  refetch: () => unknown;
}

/** Renders a query's data, loading state or error. Pass title if the query loads the whole page. */
export function Loaded<T>({
  query,
  rows,
  shape,
  title,
  crumbs,
  children,
}: {
  query: Query<T>;
  rows?: number /** The loading placeholder. */;
  shape?: ReactNode;
  title?: string;
  crumbs?: ReactNode;
  children: (data: T) => ReactNode;
}) {
  const denied = query.error instanceof ApiError && query.error.forbidden; // earlier data must not hide a loss of access
  if (query.data !== undefined && !denied) return <>{children(query.data)}</>;
  return (
    <>
      {title && <PageHead title={title} {...(crumbs ? { crumbs } : {})} />}
      {query.error ? (
        <Failure error={query.error} onRetry={() => void query.refetch()} />
      ) : (
        (shape ?? <Skeleton {...(rows ? { rows } : {})} {...(title ? { className: 'rounded-xl border border-line bg-surface' } : {})} />)
      )}
    </>
  );
}
