import type { UseQueryResult } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import type { ReactNode } from 'react';
import type { Page } from '../api/types';
import { useAddress, usePaging, usePath } from '../app/query';
import { isEverywhere } from '../app/everywhere';
import { seesAll, useMe, type Kind } from '../app/server';
import { useT } from '../i18n';
import { linkLook } from './link';
import { Pager } from './pager';
import { Loaded, NoMatch, PartSeen, RowSkeleton, UnlessDenied } from './states';
import { Table, type Column, type Sort } from './table';

interface Props<T> {
  label: string;
  query: UseQueryResult<Page<T>, unknown>;
  columns: Column<T>[];
  rowKey: (row: T) => string;
  /** True if a filter is active, so that an empty list means that nothing matches. */
  filtered?: boolean;
  onClear?: () => void;
  empty: ReactNode;
  /** Other places to search when nothing matches. */
  elsewhere?: ReactNode;
  /** The kind of resource that the user must be able to read for the list to show anything. */
  needs?: Kind;
  /** The item that the code samples of an empty list name. */
  sample?: { name: string; group: string } | undefined;
  size?: number;
  sort?: Sort | undefined;
  onSort?: (sort: Sort) => void;
  selected?: ReadonlySet<string>;
  onSelect?: (keys: Set<string>) => void;
  onOpen?: (row: T) => void;
  nameOf?: (row: T) => string;
  detail?: (row: T) => ReactNode;
}

/** A paginated table with loading, error, empty and no-match states. */
export function Listing<T>({ query, filtered, onClear, empty, elsewhere, needs, sample, size = 50, ...table }: Props<T>) {
  const t = useT();
  const paging = usePaging(size);
  const me = useMe();
  const { ns } = usePath();
  const everywhere = isEverywhere(useAddress()[0]);
  const blank = () => {
    if (filtered && onClear) return <NoMatch onClear={onClear}>{elsewhere}</NoMatch>;
    if (!needs) return empty;
    if (!(everywhere ? me.admin : seesAll(me, ns, needs))) return <PartSeen />;
    return (
      <>
        {empty}
        <p className="relative -mt-10 pb-10 text-center text-sm">
          <Link to="/ns/$ns/samples" params={{ ns }} search={needs === 'naming' ? { kind: 'service', ...sample } : {}} className={linkLook}>
            {t.nav.samples}
          </Link>
        </p>
      </>
    );
  };
  return (
    <Loaded query={query} shape={<RowSkeleton />}>
      {(data) => {
        if (!data.totalCount && !data.pageItems.length) {
          return needs ? (
            <UnlessDenied kind={needs} everywhere={everywhere}>
              {blank()}
            </UnlessDenied>
          ) : (
            blank()
          );
        }
        return (
          <>
            <Table {...table} rows={data.pageItems} stale={query.isPlaceholderData} />
            <Pager page={paging.page} size={paging.size} total={data.totalCount} onChange={paging.go} />
          </>
        );
      }}
    </Loaded>
  );
}
