import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { KeyRound, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { accessKeys, countUsersOf, grant, listPermissions, revoke } from '../../api/access';
import type { AccountsGrantView } from '../../api/generated';
import { useAction } from '../../app/mutate';
import { useAddress, usePaging, useTyped } from '../../app/query';
import { NamespaceSelect, ServiceInput, TeamInput } from '../../app/references';
import { mayGlobal, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { FormField, SelectField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { Button, IconButton } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { Dialog } from '../../ui/dialog';
import { Input, SearchInput } from '../../ui/field';
import { Listing } from '../../ui/listing';
import { Card } from '../../ui/page';
import { Blank } from '../../ui/states';
import { Badge } from '../../ui/status';
import { ResourceNamespace } from './resource';
import { NeverMatches } from './warning';

const star = '*';

const blank = { role: '', ns: 'public', group: star, kind: star, name: star, action: 'r' };

// MCP servers have no group of their own.
const resourceOf = ({ ns, group, kind, name }: typeof blank) => `${ns}:${(kind !== 'ai' && group) || star}:${kind === star ? star : `${kind}/${name || star}`}`;

function GrantForm({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [warning, setWarning] = useState('');
  const form = useForm({
    initial: blank,
    rules: ({ role }) => ({ role: !role && t.access.roleMissing }),
    save: async ({ values }) => ({ ...values, warning: await grant({ ...values, resource: resourceOf(values) }) }),
    done: (granted) => (granted.warning ? '' : t.access.granted(granted.role, resourceOf(granted))),
    stale: [accessKeys.all],
    then: (granted) => (granted.warning ? setWarning(granted.warning) : onClose()),
  });
  const { role, ns, kind, action } = form.values;
  const resource = resourceOf(form.values);
  if (warning) {
    return (
      <Dialog
        open
        onClose={onClose}
        title={t.access.grant}
        description={t.access.granted(role, resource)}
        footer={
          <Button look="primary" onClick={onClose}>
            {t.common.close}
          </Button>
        }
      >
        <NeverMatches warning={warning} />
      </Dialog>
    );
  }
  return (
    <SaveDialog form={form} onClose={onClose} size="medium" title={t.access.grant} submit={t.common.add}>
      <div className="grid gap-4 sm:grid-cols-2">
        <FormField form={form} name="role" label={t.access.role} hint={t.access.roleFirst}>
          {(props) => <TeamInput {...props} {...form.bind('role')} autoFocus />}
        </FormField>
        <SelectField
          form={form}
          name="action"
          label={t.access.action}
          hint={action === 'w' && t.access.writeOnlyText}
          options={(['r', 'rw', 'w'] as const).map((key) => [key, t.access.actions[key]])}
        />
        <FormField form={form} name="ns" label={t.common.namespace}>
          {(props) => <NamespaceSelect {...props} {...form.bind('ns')} />}
        </FormField>
        <FormField form={form} name="group" label={t.common.group} hint={t.access.starText}>
          {(props) => <Input {...props} {...form.bind('group')} {...(kind === 'ai' && { disabled: true, value: star })} />}
        </FormField>
        <SelectField
          form={form}
          name="kind"
          label={t.access.kind}
          hint={kind === 'discovery' && t.access.discoveryText}
          options={[
            [star, t.common.all],
            ['config', t.samples.config],
            ['naming', t.samples.service],
            ['discovery', t.access.discovery],
            ['ai', t.mcp.kind],
            ['reveal', t.secrets.kind],
          ]}
        />
        <FormField form={form} name="name" label={t.common.name} hint={t.access.starText}>
          {(props) =>
            kind === 'naming' ? (
              <ServiceInput {...props} {...form.bind('name')} ns={ns} />
            ) : (
              <Input {...props} {...form.bind('name')} disabled={kind === star} />
            )
          }
        </FormField>
      </div>
      <p className="rounded-md bg-sunken px-3 py-2 font-mono text-xs wrap-anywhere">{resource}</p>
    </SaveDialog>
  );
}

function UsersOfRole({ role }: { role: string }) {
  const t = useT();
  const { data: count } = useQuery({ queryKey: [...accessKeys.all, 'user count', role], queryFn: () => countUsersOf(role), gcTime: 0 });
  return (
    <p>
      {t.access.revokeText} {count !== undefined && t.access.usersOfRole(count)}
    </p>
  );
}

export function PermissionsTab() {
  const t = useT();
  const me = useMe();
  const [search, change] = useAddress();
  const { page, size } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const [granting, setGranting] = useState(false);
  const [taking, setTaking] = useState<AccountsGrantView>();
  const query = useQuery({
    queryKey: accessKeys.permissions(search.q ?? '', page, size),
    queryFn: () => listPermissions(search.q ?? '', page, size),
    placeholderData: keepPreviousData,
  });
  const take = useAction({ run: (row: AccountsGrantView) => revoke(row), done: t.common.saved, stale: [accessKeys.all], then: () => setTaking(undefined) });
  const why = !mayGlobal(me, 'permissions', 'w') && t.errors.forbidden;
  return (
    <Card flush>
      <div className="flex flex-wrap items-center justify-between gap-2 gutter border-b border-line py-3">
        <SearchInput data-filter label={t.access.findRole} value={q} onChange={setQ} className="w-full sm:w-72" />
        <Button writes data-key="n" look="primary" icon={Plus} why={why} onClick={() => setGranting(true)}>
          {t.access.grant}
        </Button>
      </div>
      <Listing
        label={t.access.permissions}
        query={query}
        rowKey={(row) => `${row.role} ${row.resource} ${row.action}`}
        columns={[
          { key: 'role', title: t.access.role, width: '26%', cell: (row) => <span className="block min-w-16 font-medium wrap-anywhere">{row.role}</span> },
          {
            key: 'resource',
            title: t.access.resource,
            cell: (row) => (
              <>
                <span className="block min-w-28 font-mono text-xs wrap-anywhere">{row.resource}</span>
                <ResourceNamespace resource={row.resource} />
                {row.warning && <NeverMatches warning={row.warning} />}
              </>
            ),
          },
          {
            key: 'action',
            title: t.access.action,
            width: '10rem',
            cell: (row) => <Badge level={row.action.includes('w') ? 'info' : 'unknown'}>{t.access.actions[row.action as 'r'] ?? row.action}</Badge>,
          },
          {
            key: 'actions',
            title: t.common.actions,
            quiet: true,
            width: '3.5rem',
            align: 'end',
            cell: (row) => !why && <IconButton label={t.access.revoke(row.role, row.resource)} icon={Trash2} onClick={() => setTaking(row)} />,
          },
        ]}
        filtered={Boolean(search.q)}
        onClear={() => change({ q: undefined, page: undefined })}
        empty={<Blank icon={KeyRound} title={t.access.noPermissions} text={t.access.noPermissionsText} />}
      />
      {granting && <GrantForm onClose={() => setGranting(false)} />}
      {taking && (
        <Confirm
          open
          onClose={() => setTaking(undefined)}
          title={t.access.revoke(taking.role, taking.resource)}
          submit={t.common.remove}
          busy={take.isPending}
          onConfirm={() => take.mutate(taking)}
        >
          <UsersOfRole role={taking.role} />
        </Confirm>
      )}
    </Card>
  );
}
