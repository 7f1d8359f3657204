import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Bot, KeyRound, Plus, ShieldCheck, Trash2, UserCog, Users } from 'lucide-react';
import { useState } from 'react';
import { accessKeys, createUser, listUsers, maxNameLength, resetPassword } from '../../api/access';
import type { AccountsUserView, AuthLoginAccount } from '../../api/generated';
import { loginPolicyQuery } from '../../api/loginpolicy';
import { isOutside } from '../../api/teams';
import { NewPasswordFields, usePasswordRules } from '../../app/password';
import { useAddress, usePaging, useTyped } from '../../app/query';
import { useUserNames } from '../../app/references';
import { mayGlobal, useMe } from '../../app/server';
import { ofProvider } from '../../app/sso';
import { SaveDialog } from '../../form/dialog';
import { TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { atMost } from '../../form/rules';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Button, IconButton } from '../../ui/button';
import { SearchInput } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Listing } from '../../ui/listing';
import { Card } from '../../ui/page';
import { Blank } from '../../ui/states';
import { Badge } from '../../ui/status';
import { ApplicationForm } from './applicationform';
import { DeleteUser } from './deleteuser';
import { UserRights } from './explain';
import { PasswordImpact } from './passwordimpact';
import { AccountBadge, AccountTypeDialog, LockedAccounts, PolicyDialog } from './policy';

function UserForm({ name, onClose }: { name?: string; onClose: () => void }) {
  const t = useT();
  const { newPasswordRules } = usePasswordRules();
  const users = useUserNames();
  const nameRule = (username: string) =>
    !username ? t.access.nameMissing : users?.includes(username) ? t.access.userTaken(username) : atMost(username, maxNameLength);
  const form = useForm({
    initial: { username: name ?? '', password: '', again: '' },
    raw: ['password', 'again'],
    rules: (values) => ({ username: !name && nameRule(values.username), ...newPasswordRules(values) }),
    params: { newPassword: 'password' },
    save: ({ values: { username, password } }) => (name ? resetPassword : createUser)(username, password).then(() => username),
    done: name ? t.access.passwordReset : t.access.userCreated,
    stale: [accessKeys.all],
    then: onClose,
  });
  return (
    <SaveDialog
      form={form}
      onClose={onClose}
      title={name ? t.access.resetTitle(name) : t.access.createUser}
      description={name && t.access.resetText}
      submit={name ? t.common.save : t.common.create}
    >
      {!name && <TextField form={form} name="username" label={t.login.user} autoFocus required />}
      <NewPasswordFields form={form} />
      {name && <PasswordImpact user={name} />}
    </SaveDialog>
  );
}

function UserName({ user, account, now }: { user: AccountsUserView; account: AuthLoginAccount; now: number }) {
  const t = useT();
  return (
    <span className="block min-w-32 font-medium wrap-anywhere">
      {user.username} <AccountBadge account={account} now={now} />
      {user.disabled && <Badge level="warn">{t.access.disabled}</Badge>}
      {user.groups && (
        <span className="line-clamp-3 text-xs font-normal text-fg-2">{t.access.groups(user.groups.map((group) => `GROUP_${group}`).join(', '))}</span>
      )}
    </span>
  );
}

