import { useQuery } from '@tanstack/react-query';
import { Bot, CalendarPlus, KeyRound, Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import type { AccountsTokenView } from '../../api/generated';
import { revokeToken, tokenKey, tokensQuery } from '../../api/tokens';
import { useAction } from '../../app/mutate';
import { useAddress, usePaging, useTyped } from '../../app/query';
import { mayGlobal, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button, IconButton } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { SearchInput } from '../../ui/field';
import { Card } from '../../ui/page';
import { Pager } from '../../ui/pager';
import { Blank, Loaded, NoMatch, RowSkeleton } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { ApplicationForm } from './applicationform';
import { lineOf, PermissionText } from './scope';
import { ExtendForm, TokenForm } from './tokenform';
import { NeverMatches } from './warning';

function Revoke({ token, onClose }: { token: AccountsTokenView; onClose: () => void }) {
  const words = useT().tokens;
  const action = useAction({ run: () => revokeToken(token), done: words.revoked(token.name), stale: [tokensQuery.queryKey], then: onClose });
  return (
    <Confirm open onClose={onClose} title={words.revokeOne(token.name)} submit={words.revoke} busy={action.isPending} onConfirm={() => action.mutate()}>
      <p>{words.revokeText}</p>
    </Confirm>
  );
}

function Scope({ token }: { token: AccountsTokenView }) {
  const t = useT();
  if (token.admin) return <span className="font-medium">{t.tokens.admin}</span>;
  return (
    <ul className="py-1">
      {token.scope?.map((permission) => (
        <li key={lineOf(permission)}>
          <PermissionText permission={permission} />
        </li>
      ))}
      {token.warnings?.map((warning) => (
        <li key={warning}>
          <NeverMatches warning={warning} />
        </li>
      ))}
    </ul>
  );
}

const isExtendable = ({ expires, latestExpiry = Infinity }: AccountsTokenView) => expires < latestExpiry;

function Expiry({ token, now }: { token: AccountsTokenView; now: number }) {
  const words = useT().tokens;
  const isExpired = token.expires <= now;
  const { idleSeconds } = token;
  return (
    <>
      {isExpired ? <Badge level="bad">{words.expired}</Badge> : <Time at={token.expires} />}{' '}
      {token.expiring && <Badge level="warn">{isExpired ? words.stillUsed : words.expiring}</Badge>}
      {idleSeconds && !isExpired && isExtendable(token) && <span className="block text-xs text-fg-2">{words.idle(Math.round(idleSeconds / 86_400))}</span>}
      {token.requestedExpiry && <span className="block text-xs text-fg-2">{words.shortened}</span>}
    </>
  );
}

/** Lists the user's named tokens or, for an administrator, all tokens. */
export function TokensTab() {
  const t = useT();
  const words = t.tokens;
  const [search, change] = useAddress();
  const { page, size, go } = usePaging();
  const [q, setQ] = useTyped(search.q ?? '', (value) => change({ q: value || undefined, page: undefined }));
  const [creating, setCreating] = useState(false);
  const [dialog, setDialog] = useState<{ kind: 'extend' | 'convert' | 'revoke'; token: AccountsTokenView }>();
  const close = () => setDialog(undefined);
  const mayConvert = mayGlobal(useMe(), 'users', 'w');
  const query = useQuery({ ...tokensQuery, refetchInterval: 30_000 });
  const wanted = (search.q ?? '').toLowerCase();
  const matches = (one: AccountsTokenView) =>
    [one.name, one.username, ...(one.scope ?? []).map(({ resource }) => resource)].some((text) => text.toLowerCase().includes(wanted));
  return (
    <Card flush>
      <div className="flex flex-wrap items-center justify-between gap-2 gutter border-b border-line py-3">
        <SearchInput data-filter label={words.find} value={q} onChange={setQ} className="w-full sm:w-72" />
        <Button writes data-key="n" look="primary" icon={Plus} onClick={() => setCreating(true)}>
          {words.create}
        </Button>
      </div>
      <Loaded query={query} shape={<RowSkeleton />}>
        {(all) => {
          const found = all.filter(matches);
          if (!all.length) return <Blank icon={KeyRound} title={words.none} text={words.noneText} />;
          if (!found.length) return <NoMatch onClear={() => change({ q: undefined })} />;
          return (
            <>
              <Table
                label={t.nav.places.tokens}
                rows={found.slice((page - 1) * size, page * size)}
                rowKey={tokenKey}
                columns={[
                  {
                    key: 'name',
                    title: t.common.name,
                    width: '16%',
                    cell: (one) => (
                      <span className="block py-1 font-medium wrap-anywhere">
                        {one.name}
                        <span className="block text-xs font-normal text-fg-2">{one.username}</span>
                      </span>
                    ),
                  },
                  { key: 'scope', title: words.scope, cell: (one) => <Scope token={one} /> },
                  { key: 'used', title: words.used, wide: true, width: '8rem', cell: (one) => (one.lastUsed ? <Time at={one.lastUsed} /> : words.never) },
                  { key: 'expires', title: t.access.expires, width: '12rem', narrow: '6rem', cell: (one) => <Expiry token={one} now={query.dataUpdatedAt} /> },
                  {
                    key: 'actions',
                    title: t.common.actions,
                    quiet: true,
                    width: '8rem',
                    narrow: '3.5rem',
                    align: 'end',
                    cell: (token) => (
                      <span className="inline-flex flex-wrap justify-end">
                        {mayConvert && token.expires > query.dataUpdatedAt && (
                          <IconButton label={t.applications.fromToken(token.name)} icon={Bot} onClick={() => setDialog({ kind: 'convert', token })} />
                        )}
                        {isExtendable(token) && (
                          <IconButton label={words.extendOne(token.name)} icon={CalendarPlus} onClick={() => setDialog({ kind: 'extend', token })} />
                        )}
                        <IconButton label={words.revokeOne(token.name)} icon={Trash2} onClick={() => setDialog({ kind: 'revoke', token })} />
                      </span>
                    ),
                  },
                ]}
              />
              {(page > 1 || found.length > size) && <Pager page={page} size={size} total={found.length} onChange={go} />}
            </>
          );
        }}
      </Loaded>
      {creating && <TokenForm onClose={() => setCreating(false)} />}
      {dialog?.kind === 'extend' && <ExtendForm token={dialog.token} onClose={close} />}
      {dialog?.kind === 'convert' && <ApplicationForm token={dialog.token} onClose={close} />}
      {dialog?.kind === 'revoke' && <Revoke token={dialog.token} onClose={close} />}
    </Card>
  );
}
