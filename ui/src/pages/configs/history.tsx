import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { RotateCcw, Undo2 } from 'lucide-react';
import { useState } from 'react';
import { configKeys, getFull, getVersion, listVersions, receivedContent, restore } from '../../api/config';
import type { ConfigRelease, ConfigsConfigOne } from '../../api/generated';
import { client } from '../../app/client';
import { usePreviewedWrite } from '../../app/preview';
import { useAddress, usePaging, usePath } from '../../app/query';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { guardFailure, noteOf } from '../../lib/notes';
import { absolute } from '../../lib/time';
import { Button } from '../../ui/button';
import { CodeDiff } from '../../ui/code/lazy';
import { cx } from '../../ui/cx';
import { Select } from '../../ui/field';
import { Pager } from '../../ui/pager';
import { Card } from '../../ui/page';
import { Blank, Failure, Loaded, Skeleton } from '../../ui/states';
import { Badge, type Level } from '../../ui/status';
import { Time } from '../../ui/time';
import type { Row } from '../changes/rows';
import { userOf } from '../changes/sentence';
import { UndoDialog } from '../changes/undo';
import { PreviewDialog } from '../preview/preview';
import { AttributeChanges } from './attributes';
import { offerRepair } from './repair';

const levels: Record<ConfigRelease['kind'], Level> = {
  create: 'ok',
  publish: 'info',
  remove: 'bad',
  gray: 'gray',
  gray_remove: 'unknown',
  baseline: 'unknown',
};

// Names a version by its time. For a baseline, only the time of its replacement is known.
const timeOf = (t: Dictionary, { kind, at }: ConfigRelease) => (kind === 'baseline' ? t.history.before(absolute(at)) : absolute(at));

export function KindBadge({ version }: { version: Pick<ConfigRelease, 'kind'> & Partial<ConfigRelease> }) {
  const t = useT();
  // Without previousMd5, as in the marks of a chart, the step of a rollout is unknown.
  const { kind, previousMd5, promoted } = version;
  if (kind === 'publish' && previousMd5 && version.md5 === previousMd5) return <Badge level="unknown">{t.history.sameContent}</Badge>;
  const step =
    previousMd5 === undefined
      ? undefined
      : kind === 'gray'
        ? previousMd5
          ? 'changed'
          : 'started'
        : kind === 'gray_remove' && (promoted ? 'promoted' : 'aborted');
  return <Badge level={levels[version.kind] ?? 'unknown'}>{step ? t.history.steps[step] : (t.history.kinds[version.kind] ?? version.kind)}</Badge>;
}

function Entry({ version, on, onChoose }: { version: ConfigRelease; on: boolean; onChoose: () => void }) {
  const t = useT();
  const note = noteOf(version, t.guard.failedOn);
  return (
    <button
      type="button"
      aria-pressed={on}
      onClick={onChoose}
      className={cx(
        'flex w-full flex-col gap-0.5 border-b border-line px-3 py-2 text-left -outline-offset-2 last:border-b-0',
        on ? 'bg-selected' : 'hover:bg-hover',
      )}
    >
      <span className="flex flex-wrap items-center gap-x-2">
        <span className="text-sm font-medium tabular-nums">{timeOf(t, version)}</span>
        <KindBadge version={version} />
        {version.current && <Badge level="ok">{t.history.current}</Badge>}
      </span>
      <span className="text-xs text-fg-2">
        <Time at={version.at} /> · {userOf(version, t.changes) || version.address || (guardFailure(version) ? t.changes.split.guard : t.common.unknown)}
        {version.grayName && ` · ${t.gray.named(version.grayName)}`}
        {version.approver && ` · ${t.history.approvedBy(version.approver)}`}
      </span>
      {note && <span className="text-sm wrap-anywhere">{note}</span>}
    </button>
  );
}

// Converts a config version to a change history row.
function rowOf(
  { namespaceId, groupName, dataId }: ConfigsConfigOne,
  { nid, at, kind, grayName, previousMd5, promoted = false, user, address, note }: ConfigRelease,
): Row {
  const action = kind === 'remove' || kind === 'gray_remove' ? 'delete' : previousMd5 ? 'update' : 'create';
  const head = {
    id: `config-${nid}`,
    nid,
    at,
    action,
    user,
    address,
    note,
    promoted,
    undoable: true,
    subject: { kind: 'config', namespaceId, groupName, name: dataId, part: grayName },
  } as const;
  return { head, events: [head], configs: [] };
}

