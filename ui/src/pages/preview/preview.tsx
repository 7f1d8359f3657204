import { RefreshCw } from 'lucide-react';
import { useState, type ComponentProps, type ReactNode } from 'react';
import { ApiError } from '../../api/errors';
import type { ServicePreview } from '../../api/generated';
import { useNamespaceName, useNamespaces } from '../../app/namespace';
import type { PreviewedWrite, Previews } from '../../app/preview';
import { FormError } from '../../form/errors';
import type { Form } from '../../form/form';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Button } from '../../ui/button';
import { cx } from '../../ui/cx';
import { FormDialog } from '../../ui/dialog';
import { Skeleton, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { ApproverWarning } from '../change-requests/approver';
import { EffectView } from './effect';
import { spreadsFailure } from './words';

const maxExpanded = 3; // effects; each diff creates two editors
const pageSize = 50;

// The server accepts configs in a namespace that does not exist, as Nacos does, but no list shows them.
function MissingNamespace({ id, effects }: { id: string; effects: ServicePreview['effects'] }) {
  const t = useT();
  const { data } = useNamespaces();
  const creates = (kind: string) => effects.some((effect) => effect.kind === kind && effect.action === 'create');
  if (!data || data.some((one) => (one.namespace || 'public') === id) || !creates('config') || creates('namespace')) return null;
  return (
    <div className="px-3 pt-3">
      <Strip>{t.preview.noNamespace(id)}</Strip>
    </div>
  );
}

interface ViewProps {
  preview: ServicePreview;
  /** Set on the page of a change request, which links to its configs and shows its own state. */
  request?: 'open' | 'closed';
}

/** Shows what a write would do. Every confirmation and approval uses it. */
export function PreviewView({ preview: { namespaceId, requiresApproval, effects }, request }: ViewProps) {
  const t = useT();
  const name = useNamespaceName(namespaceId);
  const [count, setCount] = useState(pageSize);
  // In a long list, a warning must not be hidden on a later page.
  const ordered = effects.length > maxExpanded ? effects.toSorted((a, b) => Number(!a.warnings?.length) - Number(!b.warnings?.length)) : effects;
  const scoped = effects.some((effect) => effect.namespaceId);
  return (
    <section className="min-w-0 shrink-0 overflow-hidden rounded-lg border border-line bg-surface text-sm">
      <div hidden={!effects.length} className="flex flex-wrap items-center gap-x-3 gap-y-1 border-b border-line bg-sunken px-3 py-2 wrap-anywhere">
        <span>
          {scoped ? (
            <>
              <span className="text-fg-2">{t.common.namespace}</span>{' '}
              <span className="font-semibold">{name === namespaceId || name.endsWith(`(${namespaceId})`) ? name : `${name} (${namespaceId})`}</span>
            </>
          ) : (
            t.preview.global
          )}
        </span>
        {effects.length > 1 && <span className="text-fg-2">{t.preview.changes(effects.length)}</span>}
        {!request && requiresApproval && effects.length > 0 && (
          <span className="ml-auto">
            <Badge level="warn">{t.preview.approval}</Badge>
          </span>
        )}
      </div>
      {!request && requiresApproval && effects.length > 0 && (
        <div className="px-3 pt-3 empty:hidden">
          <ApproverWarning ns={namespaceId} />
        </div>
      )}
      {request !== 'closed' && <MissingNamespace id={namespaceId} effects={effects} />}
      {!effects.length && <p className="p-3 text-fg-2">{t.preview.nothing}</p>}
      <ul className="divide-y divide-line empty:hidden">
        {ordered.slice(0, count).map((effect, i) => (
          <EffectView
            key={`${i} ${effect.name}`}
            effect={effect}
            expanded={effects.length > 1 ? effects.length <= maxExpanded || i === 0 : undefined}
            link={Boolean(request)}
            past={request === 'closed'}
          />
        ))}
      </ul>
      {effects.length > count && (
        <div className="border-t border-line p-3">
          <Button onClick={() => setCount(count + pageSize)}>{t.changes.showMore(effects.length - count)}</Button>
        </div>
      )}
    </section>
  );
}

/** Whether a dry run failed for a reason that a retry may fix. */
export const isTemporary = (error: unknown) => Boolean(error) && (!(error instanceof ApiError) || error.status >= 429);

/** Shows previews while they load, and the server's error if a dry run fails. */
export function PreviewPane({
  preview: { data, error, loading, acceptance, override, secretsQuestion, refetch },
  idle,
}: {
  preview: Previews /** The reason why there is nothing to preview yet. */;
  idle?: string | false;
}) {
  const t = useT();
  if (idle) return <p className="rounded-lg border border-dashed border-line p-6 text-center text-sm text-fg-2 wrap-anywhere">{idle}</p>;
  if (error) {
    return (
      <div role="alert">
        <Strip
          tone="bad"
          action={
            isTemporary(error) && (
              <Button icon={RefreshCw} onClick={refetch}>
                {t.common.retry}
              </Button>
            )
          }
        >
          {errorText(error)}
        </Strip>
      </div>
    );
  }
  if (!data) return loading && <Skeleton rows={4} />;
  return (
    <div role="group" aria-label={t.preview.title} aria-busy={loading} className={cx('flex min-w-0 shrink-0 flex-col gap-3', loading && 'opacity-60')}>
      {secretsQuestion}
      {acceptance}
      {override}
      {data.map((preview, i) => (
        <PreviewView key={i} preview={preview} />
      ))}
    </div>
  );
}

interface DialogProps<V> extends Omit<ComponentProps<typeof FormDialog>, 'open' | 'busy' | 'onSubmit'> {
  /** The form whose fields are the children. */
  form?: Form<V>;
  write: PreviewedWrite;
  /** Shown below the preview. Children are shown above it. */
  after?: ReactNode;
}

/** Confirms a write after showing its preview. */
export function PreviewDialog<V>({ form, write: { preview, consent, action, why: blocked }, submit, why, after, children, ...rest }: DialogProps<V>) {
  return (
    <FormDialog
      open
      size="large"
      {...rest}
      danger={rest.danger || spreadsFailure(preview.data)}
      submit={consent.submit ?? submit}
      why={why || form?.why || blocked}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      {children}
      {form && form.error !== preview.error && <FormError form={form} />}
      {!(form?.errorField && form.shown.has(form.errorField) && form.error === preview.error) && <PreviewPane preview={preview} />}
      {after}
      {consent.fields}
    </FormDialog>
  );
}
