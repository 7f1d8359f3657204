import type { ServiceAttributeChange, ServiceEffect, ServicePreview, ServiceWarning } from '../../api/generated';
import type { Dictionary } from '../../i18n/dictionary';
import { number } from '../../lib/time';
import { audienceText } from '../configs/audience';
import { causeText } from '../configs/health';

const lookUp = <T>(table: Record<string, T>, key: string) => (Object.hasOwn(table, key) ? table[key] : undefined);

/** A warning in the user's language, or the server's message if its key is unknown. */
export function warningText(t: Dictionary, { key, message, params = {} }: ServiceWarning): string {
  if (key === 'health_unknown') return `${t.guard.unproven} ${causeText(t, { ...params, message })}`;
  const rounded = params.share ? { ...params, share: number(Number(params.share), 1) } : params; // as in the traffic bars
  return lookUp(t.preview.warnings, key)?.(params.error ? { ...rounded, message, error: t.guard.pathError(params.error) } : rounded) ?? message;
}

export const isFailure = (warning: ServiceWarning) => warning.key === 'canary_failing' || warning.key === 'content_failed';

/** Reports whether a write would send a version that has failed to more clients. */
export const spreadsFailure = (previews: ServicePreview[] = []) => previews.some(({ effects }) => effects.some((effect) => effect.warnings?.some(isFailure)));

export const kindName = (t: Dictionary, kind: string) => lookUp(t.preview.kinds, kind) ?? kind;

/** The name of an effect's action, such as "Delete config". */
export const actionName = (t: Dictionary, { action, kind }: ServiceEffect) => lookUp(t.preview.actions, action)?.(kindName(t, kind)) ?? action;

export const deletes = (effect: ServiceEffect) => effect.action === 'delete';

/** The name of a version in a traffic bar. */
export function versionName(t: Dictionary, effect: ServiceEffect, name: string): string {
  if (effect.kind !== 'config') return name === 'others' ? t.serviceRollouts.others : name;
  return name === 'stable' ? t.gray.formal : name === 'beta' ? t.rollouts.fresh : t.gray.named(name);
}

export const attributeName = (t: Dictionary, { name }: ServiceAttributeChange) => lookUp(t.preview.attributes, name) ?? name;

export function attributeValue(t: Dictionary, effect: ServiceEffect, name: string, value: string): string {
  if (!value) return '';
  switch (name) {
    case 'target':
      return effect.part === 'beta' ? audienceText(t, { addresses: value.split(','), rule: '' }) : value;
    case 'share':
      return `${value}%`;
    case 'guard':
      return lookUp(t.guard.actions, value) ?? value;
    case 'plan':
      return lookUp(t.plans.kinds, value) ?? value;
    default:
      return value;
  }
}
