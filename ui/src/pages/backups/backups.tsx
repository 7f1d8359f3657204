import { useQuery } from '@tanstack/react-query';
import { useNavigate } from '@tanstack/react-router';
import { DatabaseBackup, Download, RotateCcw, ShieldCheck, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { backupAddress, backupsQuery, createBackup, deleteBackup, verifyBackup } from '../../api/backups';
import type { BackupFile } from '../../api/generated';
import { useDownload } from '../../app/download';
import { useAction } from '../../app/mutate';
import { useServer } from '../../app/server';
import { useT } from '../../i18n';
import { bytes, duration, millis } from '../../lib/time';
import { Button, IconButton } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { Card, Facts, PageHead } from '../../ui/page';
import { Blank, Loaded, Strip } from '../../ui/states';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { UnlistedNodes } from './unlisted';

const stale = [backupsQuery.queryKey];

function BackupTable({ rows }: { rows: BackupFile[] }) {
  const t = useT();
  const navigate = useNavigate();
  const locked = useServer().auth.setupNeeded;
  const [doomed, setDoomed] = useState('');
  const download = useDownload();
  const verify = useAction({ run: verifyBackup, done: t.backups.intact });
  const remove = useAction({ run: deleteBackup, stale, then: () => setDoomed('') });
  const nameAndNode = ({ name, node }: BackupFile) => (
    <>
      <span className="font-mono text-xs wrap-anywhere">{name}</span>
      {node && <span className="block text-xs wrap-anywhere text-fg-2">{node}</span>}
    </>
  );
  const actions = ({ name }: BackupFile) => (
    <span className="flex flex-wrap items-center justify-end">
      <Button icon={RotateCcw} className="mr-1 h-7" onClick={() => void navigate({ to: '/timemachine', search: { backup: name } })}>
        {t.backups.browse}
      </Button>
      <IconButton label={t.backups.verify} icon={ShieldCheck} disabled={verify.isPending} onClick={() => verify.mutate(name)} />
      <IconButton label={t.backups.download} icon={Download} disabled={locked || download.isPending} onClick={() => download.mutate(backupAddress(name))} />
      <IconButton label={t.common.delete} icon={Trash2} disabled={locked} onClick={() => setDoomed(name)} />
    </span>
  );
  return (
    <>
      <Table
        label={t.backups.title}
        rows={rows}
        rowKey={(row) => row.name}
        columns={[
          { key: 'name', title: t.restore.name, cell: nameAndNode },
          { key: 'made', title: t.backups.made, width: '10rem', wide: true, cell: (row) => <Time at={millis(row.created)} /> },
          { key: 'kind', title: t.backups.kind, width: '8rem', wide: true, cell: (row) => (row.scheduled ? t.backups.scheduled : t.backups.manual) },
          { key: 'size', title: t.backups.size, width: '7rem', wide: true, align: 'end', cell: (row) => bytes(row.size) },
          { key: 'actions', title: t.common.actions, quiet: true, width: '16rem', narrow: '8.5rem', align: 'end', cell: actions },
        ]}
      />
      {locked && <p className="gutter border-t border-line py-3 text-xs text-fg-2">{t.backups.needsAdmin}</p>}
      <Confirm
        open={Boolean(doomed)}
        local
        onClose={() => setDoomed('')}
        title={t.backups.remove}
        submit={t.common.delete}
        busy={remove.isPending}
        onConfirm={() => remove.mutate(doomed)}
      >
        {doomed}
      </Confirm>
    </>
  );
}

/** The stored backups and their schedule. */
export function BackupsPage() {
  const t = useT();
  const query = useQuery({ ...backupsQuery, refetchInterval: 30_000 });
  const create = useAction({ run: createBackup, done: t.backups.created, stale });
  return (
    <>
      <PageHead
        title={t.backups.title}
        text={t.backups.text}
        actions={
          <Button writes look="primary" icon={DatabaseBackup} busy={create.isPending} onClick={() => create.mutate()}>
            {t.backups.create}
          </Button>
        }
      />
      <Loaded query={query}>
        {({ schedule, backups, nodes }) => (
          <div className="flex flex-col gap-4">
            <UnlistedNodes nodes={nodes} />
            {schedule.error && (
              <Strip tone="bad">
                <span className="wrap-anywhere">{t.backups.failing(schedule.error)}</span>
              </Strip>
            )}
            <Card>
              <Facts
                items={[
                  [t.backups.target, schedule.target],
                  !schedule.target.startsWith('s3://') && [t.backups.node, schedule.node],
                  [t.backups.schedule, schedule.intervalSeconds ? t.backups.every(duration(schedule.intervalSeconds), schedule.keep) : t.backups.unscheduled],
                ]}
              />
            </Card>
            <Card flush>{backups.length ? <BackupTable rows={backups} /> : <Blank icon={DatabaseBackup} title={t.backups.none} />}</Card>
          </div>
        )}
      </Loaded>
    </>
  );
}
