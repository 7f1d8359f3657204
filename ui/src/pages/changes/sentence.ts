import type { ChangeEvent } from '../../api/changes';
import type { ConfigMade, RolloutServiceRollout } from '../../api/generated';
import type { Dictionary } from '../../i18n/dictionary';
import type { NameOf } from '../../lib/namespaces';
import { guardFailure } from '../../lib/notes';
import { differences, isSet, recordsOf, strings, type Row } from './rows';

export type Words = Dictionary['changes'] & { nameOf?: NameOf };
type Teller = (event: ChangeEvent, words: Words, name: string) => string | false | undefined;

const isRule = /-(flow|degrade|system|authority|param-flow)-rules$|\.(condition-router|tag-router|configurators)$/;
const shown = 3; // maximum number of names in a sentence
const listed = (all: string[], words: Words, count = all.length) => all.slice(0, shown).join(words.comma) + (count > shown ? words.andMore(count - shown) : '');
const without = (all: string[], others: string[]) => all.filter((one) => !others.includes(one));
const addressOf = ({ subject }: ChangeEvent) => subject.part?.slice(subject.part.lastIndexOf('/') + 1) ?? '';
const namespaceName = (id: string | undefined, words: Words) => (id ? (words.nameOf?.(id) ?? id) : '');
const shortened = (text: string) => (text.length > 40 ? `${text.slice(0, 40)}…` : text);

/** Formats a field value for display. */
export const valueText = (text: string | undefined, words: Words) => (text === 'true' || text === 'false' ? words.truth[text] : (text ?? words.unset));

function instance(event: ChangeEvent, words: Words, name: string, address = addressOf(event)): string | false {
  const { before, after } = event;
  if (!before || !after) return (after ? words.did.register : words.did.deregister)(address, name);
  if (event.drain) return (after.enabled ? words.did.undrainInstance : words.did.drainInstance)(address, name);
  const all = [
    before.enabled !== after.enabled && (after.enabled ? words.did.enable : words.did.disable)(address, name),
    before.weight !== after.weight && words.did.weight(address, name, String(before.weight), String(after.weight)),
    differences(event).some(({ field }) => field.startsWith('metadata')) && words.did.metadata(address, name),
  ];
  return all.filter(Boolean).join(words.and);
}

function intentions({ before, after }: ChangeEvent, words: Words, name: string): string | false {
  if (!after) return words.did.unlimit(name);
  if (!after.mode) return false; // the state was too large to store
  const callers = (all: string[]) =>
    listed(
      all.map((one) => one.replace(/^(app|address):/, '')),
      words,
    );
  const [deny, allow, denied, allowed] = [strings(after.deny), strings(after.allow), strings(before?.deny), strings(before?.allow)];
  const closed = after.default === 'deny';
  const closes = closed && before?.default !== 'deny';
  const out = [...without(deny, denied), ...(closed && !closes ? without(allowed, allow) : [])];
  const admitted = closes ? [] : [...without(allow, allowed), ...(closed ? [] : without(denied, deny))];
  const said = [
    closes && (allow.length ? words.did.admitOnly(callers(allow), name) : words.did.admitNone(name)),
    !closed && before?.default === 'deny' && words.did.admitAll(name),
    out.length > 0 && words.did.deny(callers([...new Set(out)]), name),
    admitted.length > 0 && words.did.admit(callers([...new Set(admitted)]), name),
    before && before.mode !== after.mode && (after.mode === 'enforce' ? words.did.enforce : words.did.observe)(name),
  ]
    .filter(Boolean)
    .join(words.and);
  return said && said + (after.mode === 'observe' && before?.mode !== 'enforce' ? words.onlyObserved : '');
}

function permission({ subject, after }: ChangeEvent, words: Words, resource: string): string {
  const whole = /^([^:*]*):\*:(?:\*|(config|naming)\/\*)$/.exec(resource);
  const ns = namespaceName(whole?.[1] || 'public', words);
  const place = !whole ? resource : whole[2] === 'config' ? words.configsOf(ns) : whole[2] ? words.servicesOf(ns) : ns;
  return (after ? words.did.grant : words.did.revoke)(subject.groupName ?? '', words.rights[subject.part ?? ''] ?? subject.part ?? '', place);
}

function zone({ before, after }: ChangeEvent, words: Words, name: string): string | false {
  if (!before || !after) return false;
  const [gone, come] = [recordsOf(before), recordsOf(after)];
  const [removed, added, changed] = [without(gone, come), without(come, gone), come.filter((one) => gone.includes(one))];
  return [
    added.length > 0 && words.did.addRecords(listed(added, words), name),
    removed.length > 0 && words.did.removeRecords(listed(removed, words), name),
    changed.length > 0 && words.did.changeRecords(listed(changed, words), name),
  ]
    .filter(Boolean)
    .join(words.and);
}

