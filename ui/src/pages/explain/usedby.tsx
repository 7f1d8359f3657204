import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { usersQuery } from '../../api/fleet';
import type { ClientsUser } from '../../api/generated';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { ConfigLink } from '../../ui/link';
import { Card } from '../../ui/page';
import { Pager } from '../../ui/pager';
import { Loaded } from '../../ui/states';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { clientKey, ClientLink } from './parts';

/** Loads the clients that use the current config, and those that probably intend to. */
export function useUsers() {
  const { ns, group, name } = usePath();
  return useQuery({ ...usersQuery({ ns, group, dataId: name }), refetchInterval: 10_000 });
}

const few = 5;

/** Lists the first few clients of a config beside its content. */
export function UsedBy() {
  const t = useT();
  const { ns, group, name } = usePath();
  return (
    <Card title={t.why.usedBy}>
      <Loaded query={useUsers()} rows={2}>
        {({ items, misses }) => (
          <div className="flex flex-col gap-2 text-sm">
            {items.length === 0 && <p className="text-fg-2">{t.why.unused}</p>}
            <ul className="flex flex-col gap-2 empty:hidden">
              {items.slice(0, few).map((user) => (
                <li key={clientKey(user)} className="flex items-start justify-between gap-3">
                  <ClientLink client={user} />
                  <span className="text-right text-xs text-fg-2">
                    {user.listens ? t.why.listens : t.why.states.reads}
                    {user.lastRead > 0 && (
                      <span className="block">
                        <Time at={user.lastRead} />
                      </span>
                    )}
                  </span>
                </li>
              ))}
            </ul>
            {items.length > few && (
              <ConfigLink ns={ns} group={group} dataId={name} tab="listeners">
                {t.why.allUsers(items.length)}
              </ConfigLink>
            )}
            {misses.length > 0 && (
              <ConfigLink ns={ns} group={group} dataId={name} tab="listeners">
                {t.why.misses(misses.length)}
              </ConfigLink>
            )}
          </div>
        )}
      </Loaded>
    </Card>
  );
}

/** Lists the clients that have read a config but do not listen to it. */
export function Readers({ users, truncated }: { users: ClientsUser[]; truncated: boolean }) {
  const t = useT();
  const [{ page, size }, setPaging] = useState({ page: 1, size: 20 });
  return (
    <Card flush title={t.why.readers}>
      <p className="gutter pb-2 text-sm text-fg-2">
        {t.why.readersText} {truncated && t.why.truncated}
      </p>
      <Table
        label={t.why.readers}
        rows={users.slice((page - 1) * size, page * size)}
        rowKey={clientKey}
        columns={[
          { key: 'client', title: t.listeners.client, cell: (user) => <ClientLink client={user} /> },
          { key: 'reads', title: t.why.reads, width: '7rem', wide: true, align: 'end', cell: (user) => number(user.reads) },
          { key: 'last', title: t.why.lastRead, width: '9rem', cell: (user) => <Time at={user.lastRead} /> },
        ]}
      />
      {users.length > 20 && <Pager page={page} size={size} total={users.length} onChange={(next, rows) => setPaging({ page: next, size: rows })} />}
    </Card>
  );
}
