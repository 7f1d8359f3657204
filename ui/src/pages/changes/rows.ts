import type { ChangeEvent, State } from '../../api/changes';
import type { ConfigMade } from '../../api/generated';

/** The changes of one operation. */
export interface Row {
  /** The event that represents the row. */
  head: ChangeEvent;
  events: ChangeEvent[];
  /** The config changes that one of the events caused. Undoing that event reverts them. */
  configs: ChangeEvent[];
}

export const isSet = (event: ChangeEvent) => event.subject.kind === 'change set';
export const isConfig = (event: ChangeEvent) => event.subject.kind === 'config' && event.action !== 'call';

/** Reports whether an event changed a namespace itself, rather than a resource in it. */
export const isOfNamespace = ({ subject }: ChangeEvent) => subject.kind === 'namespace' || subject.kind === 'protection';

export const strings = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : []);

/** Returns the applications for which an intentions event maintains rule configs. */
export function ruledApps({ subject, before, after }: ChangeEvent): string[] {
  if (subject.kind !== 'intentions') return [];
  return [before, after].flatMap((state) =>
    state?.mode === 'enforce' ? [...strings(state.dubbo), ...(state.sentinelApp ? [String(state.sentinelApp)] : [])] : [],
  );
}

const isRuleOf = (event: ChangeEvent, dataId = '') => /authority|condition-router/.test(dataId) && ruledApps(event).some((app) => dataId.startsWith(app));

const names = (made: ConfigMade, { subject }: ChangeEvent) =>
  made.groupName === subject.groupName && made.dataId === subject.name && (made.grayName ?? '') === (subject.part ?? '');

// The config history has no operation IDs, so a config change is attributed to the event recorded right after it.
// These are the maximum gaps.
const apart = { set: 60_000, rule: 2000, rounding: 1000 }; // milliseconds; MySQL stores whole seconds

function wrote(event: ChangeEvent, config: ChangeEvent, taken: ChangeEvent[]): boolean {
  const later = event.at - config.at;
  if (!event.undoable || event.subject.namespaceId !== config.subject.namespaceId || later < -apart.rounding) return false;
  if (!isSet(event)) return later < apart.rule && event.user === config.user && isRuleOf(event, config.subject.name);
  const named = event.configs ?? [];
  if (later > apart.set || taken.some((one) => subjectKey(one) === subjectKey(config))) return false;
  const made = named.find((one) => names(one, config));
  if (made) return made.before === (config.before?.md5 ?? 'absent');
  const unnamed = taken.filter((one) => !named.some((m) => names(m, one))).length;
  return unnamed < (event.count ?? 0) - named.length && event.user === config.user;
}

// A promotion publishes the stable version and then removes the rollout, so the history has two rows for it.
function promotionOf(event: ChangeEvent, newer: ChangeEvent | undefined): ChangeEvent | undefined {
  if (!newer?.promoted || !isConfig(event) || event.subject.part || event.user !== newer.user || newer.at - event.at > apart.rule) return undefined;
  return subjectKey({ ...newer, subject: { ...newer.subject, part: '' } }) === subjectKey(event) ? newer : undefined;
}

const rank = (event: ChangeEvent) => (isSet(event) ? 0 : event.subject.kind === 'plans' ? 1 : 2);

/** Groups events, newest first, into one row per operation. */
export function rowsOf(events: ChangeEvent[]): Row[] {
  const rows = new Map<string, Row>();
  const owners = events.filter((event) => isSet(event) || ruledApps(event).length);
  const rowOf = (event: ChangeEvent) => {
    const key = event.act || event.id;
    if (!rows.has(key)) rows.set(key, { head: event, events: [], configs: [] });
    return rows.get(key)!;
  };
  let newerConfig: ChangeEvent | undefined;
  for (const event of events) {
    const owner = isConfig(event) && owners.find((one) => wrote(one, event, rows.get(one.act || one.id)?.configs ?? []));
    const row = rowOf(owner || promotionOf(event, newerConfig) || event);
    if (isConfig(event)) newerConfig = event;
    (owner ? row.configs : row.events).push(event);
    if (!owner && rank(event) < rank(row.head)) row.head = event;
  }
  return [...rows.values()];
}

