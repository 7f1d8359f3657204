import { useInfiniteQuery, useQuery } from '@tanstack/react-query';
import { Link, useNavigate } from '@tanstack/react-router';
import { Trash2 } from 'lucide-react';
import { useEffect, useState } from 'react';
import { configKeys, currentIn, getVersion, listRecycle, restore } from '../../api/config';
import type { ConfigRelease } from '../../api/generated';
import { useNamespaceNames } from '../../app/namespace';
import { usePreviewedWrite } from '../../app/preview';
import { useAddress, useTyped } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { Button } from '../../ui/button';
import { CodeView } from '../../ui/code/lazy';
import { SearchInput } from '../../ui/field';
import { Card } from '../../ui/page';
import { Blank, Loaded, NoMatch, RowSkeleton, Strip, UnlessDenied } from '../../ui/states';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { ShowOlder } from './older';
import { PreviewDialog } from '../preview/preview';

function BringBack({ ns, version, onClose }: { ns: string; version: ConfigRelease; onClose: () => void }) {
  const t = useT();
  const me = useMe();
  const navigate = useNavigate();
  const at = { ns, group: version.groupName ?? '', dataId: version.dataId ?? '' };
  const writable = may(me, ns, 'config', 'w');
  const query = useQuery({ queryKey: configKeys.version(at, version.nid), queryFn: () => getVersion(at, version.nid), enabled: !writable });
  const [existing, setExisting] = useState<string>(); // the MD5 of a new config with the same name
  const onConflict = (error: unknown) => {
    const now = currentIn(error);
    if (now) setExisting(now.exists ? now.md5 : undefined);
    return Boolean(now);
  };
  const write = usePreviewedWrite(ns, writable ? restore(at, version.nid, existing ?? 'absent') : undefined, {
    done: t.recycle.done(at.dataId),
    stale: [['recycle'], ['configs', ns]],
    then: () => void navigate({ to: '/ns/$ns/configs/$group/$name', params: { ns, group: at.group, name: at.dataId } }),
    fail: onConflict,
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: each error is handled once, not on every render.
  useEffect(() => void onConflict(write.preview.error), [write.preview.error]);
  return (
    <PreviewDialog
      write={write}
      onClose={onClose}
      title={at.dataId}
      description={at.group}
      danger={Boolean(existing)}
      submit={existing ? t.recycle.replace : t.recycle.restore}
      why={!writable && t.configs.mayNot}
    >
      {existing && (
        <Strip
          action={
            <Link to="/ns/$ns/configs/$group/$name" params={{ ns, group: at.group, name: at.dataId }} className="font-medium underline">
              {t.recycle.openNew}
            </Link>
          }
        >
          {t.recycle.collision}
        </Strip>
      )}
      {!writable && (
        <Loaded query={query}>
          {(full) => (
            <CodeView
              text={full.previous ?? full.content ?? ''}
              type={full.type || 'text'}
              label={t.config.contentOf(at.dataId)}
              hidden={settings.get().secrets ? t.config.secret : undefined}
              className="h-[50vh] overflow-hidden rounded-lg border border-line"
            />
          )}
        </Loaded>
      )}
    </PreviewDialog>
  );
}

/** Lists deleted configs, which can be restored until their history is purged. */
export function DeletedConfigs() {
  const t = useT();
  const me = useMe();
  const nameOf = useNamespaceNames();
  const [search, change] = useAddress();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined }));
  const of = search.ns ?? '';
  const [chosen, setChosen] = useState<ConfigRelease>();
  const query = useInfiniteQuery({
    queryKey: configKeys.recycle(of, search.q ?? ''),
    queryFn: ({ pageParam }) => listRecycle(of, search.q ?? '', pageParam),
    initialPageParam: '',
    getNextPageParam: (last) => last.next || undefined,
  });
  return (
    <>
      <Card flush>
        <div className="gutter flex flex-wrap gap-x-4 gap-y-2 border-b border-line py-3">
          <SearchInput data-filter label={t.configs.find} value={q} onChange={setQ} className="w-full sm:w-80" />
        </div>
        <Loaded query={query} shape={<RowSkeleton />}>
          {(data) => {
            const rows = data.pages.flatMap((page) => page.items ?? []);
            if (!rows.length && query.hasNextPage) return <ShowOlder query={query} />;
            if (!rows.length)
              return search.q ? (
                <NoMatch onClear={() => change({ q: undefined })} />
              ) : (
                <UnlessDenied kind="config" of={of} everywhere={!of}>
                  <Blank icon={Trash2} title={t.recycle.none} text={t.recycle.noneText} />
                </UnlessDenied>
              );
            return (
              <>
                <Table
                  label={t.nav.places.recycle}
                  rows={rows}
                  rowKey={(row) => row.nid}
                  columns={[
                    {
                      key: 'dataId',
                      title: t.configs.dataId,
                      cell: (row) => (
                        <div className="min-w-28">
                          <span className="block font-medium wrap-anywhere">{row.dataId}</span>
                          <span className="block text-xs wrap-anywhere text-fg-3 md:hidden">
                            {!of && `${nameOf(row.namespaceId)} › `}
                            {row.groupName}
                          </span>
                        </div>
                      ),
                    },
                    {
                      key: 'group',
                      title: t.common.group,
                      width: '24%',
                      wide: true,
                      cell: (row) => (
                        <span className="wrap-anywhere">
                          {!of && `${nameOf(row.namespaceId)} › `}
                          {row.groupName}
                        </span>
                      ),
                    },
                    { key: 'at', title: t.recycle.removed, width: '9rem', narrow: '1%', cell: (row) => <Time at={row.at} /> },
                    { key: 'user', title: t.recycle.by, width: '16%', wide: true, cell: (row) => row.user || row.address || '–' },
                    {
                      key: 'actions',
                      title: t.common.actions,
                      quiet: true,
                      width: '8rem',
                      align: 'end',
                      cell: (row) => (
                        <Button className="h-7" onClick={() => setChosen(row)}>
                          {may(me, row.namespaceId || of || 'public', 'config', 'w') ? `${t.recycle.restore}…` : t.common.open}
                        </Button>
                      ),
                    },
                  ]}
                />
                <ShowOlder query={query} />
              </>
            );
          }}
        </Loaded>
      </Card>
      {chosen && <BringBack ns={chosen.namespaceId || of || 'public'} version={chosen} onClose={() => setChosen(undefined)} />}
    </>
  );
}
