import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { acceptDatabase, dismissLosses, getMissing, writeBack } from '../../api/database';
import type { DbsyncMissingData } from '../../api/generated';
import { alarmsKey } from '../../api/reliability';
import { useAction } from '../../app/mutate';
import { useNamespaceNames } from '../../app/namespace';
import { useT } from '../../i18n';
import { absolute, millis } from '../../lib/time';
import { Button } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { Dialog } from '../../ui/dialog';
import { Loaded, Strip } from '../../ui/states';
import { Table } from '../../ui/table';

const maxRows = 100;
const decisions = { accept: acceptDatabase, writeBack, dismiss: dismissLosses };

function Affected({ data }: { data: DbsyncMissingData }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const words = t.missingData;
  const { configs, tables, missingNamespaces } = data;
  return (
    <>
      {tables.length > 0 && <Strip>{words.tables(tables.join(', '))}</Strip>}
      {missingNamespaces.length > 0 && <Strip>{words.namespaces(missingNamespaces.join(', '))}</Strip>}
      {data.incomplete && <Strip>{words.incomplete}</Strip>}
      {configs.length > 0 && (
        <div className="shrink-0 overflow-hidden rounded-lg border border-line">
          <p className="border-b border-line px-3 py-2 text-sm font-medium">{words.totals(configs.length, data.listeners)}</p>
          <Table
            label={words.configs}
            rows={configs.slice(0, maxRows)}
            rowKey={(row) => [row.namespaceId, row.groupName, row.dataId].join('\n')}
            columns={[
              { key: 'dataId', title: t.configs.dataId, cell: (row) => <span className="wrap-anywhere">{row.dataId}</span> },
              { key: 'group', title: t.common.group, cell: (row) => <span className="wrap-anywhere">{`${nameOf(row.namespaceId)} › ${row.groupName}`}</span> },
              { key: 'listeners', title: words.listeners, width: '6rem', align: 'end', cell: (row) => row.listeners },
            ]}
          />
        </div>
      )}
      {configs.length > maxRows && <p className="text-xs text-fg-2">{words.more(maxRows)}</p>}
    </>
  );
}

/** Previews the held data or the lost changes, and offers the decisions about them. */
export function MissingDialog({ kind, onClose }: { kind: 'held' | 'lost'; onClose: () => void }) {
  const t = useT();
  const words = t.missingData;
  const query = useQuery({ queryKey: ['missing'], queryFn: getMissing, gcTime: 0, refetchOnWindowFocus: false });
  const [accepting, setAccepting] = useState<DbsyncMissingData>(); // a refetch must not change what the user confirms
  const data = accepting ?? query.data?.[kind];
  const action = useAction<keyof typeof decisions>({
    run: (decision) => decisions[decision](data?.digest ?? ''),
    done: (_, decision) => words.done[decision],
    stale: [alarmsKey, ['configs'], ['recycle']],
    then: onClose,
    fail: () => {
      setAccepting(undefined);
      void query.refetch();
      return false;
    },
  });
  if (accepting)
    return (
      <Confirm
        open
        title={words.askAccept}
        submit={words.accept}
        busy={action.isPending}
        local
        onClose={() => setAccepting(undefined)}
        onConfirm={() => action.mutate('accept')}
      >
        <p>{words.acceptText}</p>
        <p>{words.totals(accepting.configs.length, accepting.listeners)}</p>
        {accepting.tables.length > 0 && <p>{words.acceptTables(accepting.tables.join(', '))}</p>}
        {accepting.tables.some((name) => name === 'users' || name === 'roles') && <p className="font-medium">{words.acceptAccounts}</p>}
      </Confirm>
    );
  const found = Boolean(data?.configs.length || data?.tables.length);
  const primary = kind === 'held' ? 'writeBack' : 'dismiss';
  return (
    <Dialog
      open
      size="large"
      onClose={onClose}
      title={words.titles[kind]}
      footer={
        <>
          <Button onClick={onClose}>{t.common.cancel}</Button>
          {found && kind === 'held' && !action.isPending && <Button onClick={() => setAccepting(data)}>{`${words.accept}…`}</Button>}
          {found && (
            <Button look="primary" busy={action.isPending} onClick={() => action.mutate(primary)}>
              {words[primary]}
            </Button>
          )}
        </>
      }
    >
      <Loaded query={query}>
        {(report) => (
          <>
            <p className="text-sm">{!found ? words.none : kind === 'lost' ? words.lostText : words.heldText(absolute(millis(report.until)))}</p>
            {kind === 'held' && report.restoring && <Strip tone="info">{words.restoring}</Strip>}
            <Affected data={report[kind]} />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}