export const hasEvent = (row: Row, id: string | undefined) => [...row.events, ...row.configs].some((event) => event.id === id);

/** Returns the events to undo for a row. Undoing intentions also reverts their rules. */
export const undoable = ({ events }: Row) =>
  events.filter((event) => event.undoable && !(isSet(event) && event.configs?.every((made) => events.some((one) => isRuleOf(one, made.dataId)))));

const subjectKey = ({ subject }: ChangeEvent) => [subject.kind, subject.namespaceId, subject.groupName, subject.name, subject.part].join('\n');

/** Returns an event's subject in the form that the server uses in errors. */
export const subjectName = ({ subject: { kind, namespaceId, groupName, name, part } }: ChangeEvent) =>
  `${kind} ${[namespaceId, groupName, name, part].filter(Boolean).join('/')}`;

/** Returns the DNS records in one side of a zone change, which are the removed or the added records. */
export const recordsOf = (state: State | undefined) =>
  ((state?.records ?? []) as Record<'name' | 'type' | 'value', string>[]).map(({ name, type, value }) => `${name} ${type} ${value}`);

// A zone event contains only the records and settings that changed.
const partsOf = ({ before, after }: ChangeEvent) => [...recordsOf(before), ...recordsOf(after), ...(before?.settings || after?.settings ? ['settings'] : [])];

// The server lists config changes newest first. Their IDs are out of order on some databases.
function isNewerVersion(later: ChangeEvent, event: ChangeEvent, listed: ChangeEvent[]): boolean {
  const position = listed.findIndex(({ id }) => id === event.id);
  return position < 0 ? Number(later.nid) > Number(event.nid) : listed.indexOf(later) < position;
}

function follows(later: ChangeEvent, event: ChangeEvent, listed: ChangeEvent[]): boolean {
  if (later.action === 'call' || later.drain || isSet(later)) return false; // a change set's configs are listed individually
  if (isSet(event))
    return (
      isConfig(later) &&
      later.at > event.at &&
      later.subject.namespaceId === event.subject.namespaceId &&
      Boolean(event.configs?.some((made) => names(made, later)))
    );
  if (subjectKey(later) !== subjectKey(event)) return false;
  if (isConfig(event)) return isNewerVersion(later, event, listed);
  if (event.subject.kind === 'zone' && event.before && !partsOf(later).some((part) => partsOf(event).includes(part))) return false;
  return later.at > event.at || (later.at === event.at && later.id > event.id);
}

/** Returns the later events, outside rows, that changed the same subjects. */
export function laterThan(rows: Row[], since: ChangeEvent[]): ChangeEvent[] {
  const chosen = rows.flatMap(undoable);
  const known = new Set(rows.flatMap((row) => [...row.events, ...row.configs]).map((event) => event.id));
  return since.filter((later) => !known.has(later.id) && chosen.some((event) => follows(later, event, since)));
}

const isPlain = (value: unknown): value is State => typeof value === 'object' && value !== null && !Array.isArray(value);

function flat(value: unknown, path: string): [string, string][] {
  if (isPlain(value)) return Object.entries(value).flatMap(([key, one]) => flat(one, path ? `${path}.${key}` : key));
  if (value === undefined || value === null || value === '' || value === '{}') return [];
  if (!Array.isArray(value)) return [[path, String(value)]];
  return value.some(isPlain) ? value.flatMap((one, i) => flat(one, `${path}[${i + 1}]`)) : value.length ? [[path, value.join(', ')]] : [];
}

export interface Difference {
  field: string;
  was: string | undefined;
  now: string | undefined;
}

/** Returns the fields that an event of any kind changed. */
export function differences({ before, after, attributes }: ChangeEvent): Difference[] {
  if (attributes) return attributes.map((one) => ({ field: one.name, was: one.before || undefined, now: one.after || undefined }));
  const [was, now] = [new Map(flat(before, '')), new Map(flat(after, ''))];
  return [...new Set([...was.keys(), ...now.keys()])]
    .filter((field) => was.get(field) !== now.get(field) && field !== 'revision')
    .map((field) => ({ field, was: was.get(field), now: now.get(field) }));
}
