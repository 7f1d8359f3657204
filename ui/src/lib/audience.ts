export const kinds = ['share', 'count', 'label', 'zone', 'address'] as const;

export type Kind = (typeof kinds)[number];

/** Who gets a rollout, as it is typed. A client that any kind names gets it; a kind that is missing is off. */
export type Audience = Partial<Record<Kind, string>>;

export const firstAudience: Audience = { share: '10' };

/** Turns a kind on or off. The server accepts a count only by itself. */
export function toggled(audience: Audience, kind: Kind, on: boolean): Audience {
  if (on && kind === 'count') return { count: '1' };
  const kept = Object.fromEntries(Object.entries(audience).filter(([key]) => key !== kind && key !== 'count'));
  return on ? { ...kept, [kind]: firstAudience[kind] ?? '' } : kept;
}

export const itemsOf = (text = '') => text.split(/[\s,，]+/).filter(Boolean);

/** Reads the addresses and terms of a rollout. Networks stand among the addresses. */
export function audienceOf(list: string[]): Audience {
  const audience: Audience = {};
  for (const item of list.map((one) => one.trim()).filter(Boolean)) {
    const [, kind = 'address', value = item.replace(/^net:/, '')] = (/^(share|count|label|zone):(.*)$/.exec(item) ?? []) as [string?, Kind?, string?];
    const before = audience[kind];
    audience[kind] = before === undefined ? value : kind === 'share' ? String(Math.max(Number(before), Number(value))) : `${before}, ${value}`;
  }
  return audience;
}

/** The list that the server takes. */
export const listOf = (audience: Audience) =>
  kinds
    .flatMap((kind) => itemsOf(audience[kind]).map((item) => (kind !== 'address' ? `${kind}:${item}` : item.includes('/') ? `net:${item}` : item)))
    .join(',');

/** The first kind that is on and lacks a value that the server would take. */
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

/** The audience with the next larger share, if it has one. */
export const wider = (audience: Audience): Audience =>
  audience.share ? { ...audience, share: String(steps.find((step) => step > Number(audience.share)) ?? 100) } : audience;
