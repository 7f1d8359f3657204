import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Ellipsis, Plus } from 'lucide-react';
import { useState } from 'react';
import { createNamespace, deleteNamespace, listNamespaces, namespacesKey, updateNamespace } from '../../api/core';
import type { SystemNamespaceView } from '../../api/generated';
import { getOverview, overviewKeys } from '../../api/overview';
import { useAction } from '../../app/mutate';
import { useNamespaceName, useNamespaceNames, useNamespaces } from '../../app/namespace';
import { useAddress, useTyped } from '../../app/query';
import { mayGlobal, owns, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { CheckField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { atMost } from '../../form/rules';
import { texts, useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button, IconButton } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { SearchInput } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Menu, MenuItem, MenuLine } from '../../ui/menu';
import { Card, PageHead } from '../../ui/page';
import { Loaded, NoMatch, RowSkeleton } from '../../ui/states';
import { Table } from '../../ui/table';
import { PolicyBadges, PolicyForm } from './policy';
import { SetUpApproval } from './setup';

const idPattern = /^[\w-]{0,128}$/;

const valuesOf = (one: SystemNamespaceView) => ({ id: one.namespace, name: one.namespaceShowName, desc: one.namespaceDesc ?? '', inherit: false });

async function readNamespace(id: string): Promise<SystemNamespaceView> {
  const found = (await listNamespaces()).find((one) => one.namespace === id);
  if (!found) throw new Error(texts().errors.missing);
  return found;
}

function NamespaceForm({ one, proposed = '', onClose }: { one?: SystemNamespaceView | undefined; proposed?: string; onClose: () => void }) {
  const t = useT();
  const existing = useNamespaces().data;
  const form = useForm({
    initial: one ? valuesOf(one) : { id: proposed, name: proposed, desc: '', inherit: false },
    edit: one && editing('namespace', () => readNamespace(one.namespace), valuesOf),
    rules: ({ id, name, desc }) => ({
      id: !one && (!idPattern.test(id) ? t.namespaces.badId : id !== '' && existing?.some((other) => other.namespace === id) && t.namespaces.taken),
      name: !name ? t.namespaces.nameMissing : /[@#$%^&*]/.test(name) ? t.namespaces.nameRule : atMost(name, 128),
      desc: atMost(desc, 256),
    }),
    params: { namespaceId: 'id', customNamespaceId: 'id', namespaceName: 'name', namespaceDesc: 'desc' },
    save: async ({ values: { id, name, desc, inherit } }) => {
      await (one ? updateNamespace(id, name, desc) : createNamespace(id, name, desc, inherit));
      return name;
    },
    done: (name) => (one ? t.common.saved : t.namespaces.created(name)),
    stale: [namespacesKey, overviewKeys.overview('')],
    then: onClose,
  });
  return (
    <SaveDialog form={form} onClose={onClose} title={one ? one.namespaceShowName : t.namespaces.create} submit={one ? t.common.save : t.common.create}>
      <TextField form={form} name="id" label={t.namespaces.id} hint={one ? undefined : t.namespaces.idText} autoFocus={!one} readOnly={Boolean(one)} />
      <TextField form={form} name="name" label={t.common.name} hint={t.namespaces.nameRule} autoFocus={Boolean(one)} required />
      <TextField form={form} name="desc" label={t.common.description} />
      {!one && <CheckField form={form} name="inherit" label={t.namespaces.inherit} hint={t.namespaces.inheritText} />}
    </SaveDialog>
  );
}

function Remove({ one, onClose }: { one: SystemNamespaceView; onClose: () => void }) {
  const t = useT();
  const name = useNamespaceName(one.namespace);
  const { data } = useQuery({ queryKey: overviewKeys.overview(one.namespace), queryFn: () => getOverview(one.namespace) });
  const action = useAction({
    run: () => deleteNamespace(one.namespace),
    done: t.namespaces.deleted(name),
    stale: [namespacesKey],
    then: onClose,
  });
  const configs = data?.tiles.configs?.total ?? one.configCount;
  const services = data?.tiles.services?.total ?? 0;
  return (
    <Confirm
      open
      onClose={onClose}
      title={t.namespaces.deleteTitle(name)}
      submit={t.common.delete}
      busy={action.isPending}
      type={one.namespace}
      onConfirm={() => action.mutate()}
    >
      <p className={configs || services ? 'font-medium text-bad' : ''}>{t.namespaces.holds(configs, services)}</p>
      {(configs > 0 || services > 0) && <p className="text-fg-2">{t.namespaces.deleteText}</p>}
    </Confirm>
  );
}

/** Lists and manages the namespaces. */
export function NamespacesPage() {
  const t = useT();
  const me = useMe();
  const [search, change] = useAddress();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined }));
  const [edited, setEdited] = useState<SystemNamespaceView | 'new'>();
  const [ruled, setRuled] = useState<SystemNamespaceView>();
  const [removing, setRemoving] = useState<SystemNamespaceView>();
  const query = useNamespaces();
  const nameOf = useNamespaceNames();
  const writes = mayGlobal(me, 'namespaces', 'w');
  const wanted = (search.q ?? '').toLowerCase();
  return (
    <>
      <PageHead
        title={t.nav.namespaces}
        text={t.namespaces.text}
        actions={
          <>
            <SetUpApproval />
            <Button writes data-key="n" look="primary" icon={Plus} why={!writes && t.errors.forbidden} onClick={() => setEdited('new')}>
              {t.namespaces.create}
            </Button>
          </>
        }
      />
      <Card flush>
        <div className="gutter border-b border-line py-3">
          <SearchInput data-filter label={t.nav.findNamespace} value={q} onChange={setQ} className="w-full sm:w-72" />
        </div>
        <Loaded query={query} shape={<RowSkeleton />}>
          {(all) => {
            const rows = all.filter((one) => !wanted || `${one.namespace} ${one.namespaceShowName} ${one.namespaceDesc ?? ''}`.toLowerCase().includes(wanted));
            if (!rows.length) return <NoMatch onClear={() => change({ q: undefined })} />;
            return (
              <Table
                label={t.nav.namespaces}
                rows={rows}
                rowKey={(one) => one.namespace}
                columns={[
                  {
                    key: 'name',
                    title: t.common.name,
                    cell: (one) => (
                      <Link to="/ns/$ns/configs" params={{ ns: one.namespace || 'public' }} className={`${linkLook} block min-w-24 font-medium wrap-anywhere`}>
                        {one.namespaceShowName}
                      </Link>
                    ),
                  },
                  {
                    key: 'id',
                    title: t.namespaces.id,
                    width: '17%',
                    narrow: '26%',
                    cell: (one) => <span className="font-mono text-xs wrap-anywhere">{one.namespace}</span>,
                  },
                  {
                    key: 'desc',
                    title: t.common.description,
                    width: '22%',
                    wide: true,
                    cell: (one) => <span className="line-clamp-2 wrap-anywhere">{one.namespaceDesc}</span>,
                  },
                  { key: 'policy', title: t.policy.policy, width: '22%', narrow: '1%', cell: (one) => <PolicyBadges one={one} /> },
                  { key: 'configs', title: t.nav.configs, width: '6rem', narrow: '1%', align: 'end', cell: (one) => number(one.configCount) },
                  {
                    key: 'actions',
                    title: t.common.actions,
                    quiet: true,
                    width: '3.5rem',
                    align: 'end',
                    cell: (one) =>
                      owns(me, one.namespace || 'public') && (
                        <Menu trigger={<IconButton label={t.configs.actionsOf(nameOf(one.namespace))} icon={Ellipsis} />}>
                          <MenuItem onSelect={() => setRuled(one)}>{t.policy.set}</MenuItem>
                          {writes && one.type !== 0 && (
                            <>
                              <MenuItem onSelect={() => setEdited(one)}>{t.common.edit}</MenuItem>
                              <MenuLine />
                              <MenuItem danger onSelect={() => setRemoving(one)}>
                                {t.common.delete}
                              </MenuItem>
                            </>
                          )}
                        </Menu>
                      ),
                  },
                ]}
              />
            );
          }}
        </Loaded>
      </Card>
      {edited && <NamespaceForm one={edited === 'new' ? undefined : edited} onClose={() => setEdited(undefined)} />}
      {search.create && writes && <NamespaceForm key={search.create} proposed={search.create} onClose={() => change({ create: undefined })} />}
      {ruled && <PolicyForm ns={ruled.namespace || 'public'} onClose={() => setRuled(undefined)} />}
      {removing && <Remove one={removing} onClose={() => setRemoving(undefined)} />}
    </>
  );
}
