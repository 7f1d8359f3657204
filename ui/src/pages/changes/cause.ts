import type { Party } from '../../api/cards';
import type { ChangeEvent, Subject } from '../../api/changes';
import type { Alarm } from '../../api/reliability';
import type { Row } from './rows';

/** How a change relates to an alarm: it touched the alarm's service or config, a config that the service listens to, or a dependency. */
export type Relation = 'service' | 'config' | 'listened' | 'dependency';

export interface Cause {
  row: Row;
  relation: Relation;
}

/** A change is suggested only if it happened at most this many milliseconds before the alarm. */
export const causeWindow = 30 * 60_000;

// The server rounds the start of an outage down to a whole second, so its cause can appear to be later.
const rounding = 1000;

// The kinds of change that can affect a service's traffic. Catalog entries and objectives only describe the service.
const serviceKinds = new Set(['service', 'cluster', 'instance', 'health', 'split', 'plans', 'intentions']);

const keyOf = ({ kind, namespaceId, groupName, name }: Subject) => JSON.stringify([kind, namespaceId || 'public', groupName, name]);

// Returns the keys of the services and configs that an event changed.
function touchedBy({ subject, action, configs = [] }: ChangeEvent): string[] {
  if (action === 'call') return [];
  if (serviceKinds.has(subject.kind)) return [keyOf({ ...subject, kind: 'service' })];
  if (subject.kind === 'config') return [keyOf(subject)];
  if (subject.kind === 'change set') return configs.map(({ groupName, dataId }) => keyOf({ ...subject, kind: 'config', groupName, name: dataId }));
  return [];
}

/**
 * Returns the latest change before an alarm that is related to the alarm's subject. `uses` lists the configs and
 * services that the alarm's service uses. If it is undefined, only changes of the subject itself are considered.
 */
export function suggestCause({ subject, since }: Pick<Alarm, 'subject' | 'since'>, rows: Row[], uses: Party[] | undefined): Cause | undefined {
  if (subject.kind !== 'service' && subject.kind !== 'config') return undefined;
  const used = (kind: Party['kind']) => (uses ?? []).filter((party) => party.kind === kind).map(keyOf);
  const related: [Relation, string[]][] = [
    [subject.kind, [keyOf(subject)]],
    ['listened', used('config')],
    ['dependency', used('service')],
  ];
  const recent = rows.filter(({ head }) => head.at < since + rounding && since - head.at <= causeWindow).sort((a, b) => b.head.at - a.head.at);
  for (const row of recent) {
    const touched = new Set([...row.events, ...row.configs].flatMap(touchedBy));
    const match = related.find(([, keys]) => keys.some((key) => touched.has(key)));
    if (match) return { row, relation: match[0] };
  }
  return undefined;
}
