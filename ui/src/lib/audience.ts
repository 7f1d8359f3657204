import type { ServiceEffect } from '../api/generated';

export const kinds = ['share', 'count', 'label', 'zone', 'address'] as const;

export type Kind = (typeof kinds)[number];

/** A rollout's target, as entered in the form. A client is targeted if any kind matches it. An absent kind is disabled. */
export type Audience = Partial<Record<Kind, string>>;

export const firstAudience: Audience = { share: '10' };

/** Enables or disables a target kind. The server does not accept a count together with other kinds. */
export function toggled(audience: Audience, kind: Kind, on: boolean): Audience {
  if (on && kind === 'count') return { count: '1' };
  const kept = Object.fromEntries(Object.entries(audience).filter(([key]) => key !== kind && key !== 'count'));
  return on ? { ...kept, [kind]: firstAudience[kind] ?? '' } : kept;
}

export const itemsOf = (text = '') => text.split(/[\s,，]+/).filter(Boolean);

/** The target that the server stores for an automatic rollout that has no canary yet. It matches no client. */
const noCanary = 'no-canary.invalid';

/** Parses the addresses and terms of a rollout. Networks are treated as addresses. */
export function audienceOf(list: string[]): Audience {
  const audience: Audience = {};
  for (const item of list.map((one) => one.trim()).filter((one) => one && one !== noCanary)) {
    const [, kind = 'address', value = item.replace(/^net:/, '')] = (/^(share|count|label|zone):(.*)$/.exec(item) ?? []) as [string?, Kind?, string?];
    const before = audience[kind];
    audience[kind] = before === undefined ? value : kind === 'share' ? String(Math.max(Number(before), Number(value))) : `${before}, ${value}`;
  }
  return audience;
}

/** Formats a target as the list that the server accepts. */
export const listOf = (audience: Audience) =>
  kinds
    .flatMap((kind) => itemsOf(audience[kind]).map((item) => (kind !== 'address' ? `${kind}:${item}` : item.includes('/') ? `net:${item}` : item)))
    .join(',');

/** Formats the target of an automatic rollout. The server adds a canary in each service that has none. */
export const automaticList = (terms: string[] = []) => ['count:auto', ...terms].join(',');

/** Returns the first enabled kind whose value the server would reject. */
export function faultOf(audience: Audience): Kind | undefined {
  const sound: Record<Kind, (text: string) => boolean> = {
    share: (text) => /^\d+(\.\d\d?)?$/.test(text) && Number(text) > 0 && Number(text) <= 100,
    count: (text) => /^[1-9]\d*$/.test(text),
    label: (text) => itemsOf(text).every((item) => /^[^=]+=./.test(item)),
    zone: () => true,
    address: () => true,
  };
  return kinds.find((kind) => audience[kind] !== undefined && !(itemsOf(audience[kind]).length && sound[kind](audience[kind])));
}

export const steps = [1, 5, 10, 25, 50, 100];

/** Reports whether a write sends a failing config version to more clients, now or in the later stages of an automatic rollout. */
export function spreadsFailure(effects: ServiceEffect[] = [], automatic = false): boolean {
  const shareOf = (list: string) => Number(audienceOf(list.split(',')).share ?? 0);
  return effects.some(
    ({ kind, name, action, warnings, attributes = [], traffic = [] }) =>
      kind === 'config' &&
      warnings?.some(({ key }) => key === 'canary_failing') &&
      (automatic ||
        action !== 'rollout-update' ||
        attributes.some((one) => (one.name === 'target' ? shareOf(one.after) > shareOf(one.before) : one.name === 'seconds' && one.after)) ||
        traffic.some((one) => one.name === 'beta' && one.after > one.before) ||
        effects.filter((one) => one.name === name).length > 1), // some clients join the rollout while others leave
  );
}
