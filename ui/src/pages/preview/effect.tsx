import { Link } from '@tanstack/react-router';
import { ChevronRight, LockKeyhole, TriangleAlert, Users } from 'lucide-react';
import { useState } from 'react';
import type { ServiceEffect, ServiceWarning } from '../../api/generated';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { CodeDiff, LineCounts } from '../../ui/code/lazy';
import { cx } from '../../ui/cx';
import { linkLook } from '../../ui/link';
import { Bar, Swatch } from '../../ui/shares';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Values } from './values';
import { actionName, attributeName, attributeValue, deletes, isFailure, versionName, warningText } from './words';

export function Warnings({ warnings = [] }: { warnings: ServiceWarning[] | undefined }) {
  const t = useT();
  return warnings.map((warning, i) => (
    <Strip key={i} icon={TriangleAlert} tone={isFailure(warning) ? 'bad' : 'warn'}>
      <span className={cx(isFailure(warning) && 'font-semibold')}>{warningText(t, warning)}</span>
    </Strip>
  ));
}

function TrafficBars({ effect }: { effect: ServiceEffect }) {
  const t = useT();
  const versions = (effect.traffic ?? []).toSorted((a, b) => Number(a.canary ?? false) - Number(b.canary ?? false));
  if (!versions.length) return null;
  const parts = (when: 'before' | 'after') => versions.map((one) => ({ name: one.name, share: one[when], canary: one.canary ?? false }));
  return (
    <div role="group" aria-label={t.serviceRollouts.shares} className="flex flex-col gap-2">
      <div aria-hidden className="grid grid-cols-[auto_minmax(0,1fr)] items-center gap-x-3 gap-y-1 text-xs text-fg-2">
        {t.preview.before} <Bar parts={parts('before')} />
        {t.preview.after} <Bar parts={parts('after')} />
      </div>
      <ul className="flex flex-wrap gap-x-5 gap-y-1">
        {versions.map((one, i) => (
          <li key={one.name} className={cx('min-w-0 wrap-anywhere', one.canary ? 'font-semibold' : 'text-fg-2')}>
            <Swatch parts={parts('after')} index={i} />
            {versionName(t, effect, one.name)}:{' '}
            <span className="whitespace-nowrap tabular-nums">
              {number(one.before, 1)}% → {number(one.after, 1)}%
            </span>
          </li>
        ))}
      </ul>
    </div>
  );
}

function Attributes({ effect }: { effect: ServiceEffect }) {
  const t = useT();
  // The end of a rollout removes all of its settings, which tells the user nothing.
  if (!effect.attributes?.length || effect.action === 'rollout-end') return null;
  return (
    <dl className="grid grid-cols-[fit-content(40%)_minmax(0,1fr)] gap-x-4 gap-y-1 wrap-anywhere">
      {effect.attributes.map((one) => {
        const [before, after] = [one.before, one.after].map((value) => attributeValue(t, effect, one.name, value));
        return (
          <div key={one.name} className="contents">
            <dt className="text-fg-2">{attributeName(t, one)}</dt>
            <dd>
              {before && <del className="text-bad">{before}</del>}
              {before && after && <span aria-hidden> → </span>}
              {after && <ins className={cx('no-underline', one.name !== 'healthPathResponds' && 'text-ok')}>{after}</ins>}
            </dd>
          </div>
        );
      })}
    </dl>
  );
}

function SubjectName({ effect, link }: { effect: ServiceEffect; link: boolean }) {
  const t = useT();
  const { kind, namespaceId: ns = '', groupName: group = '', name, part } = effect;
  const detail = [group, kind === 'config' && part ? part !== 'beta' && t.gray.named(part) : part].filter(Boolean).join(' · ');
  return (
    <span className="min-w-0 wrap-anywhere">
      {link && kind === 'config' ? (
        <Link to="/ns/$ns/configs/$group/$name" params={{ ns, group, name }} className={`font-medium ${linkLook}`}>
          {name}
        </Link>
      ) : (
        <span className="font-medium">{name || ns}</span>
      )}{' '}
      <span className="text-xs text-fg-2">{detail}</span>
    </span>
  );
}

interface Props {
  effect: ServiceEffect;
  /** Whether the details are shown at first. Without it, they are always shown. */
  expanded?: boolean | undefined;
  link: boolean;
  /** The effect is a record of a closed change request, so it does not compare with the present. */
  past: boolean;
}

/** One effect of a write. Its action, clients and warnings stay visible when its details are collapsed. */
export function EffectView({ effect, expanded, link, past }: Props) {
  const t = useT();
  const [toggled, setToggled] = useState<boolean>();
  const { clients, before, after } = effect;
  const hasDiff = (before ?? '') !== (after ?? '');
  const collapsible = expanded !== undefined && (hasDiff || Boolean(effect.attributes?.length || effect.traffic?.length));
  const open = !collapsible || (toggled ?? expanded);
  return (
    <li className="flex min-w-0 flex-col gap-3 p-3">
      <div className="flex flex-wrap items-center gap-x-3 gap-y-1">
        {collapsible && (
          <button
            type="button"
            aria-expanded={open}
            aria-label={t.preview.details(effect.name)}
            onClick={() => setToggled(!open)}
            className="-m-1 inline-flex size-6 shrink-0 items-center justify-center rounded text-fg-2 hover:bg-hover"
          >
            <ChevronRight size={16} aria-hidden className={cx(open && 'rotate-90')} />
          </button>
        )}
        <Badge level={deletes(effect) ? 'bad' : effect.action === 'create' ? 'ok' : 'info'}>{actionName(t, effect)}</Badge>
        <SubjectName effect={effect} link={link} />
        {!open && hasDiff && <LineCounts before={effect.before ?? ''} after={effect.after ?? ''} />}
        {clients && (
          <span className="flex items-center gap-1.5 text-fg-2 sm:ml-auto">
            <Users size={14} aria-hidden className="shrink-0" />
            {clients.total ? t.preview.clients(clients.affected, clients.total) : t.preview.noClients}
          </span>
        )}
      </div>
      {clients?.incomplete && <Strip>{t.preview.incomplete}</Strip>}
      <Warnings warnings={effect.warnings} />
      {effect.truncated && <p className="text-fg-2">{t.preview.truncated}</p>}
      {open && (
        <>
          <TrafficBars effect={effect} />
          <Attributes effect={effect} />
          {effect.values && <Values values={effect.values} />}
          {effect.secretsDiffer && (
            <Strip tone="info" icon={LockKeyhole}>
              {t.changeRequests.secretsDiffer}
            </Strip>
          )}
          {hasDiff && (
            <CodeDiff
              masks
              before={before ?? ''}
              after={after ?? ''}
              type={effect.type || (effect.kind === 'config' ? 'text' : 'json')}
              beforeTitle={before === null ? undefined : past ? t.preview.before : t.preview.now}
              afterTitle={after === null ? t.preview.deleted : before === null ? t.preview.created : t.preview.after}
              className={expanded === undefined ? 'max-h-[max(20rem,55dvh)]' : 'max-h-80'}
            />
          )}
        </>
      )}
    </li>
  );
}
