import { useQuery } from '@tanstack/react-query';
import { RotateCcw } from 'lucide-react';
import { useEffect, useState } from 'react';
import { getVersions, keyOf, restorePast, viewPast, type Past } from '../../api/backups';
import { namespacesKey } from '../../api/core';
import { ApiError } from '../../api/errors';
import type { RestoreEntry, RestoreRestored } from '../../api/generated';
import { useNamespaceNames } from '../../app/namespace';
import { usePreviewedWrite } from '../../app/preview';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { settings } from '../../lib/settings';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { CodeDiff, CodeView } from '../../ui/code/lazy';
import { Dialog } from '../../ui/dialog';
import { Loaded, Strip } from '../../ui/states';
import { complain } from '../../ui/toast';
import { PreviewDialog } from '../preview/preview';

/** Compares an item's past and current versions. */
export function Versions({ past, entry, onClose, onRestore }: { past: Past; entry: RestoreEntry; onClose: () => void; onRestore: () => void }) {
  const t = useT();
  const words = t.restore;
  const query = useQuery({ queryKey: ['timemachine', past, entry], queryFn: () => getVersions(past, entry), gcTime: 0 });
  const hasContent = entry.kind === 'config' || entry.kind === 'gray';
  return (
    <Dialog
      open
      onClose={onClose}
      size={hasContent ? 'full' : 'large'}
      title={`${entry.name} ${entry.part}`}
      description={entry.groupName}
      footer={
        <Button writes icon={RotateCcw} why={entry.since === 'same' && words.noChanges} onClick={onRestore}>
          {words.restore}
        </Button>
      }
    >
      <Loaded query={query}>
        {(both) => {
          const [before, after] = [both.past?.content ?? '', both.present?.content ?? ''];
          const type = (both.past ?? both.present)?.type || 'text';
          return (
            <>
              <dl className="grid gap-3 sm:grid-cols-2">
                {(['past', 'present'] as const).map((when) => (
                  <div key={when}>
                    <dt className="text-xs text-fg-3">{words[when]}</dt>
                    <dd className="font-mono text-xs wrap-anywhere whitespace-pre-wrap">{both[when]?.attributes ?? words.absent}</dd>
                  </div>
                ))}
              </dl>
              {hasContent && before === after && (
                <CodeView
                  text={before}
                  type={type}
                  label={t.config.contentOf(entry.name)}
                  hidden={settings.get().secrets ? t.config.secret : undefined}
                  className="min-h-80 flex-1"
                />
              )}
              {before !== after && (
                <CodeDiff masks before={before} after={after} type={type} beforeTitle={words.past} afterTitle={words.present} className="min-h-80 flex-1" />
              )}
            </>
          );
        }}
      </Loaded>
    </Dialog>
  );
}

const isOutdated = (error: unknown) => error instanceof ApiError && /^restore_\w+_changed$/.test(String(error.params.reason));

/** Previews and confirms a restore. The server rejects the restore if the preview is outdated. */
export function Restore({ past, chosen, onClose }: { past: Past; chosen: RestoreEntry[] | undefined; onClose: () => void }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const words = t.restore;
  const ns = past.namespaceId;
  const [prune, setPrune] = useState(Boolean(chosen));
  const plan = useQuery({ queryKey: ['restore', past], queryFn: () => viewPast(past), gcTime: 0, refetchOnWindowFocus: false });
  const keys = chosen && new Set(chosen.map(keyOf));
  const entries = plan.data?.entries.filter((entry) => !keys || keys.has(keyOf(entry))) ?? [];
  const added = entries.filter((entry) => entry.since === 'added' && (chosen || !entry.selfPublished)).length;
  const gone = Boolean(plan.data && chosen) && !entries.length;
  const request = plan.data && !gone ? restorePast(past, chosen && entries, plan.data.digest, prune) : undefined;
  const write = usePreviewedWrite<RestoreRestored>(ns, request, {
    consent: { offer: true },
    done: (result) => words.done(result.done),
    stale: [['timemachine'], ['configs', ns], namespacesKey],
    then: ({ skipped }) => {
      if (skipped.length) complain(new Error(words.skipped(skipped.slice(0, 5).join('; ') + (skipped.length > 5 ? ' …' : ''))));
      onClose();
    },
    fail: (error) => {
      void plan.refetch();
      return isOutdated(error);
    },
  });
  // An item can also change between the comparison and its dry run.
  const previewOutdated = isOutdated(write.preview.error);
  const { refetch } = plan;
  useEffect(() => {
    if (previewOutdated) void refetch();
  }, [previewOutdated, refetch]);
  return (
    <PreviewDialog
      write={write}
      danger
      onClose={onClose}
      title={chosen && chosen.length > 1 ? words.askChosen(chosen.length) : words.ask(chosen?.[0]?.name ?? past.name ?? nameOf(ns))}
      submit={words.restore}
      why={(plan.isFetching && t.preview.loading) || (gone && words.noChanges)}
    >
      {isOutdated(write.action.error) && (
        <div role="alert">
          <Strip>{errorText(write.action.error)}</Strip>
        </div>
      )}
      <Loaded query={plan} rows={2}>
        {() => added > 0 && <Checkbox checked={prune} onChange={setPrune} label={words.prune(added)} />}
      </Loaded>
    </PreviewDialog>
  );
}