function request({ before, after }: ChangeEvent, words: Words): string | undefined {
  const configs = ((after ?? before)?.configs ?? []) as { dataId: string }[];
  return words.requests[String(after?.state ?? 'removed')]?.(listed([...new Set(configs.map((one) => one.dataId))], words));
}

function switchChange({ before, after }: ChangeEvent, words: Words, name: string): string {
  if (!before || !after) return words.did.changeSwitch(name); // the value is a list, which is not recorded
  // Earlier releases recorded an unset switch as "null".
  const [was, now] = [before, after].map(({ value }) => (value === 'null' ? '' : shortened(String(value ?? ''))));
  if (!now) return words.did.clearSwitch(name);
  return was ? words.did.setSwitch(name, was, now) : words.did.initSwitch(name, now);
}

function plan({ before, after }: ChangeEvent, words: Words, name: string): string {
  const count = (state: unknown) => JSON.stringify(state ?? {}).split('"targets"').length;
  return (count(after) > count(before) ? words.did.startPlan : words.did.changePlan)(name);
}

function serviceRollout({ before, after, job }: ChangeEvent, words: Words, name: string): string | false {
  const [was, now] = [before, after] as (Partial<RolloutServiceRollout> | undefined)[];
  if (!now) return words.split.end(name);
  if (!now.instances || now.share === undefined) return false; // the change only enables instances
  const { instances, share, rise, stopped } = now;
  if (stopped && stopped.act !== was?.stopped?.act) return words.split[stopped.act](instances, name, stopped.from);
  if (rise && job !== 'split') return words.split.rise(instances, name, rise.target);
  if (share === 100 && was?.share !== 100) return words.split.all(instances, name);
  if (was?.instances !== instances) return words.split.start(instances, name, share);
  return was.share !== share && words.split.move(instances, name, was.share ?? 0, share);
}

// Describes a change set that is one step of a rollout, such as an approved change request.
function rolloutStep(configs: ConfigMade[], words: Words): string | undefined {
  const [rollout, ...others] = configs.toSorted((a, b) => Number(!a.grayName) - Number(!b.grayName));
  if (!rollout?.grayName || others.length > 1) return undefined;
  const { groupName, dataId, before, after } = rollout;
  const [main] = others;
  if (!main) return words.gray[before === 'absent' ? 'create' : after === 'absent' ? 'delete' : 'update'](dataId);
  return !main.grayName && main.groupName === groupName && main.dataId === dataId && main.after === before && after === 'absent'
    ? words.gray.promote(dataId)
    : undefined;
}

// Describes a write to an MCP server, whose name is in the change set's name but not in its data IDs.
function mcpChange(name: string, words: Words) {
  const [, action, server] = /^(release|deletion) of MCP server (.+)$/.exec(name) ?? [];
  return server && (action === 'release' ? words.did.releaseMcp : words.did.deleteMcp)(server);
}

const tellers: Record<string, Teller> = {
  config: ({ action, subject, promoted, attributes }, words, name) =>
    promoted
      ? words.gray.promote(name)
      : action !== 'call' && !attributes && (subject.part ? words.gray : isRule.test(name) ? words.rule : words.config)[action](name),
  'change set': ({ configs = [], count = 0 }, words, name) =>
    mcpChange(name, words) ||
    (!words.sets[name] && rolloutStep(configs, words)) ||
    (words.sets[name] ?? words.did.changeConfigs)(
      listed(
        configs.map((one) => one.dataId),
        words,
        count,
      ),
    ),
  instance,
  health: (event, words, name) => (event.after?.healthy ? words.did.healthy : words.did.unhealthy)(addressOf(event), name),
  switch: switchChange,
  role: ({ subject, after }, words, name) =>
    !subject.part ? words.did.deleteRole(name) : (after ? words.did.giveRole : words.did.takeRole)(subject.part, name),
  'reviewed namespace': ({ action, subject }, words) =>
    action !== 'update' && (action === 'create' ? words.did.requireApproval : words.did.liftApproval)(namespaceName(subject.namespaceId, words)),
  protection: (event, words) =>
    differences(event)
      .map(({ field }) => field)
      .join() === 'protected' && (event.after?.protected ? words.did.protect : words.did.unprotect)(namespaceName(event.subject.namespaceId, words)),
  password: (_, words, name) => words.did.password(name),
  'kept drain': ({ action }, words, name) => (action === 'delete' ? words.did.endKeptDrain : words.did.keepDrain)(name),
  plans: plan,
  split: serviceRollout,
  draft: request,
  intentions,
  permission,
  zone,
};

