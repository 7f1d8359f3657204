import { useQuery } from '@tanstack/react-query';
import { X } from 'lucide-react';
import { useRef, useState } from 'react';
import { accessKeys } from '../../api/access';
import { namespacesKey } from '../../api/core';
import { alarmsKey, receiversQuery } from '../../api/reliability';
import { isOutside, saveTeam, teamsQuery, userNamesQuery, type Level, type Rights, type Team, type TeamChange } from '../../api/teams';
import { useAction } from '../../app/mutate';
import { useNamespaceNames, useNamespaces } from '../../app/namespace';
import { usePasswordRules } from '../../app/password';
import { useAddress } from '../../app/query';
import { owned, owns, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { Button, IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { FormDialog } from '../../ui/dialog';
import { Field, Input, Password, Select } from '../../ui/field';
import { Badge } from '../../ui/status';
import { useDraft } from '../alarms/draft';
import { Refusal } from '../dns/write';
import { Approvers } from '../namespaces/approval';
import { Adder, LevelOptions, Part } from './teamparts';
import { listed, Sentences, useTeamTitles } from './teamsentences';

const blank: Team = { name: '', admin: false, members: [], rights: [], other: [], receivers: [], mayStaff: true };

const without = (all: string[], some: string[]) => all.filter((one) => !some.includes(one));

/** Returns only the differences, so that concurrent changes by other users are preserved. */
function difference(was: Team, now: Team): Omit<TeamChange, 'passwords' | 'newNamespaces'> {
  const of = (team: Team, id: string): Rights => team.rights.find((one) => one.namespaceId === id) ?? { namespaceId: id, config: '', naming: '' };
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

function RightsRow({ rights, title, isNew, onChange }: { rights: Rights; title: string; isNew: boolean; onChange: (next?: Rights) => void }) {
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
export function TeamForm({ old, onClose }: { old?: Team; onClose: () => void }) {
  const t = useT();
  const words = t.teams;
  const { hint, weak } = usePasswordRules();
  const teams = useQuery(teamsQuery);
  const me = useMe();
  const users = useQuery({ ...userNamesQuery, enabled: me.admin }).data;
  const nameOf = useNamespaceNames();
  const namespaces = useNamespaces().data?.filter((one) => owns(me, one.namespace || 'public'));
  const receivers = useQuery({ ...receiversQuery, enabled: me.admin }).data ?? [];
  const titleOf = useTeamTitles();
  const [, changeAddress] = useAddress();
  const approval = useRef<string>(undefined); // the namespace whose policy opens after saving
  const prefixes = owned(me).map((ns) => `${ns}/`);
  const [was, setWas] = useState(old ?? blank);
  const [team, setTeam] = useState(was);
  const [passwords, setPasswords] = useState(new Map<string, string>());
  const [member, setMember] = useState('');
  const [place, setPlace] = useState('');
  const [adding, setAdding] = useState(false);
  const { draft, line, choice } = useDraft({ type: 'webhook', secretUrl: '', secret: '' });
  const edit = (part: Partial<Team>) => setTeam({ ...team, ...part });

  const name = team.name.trim();
  const change = difference(was, team);
  const known = (id: string) => namespaces?.find((one) => (one.namespace || 'public') === id);
  const newUsers = change.join.filter((user) => users && !users.includes(user) && !isOutside(user));
  const newNamespaces = change.rights.filter((one) => namespaces && !known(one.namespaceId) && (one.config || one.naming)).map((one) => one.namespaceId);
  const orphans = change.untell.filter((one) => receivers.find((receiver) => receiver.name === one)?.teams?.every((other) => other === name));
  const general = receivers.filter((one) => !one.teams).map((one) => one.name);
  const told = [...new Set([...team.receivers, ...(adding ? [name || '…'] : [])])];
  const signs = draft.type !== 'wecom' && draft.type !== 'slack';
  const action = useAction({
    run: () =>
      saveTeam(
        name,
        { ...change, newNamespaces, passwords: Object.fromEntries(newUsers.map((user) => [user, passwords.get(user) ?? ''])) },
        adding ? { ...draft, ...(!signs && { secret: '' }), language: settings.get().language === 'zh' ? 'zh' : 'en' } : {},
      ),
    done: words.saved(titleOf(name)),
    stale: [accessKeys.all, namespacesKey, alarmsKey],
    then: () => {
      onClose();
      if (approval.current) changeAddress({ approval: approval.current });
    },
    fail: () => {
      // The save may have partly succeeded, so base the next attempt on the current state.
      void teams.refetch().then(({ data }) => setWas(data?.find((one) => one.name === name) ?? was));
      return true;
    },
  });

  const save = (setUp?: string) => {
    approval.current = setUp;
    action.mutate();
  };
  const placeOf = (text: string) => (known(text) ? text : (namespaces?.find((one) => one.namespaceShowName === text)?.namespace ?? text));
  const badId =
    place.trim() !== '' &&
    !known(placeOf(place.trim())) &&
    (me.admin ? !/^[\w-]{1,128}$/.test(place.trim()) && t.namespaces.badId : namespaces !== undefined && words.notOwned);
  const misnamed = !old && !me.admin && !prefixes.some((prefix) => name.startsWith(prefix)) && words.prefixed(prefixes[0] ?? '');
  const taken = name !== was.name && !action.isPending && teams.data?.some((one) => one.name.toLowerCase() === name.toLowerCase()) && words.taken;
  const unsafe = newUsers.find((user) => weak(passwords.get(user) ?? ''));
  const typed = member.trim() || place.trim();
  const why =
    (!name && words.nameMissing) ||
    taken ||
    misnamed ||
    (typed && words.pending(typed)) ||
    (team.mayStaff && !team.members.length && words.memberMissing) ||
    (unsafe && words.passwordMissing(unsafe, weak(passwords.get(unsafe) ?? ''))) ||
    (adding && !draft.secretUrl && words.urlMissing);
  const { mail: _, ...types } = t.alarms.types;
  return (
    <FormDialog
      open
      size="large"
      sticky={team !== (old ?? blank) || adding}
      onClose={onClose}
      title={old ? words.through(titleOf(old.name)) : words.create}
      submit={t.common.save}
      why={why}
      busy={action.isPending}
      onSubmit={() => save()}
    >
      <div className="grid gap-5 md:grid-cols-[minmax(0,1fr)_17rem]">
        <div className="flex min-w-0 flex-col gap-5">
          {!old && (
            <Field label={t.common.name} hint={misnamed} error={taken}>
              {(props) => (
                <Input
                  {...props}
                  autoFocus
                  maxLength={50}
                  readOnly={was !== blank}
                  value={team.name}
                  onChange={(event) => edit({ name: event.target.value })}
                />
              )}
            </Field>
          )}
          <Part title={words.members}>
            {!team.mayStaff && <p className="text-xs text-fg-3">{words.staffedByAdmins}</p>}
            {team.mayStaff && (
              <Adder
                label={words.addMember}
                hint={me.admin ? words.memberHint : words.ownersMemberHint}
                known={without(users ?? [], team.members).map((user) => [user, ''])}
                text={member}
                onText={setMember}
                onAdd={(user) => edit({ members: [...new Set([...team.members, user])] })}
              />
            )}
            {team.members.map((user) => (
              <div key={user} className="flex items-center gap-2">
                <span className="min-w-0 flex-1 font-medium wrap-anywhere">
                  {user} {newUsers.includes(user) && <Badge level="info">{words.newUser}</Badge>}
                </span>
                {newUsers.includes(user) && (
                  <div className="w-40 sm:w-78">
                    <Password
                      aria-label={words.passwordOf(user)}
                      placeholder={words.passwordOf(user)}
                      autoComplete="new-password"
                      value={passwords.get(user) ?? ''}
                      onChange={(event) => setPasswords(new Map(passwords).set(user, event.target.value))}
                    />
                  </div>
                )}
                {team.mayStaff && <IconButton label={words.drop(user)} icon={X} onClick={() => edit({ members: without(team.members, [user]) })} />}
              </div>
            ))}
            {unsafe && <p className="text-xs text-fg-3">{hint}</p>}
          </Part>
          <Part title={t.nav.namespaces}>
            <Adder
              label={words.addNamespace}
              hint={me.admin ? words.namespaceHint : words.ownersNamespaceHint}
              error={badId}
              known={(namespaces ?? [])
                .filter((one) => !team.rights.some(({ namespaceId }) => namespaceId === one.namespace))
                .map((one) => [one.namespace, one.namespaceShowName])}
              text={place}
              onText={setPlace}
              onAdd={(text) =>
                team.rights.some((one) => one.namespaceId === placeOf(text)) ||
                edit({ rights: [...team.rights, { namespaceId: placeOf(text), config: 'r', naming: 'r' }] })
              }
            />
            {team.rights.map((one) => (
              <RightsRow
                key={one.namespaceId}
                rights={one}
                title={nameOf(one.namespaceId)}
                isNew={newNamespaces.includes(one.namespaceId)}
                onChange={(next) => edit({ rights: team.rights.flatMap((other) => (other === one ? (next ?? []) : other)) })}
              />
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
                    onChange={(on) => edit({ receivers: on ? [...team.receivers, one.name] : without(team.receivers, [one.name]) })}
                  />
                ))}
              {(adding || !receivers.some((one) => one.name === name)) && <Checkbox label={words.newReceiver} checked={adding} onChange={setAdding} />}
              {adding && (
                <div className="grid gap-3 sm:grid-cols-2">
                  {choice('type', t.alarms.type, types)}
                  {signs && line('secret', t.alarms.secret, false, { type: 'password', autoComplete: 'new-password', placeholder: t.alarms.optional })}
                  <div className="sm:col-span-2">{line('secretUrl', 'URL', t.alarms.urlHint)}</div>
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
                <Button writes why={why} busy={action.isPending} onClick={() => save(ns)}>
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
      <Refusal error={action.error} />
    </FormDialog>
  );
}
