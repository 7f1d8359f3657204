import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { GitPullRequest, ShieldCheck } from 'lucide-react';
import { useState } from 'react';
import { changeRequestKeys, listChangeRequests } from '../../api/changerequests';
import { within } from '../../app/everywhere';
import { useNamespaceNames } from '../../app/namespace';
import { useApprovalPolicy } from '../../app/policy';
import { useAddress, usePath } from '../../app/query';
import { owns, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { linkLook } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { Blank, Loaded, RowSkeleton, UnlessDenied } from '../../ui/states';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { PolicyForm } from '../namespaces/policy';
import { ChangeRequestState, nameOf, useTitle } from './parts';
import { wroteRollout } from './rollout';

const maxLookups = 20; // each one reads a config's history

/** Lists the change requests of a namespace and shows whether it requires approval. */
export function ChangeRequestsPage() {
  const t = useT();
  const namespaceName = useNamespaceNames();
  const me = useMe();
  const { ns } = usePath();
  const [search, change] = useAddress();
  const [editing, setEditing] = useState<'edit' | 'setUp'>();
  const policy = useApprovalPolicy(ns);
  const closed = Boolean(search.closed);
  const of = within(ns, search);
  const titleOf = useTitle();
  const query = useQuery({ queryKey: [...changeRequestKeys.all, 'list', of, closed], queryFn: () => listChangeRequests(of, closed) });
  const recent = new Set(
    query.data?.pageItems
      ?.filter(wroteRollout)
      .sort((a, b) => b.created - a.created)
      .slice(0, maxLookups),
  );
  return (
    <>
      <PageHead
        title={t.changeRequests.title}
        text={!of ? t.changeRequests.everywhere : policy === undefined ? t.common.loading : policy ? t.changeRequests.required : t.changeRequests.notRequired}
        actions={
          owns(me, ns) &&
          policy !== undefined && (
            <Button writes icon={ShieldCheck} onClick={() => setEditing('edit')}>
              {t.changeRequests.policy}
            </Button>
          )
        }
      />
      <Card flush>
        <div className="gutter flex flex-wrap items-center gap-x-5 border-b border-line py-2">
          <Checkbox checked={closed} onChange={(on) => change({ closed: on ? '1' : undefined })} label={t.changeRequests.closedToo} className="h-8" />
        </div>
        <Loaded query={query} shape={<RowSkeleton />}>
          {({ pageItems }) =>
            pageItems?.length ? (
              <Table
                label={t.changeRequests.title}
                rows={pageItems}
                rowKey={(row) => row.draftId}
                columns={[
                  {
                    key: 'change',
                    title: t.changeRequests.change,
                    cell: (row) => (
                      <div className="wrap-anywhere">
                        <Link to="/ns/$ns/drafts/$name" params={{ ns: row.namespaceId, name: row.draftId }} className={`font-medium ${linkLook}`}>
                          {titleOf(row)}
                        </Link>
                        <span className="block text-xs text-fg-3">
                          {!of && `${namespaceName(row.namespaceId)} › `}
                          {row.configs
                            .slice(0, 2)
                            .map((one) => nameOf(one, t))
                            .join(', ')}
                          {row.configs.length > 2 && ` +${row.configs.length - 2}`}
                        </span>
                      </div>
                    ),
                  },
                  {
                    key: 'state',
                    title: t.changeRequests.state,
                    width: '11rem',
                    narrow: '1%',
                    cell: (row) => <ChangeRequestState request={row} lookUp={recent.has(row)} />,
                  },
                  {
                    key: 'author',
                    title: t.changeRequests.author,
                    width: '16%',
                    wide: true,
                    cell: (row) => <span className="wrap-anywhere">{row.author}</span>,
                  },
                  { key: 'created', title: t.changeRequests.created, width: '9rem', wide: true, cell: (row) => <Time at={row.created} /> },
                ]}
              />
            ) : (
              <UnlessDenied kind="config" everywhere={!of}>
                <Blank icon={GitPullRequest} title={t.changeRequests.none} text={t.changeRequests.noneText}>
                  {of && owns(me, ns) && policy === null && (
                    <Button writes look="primary" onClick={() => setEditing('setUp')}>
                      {t.changeRequests.setUp}
                    </Button>
                  )}
                </Blank>
              </UnlessDenied>
            )
          }
        </Loaded>
      </Card>
      {editing && <PolicyForm ns={ns} setUp={editing === 'setUp'} onClose={() => setEditing(undefined)} />}
    </>
  );
}