export function UsersTab() {
  const t = useT();
  const me = useMe();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const [dialog, setDialog] = useState<{ kind: 'create' | 'policy' } | { kind: 'type' | 'convert' | 'reset' | 'delete'; name: string }>();
  const query = useQuery({
    queryKey: accessKeys.users(search.q ?? '', page, size),
    queryFn: () => listUsers(search.q ?? '', page, size),
    placeholderData: keepPreviousData,
  });
  const policy = useQuery({ ...loginPolicyQuery, refetchInterval: ({ state }) => (state.data?.rules.maxFailures ? 15_000 : false) });
  const accountOf = (username: string): AuthLoginAccount => {
    const stored = username.startsWith('LDAP_') ? `LDAP_${username.slice(5).toLowerCase()}` : username;
    return policy.data?.accounts.find((account) => account.username === stored) ?? { username };
  };
  const isApplication = (username: string) => accountOf(username).type === 'application';
  const close = () => setDialog(undefined);
  const why = !mayGlobal(me, 'users', 'w') && t.errors.forbidden;
  return (
    <Card flush>
      <div className="flex flex-wrap items-center justify-between gap-2 gutter border-b border-line py-3">
        <SearchInput data-filter label={t.access.findUser} value={q} onChange={setQ} className="w-full sm:w-72" />
        <Button
          icon={ShieldCheck}
          why={why || (policy.isError && errorText(policy.error))}
          className="sm:ml-auto"
          onClick={() => setDialog({ kind: 'policy' })}
        >
          {t.loginPolicy.title}
        </Button>
        <Button writes data-key="n" look="primary" icon={Plus} why={why} onClick={() => setDialog({ kind: 'create' })}>
          {t.access.createUser}
        </Button>
      </div>
      <LockedAccounts accounts={policy.data?.accounts ?? []} why={why} />
      <Listing
        label={t.access.users}
        query={query}
        rowKey={(row) => row.username}
        columns={[
          { key: 'name', title: t.login.user, cell: (row) => <UserName user={row} account={accountOf(row.username)} now={policy.dataUpdatedAt} /> },
          {
            key: 'roles',
            title: t.access.roles,
            width: '10rem',
            wide: true,
            cell: (row) => (
              <Link to="/access/$name" params={{ name: 'roles' }} search={{ q: row.username }} className={`${linkLook} whitespace-nowrap`}>
                {t.access.rolesOf}
              </Link>
            ),
          },
          {
            key: 'explain',
            title: t.access.permissions,
            width: '12rem',
            narrow: '30%',
            cell: (row) => (
              <button type="button" onClick={() => change({ user: row.username })} className={`${linkLook} text-left`}>
                {t.access.explainOf}
              </button>
            ),
          },
          {
            key: 'actions',
            title: t.common.actions,
            quiet: true,
            width: '10rem',
            narrow: '5.5rem',
            align: 'end',
            cell: (row) =>
              !why && (
                <span className="inline-flex flex-wrap justify-end">
                  {policy.data && !ofProvider(row.username) && row.username !== me.username && !isApplication(row.username) && (
                    <IconButton label={t.applications.fromUser(row.username)} icon={Bot} onClick={() => setDialog({ kind: 'convert', name: row.username })} />
                  )}
                  {!ofProvider(row.username) && (
                    <IconButton label={t.loginPolicy.typeOf(row.username)} icon={UserCog} onClick={() => setDialog({ kind: 'type', name: row.username })} />
                  )}
                  {!isOutside(row.username) && (
                    <IconButton label={t.access.resetTitle(row.username)} icon={KeyRound} onClick={() => setDialog({ kind: 'reset', name: row.username })} />
                  )}
                  <IconButton
                    label={t.access.deleteUser(row.username)}
                    icon={Trash2}
                    disabled={row.username === me.username}
                    onClick={() => setDialog({ kind: 'delete', name: row.username })}
                  />
                </span>
              ),
          },
        ]}
        filtered={Boolean(search.q)}
        onClear={() => change({ q: undefined, page: undefined })}
        empty={<Blank icon={Users} title={t.access.noUsers} />}
      />
      {search.user && (
        <UserRights
          key={search.user}
          user={search.user}
          isApplication={isApplication(search.user)}
          row={query.data?.pageItems.find((row) => row.username === search.user)}
          onClose={() => change({ user: undefined })}
        />
      )}
      {dialog?.kind === 'policy' && policy.data && <PolicyDialog policy={policy.data} onClose={close} />}
      {dialog?.kind === 'type' && policy.data && <AccountTypeDialog policy={policy.data} account={accountOf(dialog.name)} onClose={close} />}
      {dialog?.kind === 'create' && <UserForm onClose={close} />}
      {dialog?.kind === 'convert' && <ApplicationForm user={dialog.name} onClose={close} />}
      {dialog?.kind === 'reset' && <UserForm name={dialog.name} onClose={close} />}
      {dialog?.kind === 'delete' && (
        <DeleteUser
          name={dialog.name}
          groups={query.data?.pageItems.find((row) => row.username === dialog.name)?.groups}
          isApplication={isApplication(dialog.name)}
          onClose={close}
        />
      )}
    </Card>
  );
}
