import { useQuery } from '@tanstack/react-query';
import { RotateCcw } from 'lucide-react';
import { useState } from 'react';
import { getVersions, restorePast, viewPast, type Entry, type Past } from '../../api/backups';
import { namespacesKey } from '../../api/core';
import { useConsent } from '../../app/consent';
import { useAct } from '../../app/mutate';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { CodeDiff, CodeView } from '../../ui/code/lazy';
import { Confirm } from '../../ui/confirm';
import { Dialog } from '../../ui/dialog';
import { Loaded } from '../../ui/states';
import { complain } from '../../ui/toast';

/** One item then and now. */
export function Versions({ past, entry, onClose, onRestore }: { past: Past; entry: Entry; onClose: () => void; onRestore: () => void }) {
  const t = useT();
  const words = t.timeMachine;
  const query = useQuery({ queryKey: ['timemachine', past, entry], queryFn: () => getVersions(past, entry), gcTime: 0 });
  const hasContent = entry.kind === 'config' || entry.kind === 'gray';
  return (
    <Dialog
      open
      onClose={onClose}
      size={hasContent ? 'full' : 'large'}
      title={`${entry.name} ${entry.part}`}
      description={entry.groupName}
      footer={<Button writes icon={RotateCcw} why={entry.since === 'same' && words.noChanges} onClick={onRestore}>{words.restore}</Button>}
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
              {hasContent && before === after && <CodeView text={before} type={type} label={t.config.contentOf(entry.name)} className="min-h-80 flex-1" />}
              {before !== after && <CodeDiff before={before} after={after} type={type} beforeTitle={words.past} afterTitle={words.present} className="min-h-80 flex-1" />}
            </>
          );
        }}
      </Loaded>
    </Dialog>
  );
}

/** Says what a restore would do. The server refuses it if that is no longer true. */
export function Restore({ past, onClose }: { past: Past; onClose: () => void }) {
  const words = useT().timeMachine;
  const ns = past.namespaceId;
  const [prune, setPrune] = useState(false);
  const consent = useConsent(ns, { offer: true });
  const plan = useQuery({ queryKey: ['restore', past], queryFn: () => viewPast(past), gcTime: 0, refetchOnWindowFocus: false });
  const count = (since: Entry['since']) => plan.data?.entries.filter((entry) => entry.since === since).length ?? 0;
  const act = useAct({
    run: (digest: string) => restorePast(past, digest, prune, consent.said),
    done: (result) => words.done(result.done),
    stale: [['timemachine'], ['configs', ns], ['releases', ns], namespacesKey],
    then: ({ skipped }) => {
      if (skipped.length) complain(new Error(words.skipped(skipped.slice(0, 5).join('; ') + (skipped.length > 5 ? ' …' : ''))));
      onClose();
    },
    fail: () => {
      void plan.refetch();
      return false;
    },
  });
  const any = count('changed') + count('deleted') + (prune ? count('added') : 0) > 0;
  return (
    <Confirm open onClose={onClose} title={words.ask(past.name ?? ns)} submit={words.restore} busy={act.isPending} why={any ? consent.why : words.noChanges} extra={consent.fields} onConfirm={() => act.mutate(plan.data!.digest)}>
      <Loaded query={plan} rows={2}>{() => <p>{words.effect(count('changed'), count('deleted'))}</p>}</Loaded>
      {count('added') > 0 && <Checkbox checked={prune} onChange={setPrune} label={words.prune(count('added'))} />}
    </Confirm>
  );
}