// Describes an event whose kind has no specific wording by its subject and changed fields.
function generic(event: ChangeEvent, words: Words): string {
  const { kind, namespaceId, name, part } = event.subject;
  const title = kind === 'namespace' ? namespaceName(name || namespaceId, words) : name || namespaceName(namespaceId, words);
  const of = kind === 'silence' ? String((event.after ?? event.before)?.name ?? words.everything) : title;
  const thing = words.things[kind]?.(of, part ?? '') ?? words.thing(kind, [of, part].filter(Boolean).join(' '));
  if (event.action !== 'update') return (event.action === 'create' ? words.did.create : words.did.delete)(thing);
  const changed = differences(event).map(
    ({ field, was, now }) => `${words.fields[field] ?? field} ${shortened(valueText(was, words))} → ${shortened(valueText(now, words))}`,
  );
  return changed.length ? words.did.updateFields(thing, listed(changed, words)) : words.did.update(thing);
}

/** Describes a request that changes no stored item, if it is a common one. */
function operation({ call = '', params = {}, user, subject: { name = '' } }: ChangeEvent, { did }: Words): string | undefined {
  const is = (method: string, path: string) => call.startsWith(`${method} `) && call.endsWith(path);
  if (is('DELETE', '/ext/sessions')) {
    const owner = params.username === user ? undefined : params.username;
    if (params.id) return owner ? did.endSession(owner) : did.endOwnSession;
    return owner ? did.endSessions(owner) : did.endOtherSessions;
  }
  if (is('POST', '/application/rotation/finish')) return did.finishRotation(params.name ?? name);
  if (is('POST', '/backups')) return did.backUp;
  if (is('DELETE', '/backups')) return did.deleteBackup(params.backup ?? '');
  if (is('POST', '/config/repair')) return did.repair(params.dataId ?? name);
  if (is('POST', '/config/rollout/halt')) return did.halt(params.dataId ?? name);
  if (is('POST', '/config/repush')) return did.repush(params.dataId ?? name);
  if (is('POST', '/receiver/test')) return did.testReceiver(params.name ?? '');
  if (is('POST', '/client/move') || is('POST', '/loader/reloadClient')) return did.moveClient;
  if (is('POST', '/loader/reloadCurrent') || is('POST', '/loader/smartReloadCluster')) return did.rebalance;
  if (is('PUT', '/core/drain')) return did.drain(params.node || name);
  if (is('DELETE', '/core/drain')) return did.undrain(params.node || name);
  return is('PUT', '/ops/log') ? did.logLevel(name) : undefined;
}

function deed(event: ChangeEvent, words: Words): string {
  const { kind, name = '' } = event.subject;
  if (kind === 'login') return event.call?.startsWith('DELETE') ? words.did.logOut : words.did.logIn;
  if (event.action !== 'call') return (Object.hasOwn(tellers, kind) && tellers[kind]!(event, words, name)) || generic(event, words);
  const known = operation(event, words);
  if (known) return known;
  return kind === 'server' ? words.did.call(event.call ?? event.job ?? '') : words.did.callFor(event.call ?? '', name);
}

const isByGuard = (event: ChangeEvent) => event.job === 'split guard' || event.job === 'config guard' || guardFailure(event);

/** Returns the user of a change, and explains the placeholders that the server writes to the history. Those have no address. */
export function userOf({ user, address }: { user?: string; address?: string }, words: Words): string | undefined {
  if (address) return user;
  return user === '(SQL)' ? words.sqlAuthor : user === '(lost)' ? words.lostAuthor : user;
}

const whoOf = (event: ChangeEvent, words: Words) =>
  (isByGuard(event) && words.split.guard) ||
  userOf(event, words) ||
  (event.address ? words.somebodyAt(event.address) : event.job ? words.server : words.somebody);

/** Describes an event in one sentence. */
export const sentence = (event: ChangeEvent, words: Words) => words.sentence(whoOf(event, words), deed(event, words));

/** Describes an operation in one sentence. */
export function summary({ head, events }: Row, words: Words): string {
  const alike = (event: ChangeEvent) =>
    event.subject.kind === 'instance' && event.subject.name === head.subject.name && instance(event, words, '', '') === instance(head, words, '', '');
  const many = events.length > 1 && events.every(alike) && instance(head, words, head.subject.name ?? '', listed(events.map(addressOf), words));
  if (many) return words.sentence(whoOf(head, words), many);
  const others = events.filter((event) => !head.promoted && event !== head && !(isSet(head) && event.subject.kind === 'draft')).length;
  return sentence(head, words) + (others ? words.andOthers(others) : '');
}