// Compares a version with its predecessor or with the current content.
function Compare({
  config,
  nid,
  onRestore,
  onUndo,
}: {
  config: ConfigsConfigOne;
  nid: string;
  onRestore: () => void;
  onUndo: (version: ConfigRelease) => void;
}) {
  const t = useT();
  const { ns, group, name } = usePath();
  const [search, change] = useAddress();
  const at = { ns, group, dataId: name };
  const query = useQuery({ queryKey: configKeys.version(at, nid), queryFn: () => getVersion(at, nid), placeholderData: keepPreviousData });
  const against = search.to === 'current' ? 'current' : 'previous';
  if (query.error) return <Failure error={query.error} onRetry={() => void query.refetch()} />;
  if (!query.data) return <Skeleton rows={8} />;
  const version = query.data;
  const { before, after } =
    against === 'current' ? { before: version.content ?? '', after: version.markedCurrent ?? config.content } : receivedContent(version);
  const restorable = version.content !== null && version.kind !== 'remove' && version.kind !== 'gray_remove';
  const undoable = version.kind !== 'baseline'; // a baseline is not a recorded change
  const mayNot = config.may === 'r' && t.configs.mayNot;
  const why = mayNot || (version.current && t.history.isCurrent);
  return (
    <div className="flex min-w-0 flex-col gap-3">
      <div className="flex flex-wrap items-center justify-between gap-2">
        <Select
          aria-label={t.history.compare}
          value={against}
          onChange={(event) => change({ to: event.target.value === 'current' ? 'current' : undefined })}
          className="w-auto"
        >
          <option value="previous">{t.history.againstPrevious}</option>
          <option value="current">{t.history.againstCurrent}</option>
        </Select>
        {undoable && (
          <Button writes icon={Undo2} why={mayNot || (query.isPlaceholderData && t.common.loading)} className="ml-auto" onClick={() => onUndo(version)}>
            {t.changes.undo.thisChange}
          </Button>
        )}
        {restorable && !(undoable && version.current) && (
          <Button writes icon={RotateCcw} why={why} onClick={onRestore}>
            {t.history.restore}
          </Button>
        )}
      </div>
      {against === 'previous' && <AttributeChanges changes={version.attributes} />}
      <CodeDiff
        masks
        before={before}
        after={after}
        type={version.type || 'text'}
        beforeTitle={
          against === 'current'
            ? timeOf(t, version)
            : version.previous === null
              ? version.stable === undefined
                ? t.history.nothing
                : t.gray.formal
              : t.history.before(absolute(version.at))
        }
        afterTitle={
          against === 'current' ? t.history.now : !version.content ? (version.stable === undefined ? t.history.nothing : t.gray.formal) : timeOf(t, version)
        }
        className="h-[calc(100dvh-16rem)] min-h-80"
      />
    </div>
  );
}

function RestoreDialog({ config: known, nid, onClose }: { config: ConfigsConfigOne; nid: string; onClose: () => void }) {
  const t = useT();
  const { ns, group, name } = usePath();
  const at = { ns, group, dataId: name };
  // Refetch the current content, because the page may predate the latest publish.
  const now = useQuery({ queryKey: configKeys.full(at), queryFn: () => getFull(at), refetchOnMount: 'always' });
  const config = now.data ?? known;
  const query = useQuery({ queryKey: configKeys.version(at, nid), queryFn: () => getVersion(at, nid), staleTime: Infinity });
  const time = query.data ? timeOf(t, query.data) : '…';
  const write = usePreviewedWrite(ns, now.isFetchedAfterMount ? restore(at, nid, config.md5 ?? 'absent') : undefined, {
    consent: { offer: true },
    done: t.history.restored(time),
    stale: [configKeys.one(at), ['configs', ns], ['releases', ns]],
    then: () => {
      onClose();
      void offerRepair(write.effects);
    },
    fail: () => {
      void client.invalidateQueries({ queryKey: configKeys.one(at) });
      return false;
    },
  });
  return (
    <PreviewDialog
      write={write}
      onClose={onClose}
      title={t.history.restoreTitle(time)}
      description={t.history.restoreText}
      submit={t.history.restoreTo(write.effects[0]?.clients?.affected ?? 0)}
    />
  );
}

/** Lists all versions of a config and the changes in each. */
export function HistoryTab({ config }: { config: ConfigsConfigOne }) {
  const t = useT();
  const { ns, group, name } = usePath();
  const at = { ns, group, dataId: name };
  const [search, change] = useAddress();
  const { page, size, go } = usePaging(50);
  const [restoring, setRestoring] = useState('');
  const [undoing, setUndoing] = useState<Row>();
  const query = useQuery({
    queryKey: [...configKeys.versions(at, page), size],
    queryFn: () => listVersions(at, page, size),
    placeholderData: keepPreviousData,
  });
  return (
    <Loaded query={query}>
      {(data) => {
        if (!data.pageItems.length)
          return (
            <Card>
              <Blank title={t.history.none} />
            </Card>
          );
        const chosen = search.v || data.pageItems[0]!.nid;
        return (
          <div className="grid items-start gap-4 lg:grid-cols-[21rem_minmax(0,1fr)]">
            <Card flush className="overflow-hidden">
              <div className="max-h-[40vh] overflow-y-auto lg:max-h-[calc(100dvh-16rem)]">
                {data.pageItems.map((version) => (
                  <Entry key={version.nid} version={version} on={version.nid === chosen} onChoose={() => change({ v: version.nid })} />
                ))}
              </div>
              {data.totalCount > size && <Pager page={page} size={size} total={data.totalCount} sizes={[50]} onChange={go} />}
            </Card>
            <Compare config={config} nid={chosen} onRestore={() => setRestoring(chosen)} onUndo={(version) => setUndoing(rowOf(config, version))} />
            {undoing && <UndoDialog rows={[undoing]} onClose={() => setUndoing(undefined)} onDone={() => change({ v: undefined })} />}
            {restoring && <RestoreDialog config={config} nid={restoring} onClose={() => setRestoring('')} />}
          </div>
        );
      }}
    </Loaded>
  );
}
