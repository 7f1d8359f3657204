import { useQuery } from '@tanstack/react-query';
import { X } from 'lucide-react';
import { useRef } from 'react';
import { accessKeys, maxNameLength } from '../../api/access';
import { namespacesKey } from '../../api/core';
import type { TeamRights, TeamTeam } from '../../api/generated';
import { alarmsKey, receiversQuery } from '../../api/reliability';
import { isOutside, saveTeam, teamsQuery, userNamesQuery, type Level, type TeamChange } from '../../api/teams';
import { useNamespaceNames, useNamespaces } from '../../app/namespace';
import { usePasswordRules } from '../../app/password';
import { useAddress } from '../../app/query';
import { owned, owns, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { CheckField, FieldGroup, SelectField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { atMost } from '../../form/rules';
import type { Pair } from '../../form/values';
import { texts, useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { Button, IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Field, Password, Select } from '../../ui/field';
import { Badge } from '../../ui/status';
import { Approvers } from '../namespaces/approval';
import { bindPassword, useNewUsersRule } from './newusers';
import { keysOf, toSet, valueAt, without } from './pairs';
import { Adder, LevelOptions, Part } from './teamparts';
import { listed, Sentences, useTeamTitles } from './teamsentences';

const blank: TeamTeam = { name: '', admin: false, members: [], rights: [], other: [], receivers: [], mayStaff: true };

// The form holds each kind of access separately, by namespace, so that concurrent changes to different kinds are merged.
const accessOf = (rights: TeamRights[]) => ({
  config: rights.map((one) => ({ key: one.namespaceId, value: one.config as string })),
  naming: rights.map((one) => ({ key: one.namespaceId, value: one.naming as string })),
  owner: toSet(rights.filter((one) => one.owner).map((one) => one.namespaceId)),
});

const valuesOf = (team: TeamTeam) => ({
  name: team.name,
  members: toSet(team.members),
  ...accessOf(team.rights),
  receivers: toSet(team.receivers),
  passwords: [] as Pair[],
  // The text in the two inputs that add a member and a namespace.
  member: '',
  place: '',
  // The new receiver.
  adding: false,
  type: 'webhook',
  secretUrl: '',
  secret: '',
});

type Values = ReturnType<typeof valuesOf>;

const teamOf = ({ members, receivers, config, naming, owner }: Values) => ({
  members: keysOf(members),
  receivers: keysOf(receivers),
  rights: [...new Set(keysOf([...config, ...naming, ...owner]))].map(
    (ns): TeamRights => ({
      namespaceId: ns,
      config: (valueAt(config, ns) ?? '') as Level,
      naming: (valueAt(naming, ns) ?? '') as Level,
      owner: keysOf(owner).includes(ns),
    }),
  ),
});

type Edited = ReturnType<typeof teamOf>;

const findTeam = async (name: string) => (await teamsQuery.queryFn()).find((one) => one.name === name);

async function readTeam(name: string): Promise<TeamTeam> {
  const found = await findTeam(name);
  if (!found) throw new Error(texts().errors.missing);
  return found;
}

const isSigned = (type: string) => type !== 'wecom' && type !== 'slack';

const receiverOf = ({ type, secretUrl, secret }: Values) => ({
  type,
  secretUrl,
  secret: isSigned(type) ? secret : '',
  language: settings.get().language === 'zh' ? 'zh' : 'en',
});

/** Returns only the differences, so that concurrent changes by other users are preserved. */
function difference(was: Edited, now: Edited): Omit<TeamChange, 'passwords' | 'newNamespaces'> {
  const of = (team: Edited, id: string): TeamRights => team.rights.find((one) => one.namespaceId === id) ?? { namespaceId: id, config: '', naming: '' };
  const ids = [...new Set([...was.rights, ...now.rights].map((one) => one.namespaceId))];
  return {
    join: without(now.members, was.members),
    leave: without(was.members, now.members),
    rights: ids
      .filter((id) => (['config', 'naming', 'owner'] as const).some((key) => (of(was, id)[key] || '') !== (of(now, id)[key] || '')))
      .map((id) => of(now, id)),
    tell: without(now.receivers, was.receivers),
    untell: without(was.receivers, now.receivers),
  };
}

function RightsRow({ rights, title, isNew, onChange }: { rights: TeamRights; title: string; isNew: boolean; onChange: (next?: TeamRights) => void }) {
  const t = useT();
  const words = t.teams;
  const level = (kind: 'config' | 'naming', label: string) => (
    <Field label={label}>
      {(props) => (
        <Select
          {...props}
          aria-label={words.kindIn(label, title)}
          disabled={rights.owner}
          value={rights.owner ? 'rw' : rights[kind]}
          onChange={(event) => onChange({ ...rights, [kind]: event.target.value as Level })}
        >
          <LevelOptions kind={kind} />
        </Select>
      )}
    </Field>
  );
  return (
    <div className="grid grid-cols-[1fr_1fr_auto] items-end gap-x-2 sm:grid-cols-[1fr_9.5rem_9.5rem_auto]">
      <span className="min-w-0 py-1.5 font-medium wrap-anywhere max-sm:col-span-3">
        {title} {isNew && <Badge level="info">{words.newNamespace}</Badge>}
      </span>
      {level('config', t.nav.configs)}
      {level('naming', t.nav.services)}
      <IconButton label={words.drop(title)} icon={X} onClick={() => onChange()} />
      <Checkbox
        className="col-span-full mt-1"
        label={words.ownerOf(title)}
        checked={Boolean(rights.owner)}
        onChange={(owner) => onChange({ ...rights, owner, ...(owner && { config: 'rw', naming: 'rw' }) })}
      />
    </div>
  );
}

/** Edits a team's members, permissions and receivers, and describes the result in sentences. */
export function TeamForm({ old, onClose }: { old?: TeamTeam; onClose: () => void }) {
  const t = useT();
  const words = t.teams;
  const { hint } = usePasswordRules();
  const newUsersRule = useNewUsersRule();
  const teams = useQuery(teamsQuery).data;
  const me = useMe();
  const users = useQuery({ ...userNamesQuery, enabled: me.admin }).data;
  const nameOf = useNamespaceNames();
  const namespaces = useNamespaces().data?.filter((one) => owns(me, one.namespace || 'public'));
  const receivers = useQuery({ ...receiversQuery, enabled: me.admin }).data ?? [];
  const titleOf = useTeamTitles();
  const [, changeAddress] = useAddress();
  const approval = useRef<string>(undefined); // the namespace whose policy opens after saving
  const attempted = useRef<string>(undefined); // the name of a new team that a failed save may have partly created
  const prefixes = owned(me).map((ns) => `${ns}/`);
  const was = old ?? blank;

  const known = (id: string) => namespaces?.find((one) => (one.namespace || 'public') === id);
  const named = (text: string) => namespaces?.filter((one) => one.namespaceShowName === text) ?? [];
  const placeOf = (text: string) => (!known(text) && named(text).length === 1 ? named(text)[0]!.namespace : text);
  const newUsersIn = (members: string[]) => without(members, was.members).filter((user) => users && !users.includes(user) && !isOutside(user));
  const newNamespacesIn = (rights: TeamRights[]) =>
    rights.filter((one) => namespaces && !known(one.namespaceId) && (one.config || one.naming)).map((one) => one.namespaceId);
  const prefixRule = (name: string) => !me.admin && !prefixes.some((prefix) => name.startsWith(prefix)) && words.prefixed(prefixes[0] ?? '');
  const nameRule = (name: string) => {
    if (!name) return words.nameMissing;
    const isTaken = name !== attempted.current && teams?.some((one) => one.name.toLowerCase() === name.toLowerCase());
    return isTaken ? words.taken : prefixRule(name) || atMost(name, maxNameLength);
  };
  const placeRule = (text: string) => {
    if (!text || known(placeOf(text))) return false;
    if (named(text).length > 1)
      return words.ambiguous(
        named(text)
          .map((one) => one.namespace)
          .join(', '),
      );
    return me.admin ? !/^[\w-]{1,128}$/.test(text) && t.namespaces.badId : namespaces !== undefined && words.notOwned;
  };
  const finish = () => {
    onClose();
    if (approval.current) changeAddress({ approval: approval.current });
  };
  const form = useForm({
    initial: valuesOf(was),
    edit: old && editing('team', () => readTeam(old.name), valuesOf),
    raw: ['passwords', 'secret'],
    rules: ({ name, member, place, members, passwords, adding, secretUrl }) => ({
      name: !old && nameRule(name),
      member: member && words.pending(member),
      place: place && words.pending(place),
      members: was.mayStaff && !members.length && words.memberMissing,
      passwords: newUsersRule(newUsersIn(keysOf(members)), passwords),
      secretUrl: adding && !/^https?:\/\/./i.test(secretUrl) && (secretUrl ? words.badUrl : words.urlMissing),
    }),
    params: { join: 'members', leave: 'members', rights: 'config' },
    save: async ({ values, stored }) => {
      const { name } = values;
      const change = difference(stored ?? (attempted.current === name ? await findTeam(name) : undefined) ?? blank, teamOf(values));
      const passwords = Object.fromEntries(newUsersIn(change.join).map((user) => [user, valueAt(values.passwords, user) ?? '']));
      attempted.current = name;
      await saveTeam(name, { ...change, passwords, newNamespaces: newNamespacesIn(change.rights) }, values.adding ? receiverOf(values) : {});
      return name;
    },
    done: (name) => words.saved(titleOf(name)),
    stale: [accessKeys.all, namespacesKey, alarmsKey],
    then: finish,
  });
  const { name, adding, type, place } = form.values;
  const team = { ...was, ...teamOf(form.values) };
  const change = difference(was, team);
  const newUsers = newUsersIn(team.members);
  const newNamespaces = newNamespacesIn(change.rights);
  const orphans = change.untell.filter((one) => receivers.find((receiver) => receiver.name === one)?.teams?.every((other) => other === name));
  const general = receivers.filter((one) => !one.teams).map((one) => one.name);
  const told = [...new Set([...team.receivers, ...(adding ? [name || '…'] : [])])];
  const setRights = (rights: TeamRights[]) => {
    const access = accessOf(rights);
    for (const kind of ['config', 'naming', 'owner'] as const) form.set(kind, access[kind]);
  };
  const isSaved = old && !form.isEdited;
  const save = (setUp?: string) => {
    approval.current = setUp;
    if (isSaved) finish();
    else form.submit();
  };
  const { mail: _, ...types } = t.alarms.types;
  return (
    <SaveDialog
      form={{ ...form, submit: () => save() }}
      size="large"
      onClose={onClose}
      title={old ? words.through(titleOf(old.name)) : words.create}
      submit={t.common.save}
    >
      <div className="grid gap-5 md:grid-cols-[minmax(0,1fr)_17rem]">
        <div className="flex min-w-0 flex-col gap-5">
          {!old && <TextField form={form} name="name" label={t.common.name} hint={prefixRule(name)} autoFocus />}
          <Part title={words.members}>
            {!team.mayStaff && <p className="text-xs text-fg-3">{words.staffedByAdmins}</p>}
            {team.mayStaff && (
              <Adder
                label={words.addMember}
                hint={me.admin ? words.memberHint : words.ownersMemberHint}
                known={without(users ?? [], team.members).map((user) => [user, ''])}
                text={form.typed.member}
                onText={(text) => form.set('member', text)}
                onAdd={(user) => form.set('members', toSet([...team.members, user]))}
              />
            )}
            {team.members.map((user) => (
              <div key={user} className="flex items-center gap-2">
                <span className="min-w-0 flex-1 font-medium wrap-anywhere">
                  {user} {newUsers.includes(user) && <Badge level="info">{words.newUser}</Badge>}
                </span>
                {newUsers.includes(user) && (
                  <div className="w-40 sm:w-78">
                    <Password {...bindPassword(form, user)} aria-label={words.passwordOf(user)} placeholder={words.passwordOf(user)} />
                  </div>
                )}
                {team.mayStaff && <IconButton label={words.drop(user)} icon={X} onClick={() => form.set('members', toSet(without(team.members, [user])))} />}
              </div>
            ))}
            <FieldGroup form={form} name="members" className="empty:hidden">
              {newUsers.length > 0 && <p className="text-xs text-fg-3">{hint}</p>}
            </FieldGroup>
          </Part>
          <Part title={t.nav.namespaces}>
            <Adder
              label={words.addNamespace}
              hint={me.admin ? words.namespaceHint : words.ownersNamespaceHint}
              error={placeRule(place)}
              known={(namespaces ?? [])
                .filter((one) => !team.rights.some(({ namespaceId }) => namespaceId === one.namespace))
                .map((one) => [one.namespace, nameOf(one.namespace)])}
              text={form.typed.place}
              onText={(text) => form.set('place', text)}
              onAdd={(text) =>
                team.rights.some((one) => one.namespaceId === placeOf(text)) ||
                setRights([...team.rights, { namespaceId: placeOf(text), config: 'r', naming: 'r' }])
              }
            />
            {team.rights.map((one) => (
              <RightsRow
                key={one.namespaceId}
                rights={one}
                title={nameOf(one.namespaceId)}
                isNew={newNamespaces.includes(one.namespaceId)}
                onChange={(next) => setRights(team.rights.flatMap((other) => (other === one ? (next ?? []) : other)))}
              />
            ))}
            {(['config', 'naming'] as const).map((kind) => (
              <FieldGroup key={kind} form={form} name={kind} className="empty:hidden">
                {form.conflicts.some((one) => one.field === kind) && <p className="font-medium">{kind === 'config' ? t.nav.configs : t.nav.services}</p>}
              </FieldGroup>
            ))}
          </Part>
          {me.admin && (
            <Part title={words.messages} hint={words.messagesHint}>
              {receivers
                .filter((one) => one.teams)
                .map((one) => (
                  <Checkbox
                    key={one.name}
                    label={`${one.name} (${t.alarms.types[one.type]})`}
                    checked={team.receivers.includes(one.name)}
                    onChange={(on) => form.set('receivers', toSet(on ? [...team.receivers, one.name] : without(team.receivers, [one.name])))}
                  />
                ))}
              {(adding || !receivers.some((one) => one.name === name)) && <CheckField form={form} name="adding" label={words.newReceiver} />}
              {adding && (
                <div className="grid gap-3 sm:grid-cols-2">
                  <SelectField form={form} name="type" label={t.alarms.type} options={Object.entries(types)} />
                  {isSigned(type) && (
                    <TextField form={form} name="secret" label={t.alarms.secret} type="password" autoComplete="new-password" placeholder={t.alarms.optional} />
                  )}
                  <TextField form={form} name="secretUrl" label="URL" hint={t.alarms.urlHint} className="sm:col-span-2" />
                </div>
              )}
              {general.length > 0 && <p className="text-xs text-fg-3 wrap-anywhere">{words.general(listed(general))}</p>}
            </Part>
          )}
        </div>
        <div role="status" className="flex flex-col gap-2 self-start rounded-lg bg-sunken p-3 text-sm wrap-anywhere md:sticky md:top-0">
          <h3 className="font-semibold">{words.outcome}</h3>
          <Sentences team={team} otherTitle={words.keptOther} />
          {team.rights
            .filter((one) => one.config === 'rp' && owns(me, one.namespaceId))
            .map(({ namespaceId: ns }) => (
              <div key={ns} className="flex flex-col items-start gap-1.5">
                {known(ns) ? <Approvers ns={ns} team={was.name} /> : <p>{t.changeRequests.approversIn(ns, words.administrators)}</p>}
                <Button writes why={!isSaved && form.why} busy={form.busy} onClick={() => save(ns)}>
                  {t.changeRequests.saveAndSetUp}
                </Button>
              </div>
            ))}
          {me.admin && told.length > 0 && <p>{words.told(listed(told))}</p>}
          {newUsers.length > 0 && <p>{words.newUsers(listed(newUsers))}</p>}
          {newNamespaces.length > 0 && <p>{words.newNamespaces(listed(newNamespaces))}</p>}
          {change.leave.length > 0 && <p>{words.leaving(listed(change.leave))}</p>}
          {orphans.length > 0 && <p className="font-medium">{words.orphans(listed(orphans))}</p>}
        </div>
      </div>
    </SaveDialog>
  );
}
