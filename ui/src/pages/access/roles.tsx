import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Plus, Shield, Unlink } from 'lucide-react';
import { useState } from 'react';
import { accessKeys, adminRole, bindRole, listRoles, maxNameLength, unbindRole } from '../../api/access';
import type { AccountsRoleView } from '../../api/generated';
import { isOutside } from '../../api/teams';
import { useAction } from '../../app/mutate';
import { useAddress, usePaging, useTyped } from '../../app/query';
import { TeamInput, UserInput, useUserNames } from '../../app/references';
import { mayGlobal, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { FormField } from '../../form/fields';
import { useForm } from '../../form/form';
import { atMost } from '../../form/rules';
import type { Pair } from '../../form/values';
import { useT } from '../../i18n';
import { Button, IconButton } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { SearchInput } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Listing } from '../../ui/listing';
import { Card } from '../../ui/page';
import { Blank } from '../../ui/states';
import { createUsers, NewUserFields, useNewUsersRule } from './newusers';
import { allOrNothing } from './steps';

function BindForm({ onClose }: { onClose: () => void }) {
  const t = useT();
  const users = useUserNames();
  const newUsersRule = useNewUsersRule();
  const newUsers = (username: string) => (username && users && !users.includes(username) && !isOutside(username) ? [username] : []);
  const form = useForm({
    initial: { role: '', username: '', passwords: [] as Pair[] },
    raw: ['passwords'],
    rules: ({ role, username, passwords }) => ({
      role: role ? atMost(role, maxNameLength) : t.access.roleMissing,
      username: !username && t.access.nameMissing,
      passwords: newUsersRule(newUsers(username), passwords),
    }),
    save: async ({ values }) => {
      await allOrNothing(async (onFailure) => {
        await createUsers(newUsers(values.username), values.passwords, onFailure);
        await bindRole(values.role, values.username);
      });
      return values;
    },
    done: ({ username, role }) => t.access.bound(username, role),
    stale: [accessKeys.all],
    then: onClose,
  });
  return (
    <SaveDialog form={form} onClose={onClose} title={t.access.bind} submit={t.common.add}>
      <FormField form={form} name="role" label={t.access.role} hint={t.access.roleText}>
        {(props) => <TeamInput {...props} {...form.bind('role')} autoFocus />}
      </FormField>
      <FormField form={form} name="username" label={t.login.user}>
        {(props) => <UserInput {...props} {...form.bind('username')} />}
      </FormField>
      <NewUserFields form={form} names={newUsers(form.values.username)} />
    </SaveDialog>
  );
}

function Unbind({ row: { role, username }, onClose }: { row: AccountsRoleView; onClose: () => void }) {
  const t = useT();
  const resigns = useMe().username === username && role === adminRole;
  const unbind = useAction({
    run: () => unbindRole(role, username),
    done: t.common.saved,
    stale: [accessKeys.all],
    // All cached permissions are outdated after giving up the administrator role.
    then: () => (resigns ? location.reload() : onClose()),
  });
  return (
    <Confirm open onClose={onClose} title={t.access.unbind(username, role)} submit={t.common.remove} busy={unbind.isPending} onConfirm={() => unbind.mutate()}>
      <p>{t.access.unbindText}</p>
      {resigns && <p>{t.access.resignText}</p>}
    </Confirm>
  );
}

export function RolesTab() {
  const t = useT();
  const me = useMe();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [user, setUser] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const [role, setRole] = useTyped(search.role ?? '', (value) => change({ role: value || undefined, page: undefined }));
  const [binding, setBinding] = useState(false);
  const [leaving, setLeaving] = useState<AccountsRoleView>();
  const query = useQuery({
    queryKey: accessKeys.roles(search.q ?? '', search.role ?? '', page, size),
    queryFn: () => listRoles(search.q ?? '', search.role ?? '', page, size),
    placeholderData: keepPreviousData,
  });
  const why = !mayGlobal(me, 'roles', 'w') && t.errors.forbidden;
  return (
    <Card flush>
      <div className="flex flex-wrap items-center gap-2 gutter border-b border-line py-3">
        <SearchInput data-filter label={t.access.findUser} value={user} onChange={setUser} className="w-full sm:w-56" />
        <SearchInput label={t.access.findRole} value={role} onChange={setRole} className="w-full sm:w-56" />
        <Button writes data-key="n" look="primary" icon={Plus} why={why} onClick={() => setBinding(true)} className="sm:ml-auto">
          {t.access.bind}
        </Button>
      </div>
      <Listing
        label={t.access.roles}
        query={query}
        rowKey={(row) => `${row.role} ${row.username}`}
        columns={[
          { key: 'role', title: t.access.role, cell: (row) => <span className="font-medium wrap-anywhere">{row.role}</span> },
          { key: 'user', title: t.login.user, width: '42%', narrow: '54%', cell: (row) => <span className="wrap-anywhere">{row.username}</span> },
          {
            key: 'rights',
            title: t.access.permissions,
            width: '10rem',
            wide: true,
            cell: (row) => (
              <Link to="/access/$name" params={{ name: 'permissions' }} search={{ q: row.role }} className={linkLook}>
                {t.access.permissionsOf}
              </Link>
            ),
          },
          {
            key: 'actions',
            title: t.common.actions,
            quiet: true,
            width: '3.5rem',
            align: 'end',
            cell: (row) => !why && <IconButton label={t.access.unbind(row.username, row.role)} icon={Unlink} onClick={() => setLeaving(row)} />,
          },
        ]}
        filtered={Boolean(search.q || search.role)}
        onClear={() => change({ q: undefined, role: undefined, page: undefined })}
        empty={<Blank icon={Shield} title={t.access.noRoles} text={t.access.noRolesText} />}
      />
      {binding && <BindForm onClose={() => setBinding(false)} />}
      {leaving && <Unbind row={leaving} onClose={() => setLeaving(undefined)} />}
    </Card>
  );
}
