import { Lock } from 'lucide-react';
import type { SystemPolicyView } from '../api/generated';
import { useT } from '../i18n';
import { cx } from '../ui/cx';
import { useNamespaceName } from './namespace';
import { usePolicy } from './policy';
import { useScope } from './scope';

const tints = {
  red: 'bg-(--env-red)',
  orange: 'bg-(--env-orange)',
  yellow: 'bg-(--env-yellow)',
  green: 'bg-(--env-green)',
  teal: 'bg-(--env-teal)',
  blue: 'bg-(--env-blue)',
  purple: 'bg-(--env-purple)',
  gray: 'bg-(--env-gray)',
} as const;

/** A namespace's badge: its color and label, and a lock if it is protected. */
export function EnvironmentBadge({ policy, name, className }: { policy: SystemPolicyView; name: string; className?: string }) {
  const t = useT();
  if (!policy.color && !policy.label && !policy.protected) return null;
  const tint = policy.color ? cx(tints[policy.color], 'text-(--env-fg)') : 'border border-line-strong text-fg-2';
  return (
    <span
      data-environment={policy.color || 'none'}
      className={cx('inline-flex h-5 max-w-36 min-w-0 items-center gap-1 rounded px-1.5 text-xs font-semibold', tint, className)}
    >
      {policy.protected && <Lock size={12} role="img" aria-label={t.policy.protected} className="shrink-0" />}
      {(policy.color || policy.label) && <span className="truncate">{policy.label || name}</span>}
    </span>
  );
}

/** The badge of the current namespace. */
export function Environment() {
  const { ns, shown } = useScope();
  const policy = usePolicy(ns);
  const name = useNamespaceName(ns);
  return shown === 'one' && <EnvironmentBadge policy={policy} name={name} className="shrink-0 max-sm:max-w-16" />;
}

/** A line under the header in the current namespace's color. */
export function EnvironmentBand() {
  const { ns, shown } = useScope();
  const { color } = usePolicy(ns);
  return color && shown === 'one' ? <div aria-hidden data-band={color} className={cx('absolute inset-x-0 top-full h-[3px]', tints[color])} /> : null;
}
