import { useQuery } from '@tanstack/react-query';
import { Bot, Ellipsis, Plus } from 'lucide-react';
import { useState } from 'react';
import { applicationsQuery } from '../../api/applications';
import type { AuthApplication } from '../../api/generated';
import { useAddress, usePaging, useTyped } from '../../app/query';
import { mayGlobal, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button, IconButton } from '../../ui/button';
import { SearchInput } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Menu, MenuItem, MenuLine } from '../../ui/menu';
import { Card } from '../../ui/page';
import { Pager } from '../../ui/pager';
import { Blank, Loaded, NoMatch, RowSkeleton } from '../../ui/states';
import { Table, type Column } from '../../ui/table';
import { Time } from '../../ui/time';
import { actionsOf, ApplicationBadges, ApplicationDetails, Permissions, type Action } from './application';
import { ApplicationForm, PermissionsForm } from './applicationform';
import { UnreachableNodes } from './clients';
import { DeleteUser } from './deleteuser';
import { EndRotation, Rotate } from './rotation';

const permissionsPerRow = 3;

interface Chosen {
  action: Action | 'delete';
  application: AuthApplication;
}

function ActionDialog({ action, application, onClose }: Chosen & { onClose: () => void }) {
  const { name } = application;
  if (action === 'edit') return <PermissionsForm application={application} onClose={onClose} />;
  if (action === 'rotate') return <Rotate name={name} onClose={onClose} />;
  if (action === 'delete') return <DeleteUser name={name} isApplication onClose={onClose} />;
  return <EndRotation name={name} end={action} onClose={onClose} />;
}

function LastUse({ application: { current, previous } }: { application: AuthApplication }) {
  const words = useT().tokens;
  const at = Math.max(current?.lastUsed ?? 0, previous?.lastUsed ?? 0);
  return at || !current ? <Time at={at} /> : words.never; // the uses of an LDAP password are not recorded
}

export function ApplicationsTab() {
  const t = useT();
  const words = t.applications;
  const [search, change] = useAddress();
  const { page: wantedPage, size, go } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const [creating, setCreating] = useState(false);
  const [chosen, choose] = useState<Chosen>();
  const query = useQuery({ ...applicationsQuery, refetchInterval: 30_000 });
  const why = !mayGlobal(useMe(), 'users', 'w') && t.errors.forbidden;
  const wanted = (search.q ?? '').toLowerCase();
  const matches = ({ name, roles, permissions }: AuthApplication) =>
    [name, ...roles, ...permissions.map(({ resource }) => resource)].some((text) => text.toLowerCase().includes(wanted));
  const columns: Column<AuthApplication>[] = [
    {
      key: 'name',
      title: t.common.name,
      width: '28%',
      narrow: 'auto',
      cell: (one) => (
        <span className="block py-1 wrap-anywhere">
          <button type="button" onClick={() => change({ app: one.name })} className={`${linkLook} text-left font-medium`}>
            {one.name}
          </button>{' '}
          <ApplicationBadges application={one} />
        </span>
      ),
    },
    { key: 'permissions', title: t.access.permissions, wide: true, cell: (one) => <Permissions application={one} limit={permissionsPerRow} /> },
    { key: 'used', title: t.tokens.used, width: '9rem', narrow: '7rem', cell: (one) => <LastUse application={one} /> },
    {
      key: 'actions',
      title: t.common.actions,
      quiet: true,
      width: '3.5rem',
      align: 'end',
      cell: (application) =>
        !why && (
          <Menu trigger={<IconButton label={t.configs.actionsOf(application.name)} icon={Ellipsis} />}>
            {actionsOf(application).map((action) => (
              <MenuItem key={action} onSelect={() => choose({ action, application })}>
                {words.actions[action]}
              </MenuItem>
            ))}
            <MenuLine />
            <MenuItem danger onSelect={() => choose({ action: 'delete', application })}>
              {t.common.delete}
            </MenuItem>
          </Menu>
        ),
    },
  ];
  return (
    <div className="flex flex-col gap-3">
      <UnreachableNodes nodes={query.data?.unreachable} />
      <Card flush>
        <div className="flex flex-wrap items-center justify-between gap-2 gutter border-b border-line py-3">
          <SearchInput data-filter label={words.find} value={q} onChange={setQ} className="w-full sm:w-80" />
          <Button writes data-key="n" look="primary" icon={Plus} why={why} onClick={() => setCreating(true)}>
            {words.create}
          </Button>
        </div>
        <Loaded query={query} shape={<RowSkeleton />}>
          {({ items }) => {
            const found = items.filter(matches);
            if (!items.length) return <Blank icon={Bot} title={words.none} text={words.noneText} />;
            if (!found.length) return <NoMatch onClear={() => change({ q: undefined, page: undefined })} />;
            const page = Math.min(wantedPage, Math.ceil(found.length / size));
            return (
              <>
                <Table label={t.nav.places.applications} rows={found.slice((page - 1) * size, page * size)} rowKey={(one) => one.name} columns={columns} />
                {found.length > size && <Pager page={page} size={size} total={found.length} onChange={go} />}
              </>
            );
          }}
        </Loaded>
      </Card>
      {creating && <ApplicationForm onClose={() => setCreating(false)} />}
      {chosen && <ActionDialog {...chosen} onClose={() => choose(undefined)} />}
      {search.app && !chosen && !creating && (
        <ApplicationDetails
          key={search.app}
          name={search.app}
          why={why}
          onAction={(action, application) => choose({ action, application })}
          onClose={() => change({ app: undefined })}
        />
      )}
    </div>
  );
}
