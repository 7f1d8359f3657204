import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Eye, EyeOff } from 'lucide-react';
import { useEffect, useState, type ComponentProps } from 'react';
import { maskToken, mergeEdit, type Choice, type ConfigName } from '../../api/config';
import type { ApplyMergedEdit } from '../../api/generated';
import { withoutSecrets } from '../../app/finding';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { CodeDiff } from '../../ui/code/lazy';
import { cx } from '../../ui/cx';
import { Dialog } from '../../ui/dialog';
import { Failure, Skeleton, Strip } from '../../ui/states';
import type { Base } from './edittypes';

interface Props {
  name: ConfigName;
  base: Base;
  theirs: Base;
  mine: string;
  type: string;
  masks: boolean;
  revealed: boolean;
  onClose: () => void;
  /** Receives the error of a merge, which can report a newer version. */
  onError: (error: unknown) => void;
  /** Receives the merged content and the published content. */
  onMerged: (content: string, published: string) => void;
}

type Conflict = ApplyMergedEdit['conflicts'][number];

function Side({ title, lines, on, onChoose }: { title: string; lines: string[]; on: boolean; onChoose: () => void }) {
  const t = useT();
  return (
    <button
      type="button"
      role="radio"
      aria-checked={on}
      onClick={onChoose}
      className={cx('flex min-w-0 flex-col rounded-lg border text-left', on ? 'border-accent bg-accent-soft' : 'border-line-strong bg-surface hover:bg-hover')}
    >
      <span className="flex items-center gap-2 px-3 pt-2 text-xs font-medium text-fg-2">
        <span aria-hidden className={cx('size-3.5 shrink-0 rounded-full border', on ? 'border-4 border-accent' : 'border-line-strong')} />
        {title}
      </span>
      <code className="block px-3 py-2 font-mono text-xs whitespace-pre-wrap wrap-anywhere">
        {lines.length ? lines.join('\n') : <i className="text-fg-3">{t.merge.removed}</i>}
      </code>
    </button>
  );
}

function ConflictBox({
  piece,
  choice,
  index,
  hides,
  onChoose,
}: {
  piece: Conflict;
  choice: Choice | undefined;
  index: number;
  hides: boolean;
  onChoose: (choice: Choice) => void;
}) {
  const t = useT();
  const shown = (lines: string[]) => (hides ? lines.map(withoutSecrets) : lines);
  return (
    <div role="radiogroup" aria-label={t.merge.conflict(index + 1)} className="flex flex-col gap-2 rounded-xl border border-line p-3">
      <div className="flex items-center justify-between gap-2">
        <h3 className="text-sm font-semibold">{t.merge.conflict(index + 1)}</h3>
        <Button role="radio" aria-checked={choice === 'both'} look={choice === 'both' ? 'primary' : 'plain'} onClick={() => onChoose('both')}>
          {t.merge.both}
        </Button>
      </div>
      <div className="grid gap-2 sm:grid-cols-2">
        <Side title={t.merge.theirs} lines={shown(piece.theirs)} on={choice === 'theirs'} onChoose={() => onChoose('theirs')} />
        <Side title={t.merge.mine} lines={shown(piece.mine)} on={choice === 'mine'} onChoose={() => onChoose('mine')} />
      </div>
    </div>
  );
}

function Changes({ title, ...diff }: { title: string } & ComponentProps<typeof CodeDiff>) {
  return (
    <div role="group" aria-label={title} className="flex min-h-52 flex-1 flex-col gap-1.5">
      <h3 className="text-sm font-semibold">{title}</h3>
      <CodeDiff {...diff} className="flex-1" />
    </div>
  );
}

/** Shows the server's merge with a concurrent publish. The user resolves the conflicts. */
export function Merge({ name, base, theirs, mine, type, masks, revealed, onClose, onError, onMerged }: Props) {
  const t = useT();
  const [choices, setChoices] = useState<(Choice | undefined)[]>([]);
  const edit = { type, baseMd5: base.md5, baseContent: base.content, content: mine, expect: theirs.md5, choices: choices.join(','), masked: !revealed };
  const query = useQuery({
    queryKey: ['merge', name, edit],
    queryFn: () => mergeEdit(name, edit),
    placeholderData: keepPreviousData,
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: each error is handled once, not on every render.
  useEffect(() => void onError(query.error), [query.error]);
  const result = query.data;
  const { conflicts = [], keys = [], content: merged = null } = result ?? {};
  const [hides, setHides] = useState(() => masks && settings.get().secrets);
  const hasSecrets = masks && conflicts.some((piece) => [...piece.theirs, ...piece.mine].some((line) => withoutSecrets(line) !== line));
  const left = conflicts.filter((_, i) => !choices[i]).length;
  const [accepted, setAccepted] = useState(false);
  // After the user has chosen between lines, some keys are expected to differ from one side.
  const mustAccept = keys.length > 0 && !conflicts.length;
  const why =
    (left > 0 && t.merge.left(left)) || ((merged === null || query.isFetching) && t.preview.loading) || (mustAccept && !accepted && t.merge.acceptFirst);
  return (
    <Dialog
      open
      sticky
      onClose={onClose}
      size="full"
      title={t.merge.title}
      description={t.edit.published(theirs.user)}
      footer={
        <>
          <Button onClick={onClose}>{t.edit.goOn}</Button>
          <Button look="primary" why={why} onClick={() => result && merged !== null && onMerged(merged, result.current)}>
            {t.merge.take}
          </Button>
        </>
      }
    >
      {!result && (query.error ? <Failure error={query.error} onRetry={() => void query.refetch()} /> : <Skeleton rows={8} />)}
      {conflicts.length > 0 && <Strip tone="info">{t.merge.conflicts(conflicts.length)}</Strip>}
      {result && !conflicts.length && !keys.length && <Strip tone="info">{t.merge.clean}</Strip>}
      {result && result.theirs !== result.current && result.current.includes(maskToken) && <Strip tone="info">{t.merge.secrets}</Strip>}
      {hasSecrets && (
        <Button icon={hides ? Eye : EyeOff} className="self-start" onClick={() => setHides(!hides)}>
          {hides ? t.config.secretsShow : t.config.secretsHide}
        </Button>
      )}
      {conflicts.map((piece, i) => (
        <ConflictBox
          key={i}
          index={i}
          piece={piece}
          hides={hides}
          choice={choices[i]}
          onChoose={(choice) => setChoices(conflicts.map((_, at) => (at === i ? choice : choices[at])))}
        />
      ))}
      {keys.length > 0 && <Strip tone={mustAccept ? 'bad' : 'info'}>{t.merge.values(keys.join(', '))}</Strip>}
      {mustAccept && <Checkbox checked={accepted} onChange={setAccepted} label={t.merge.accept} />}
      {result && (
        <>
          <Changes
            title={t.merge.theirChanges}
            masks={masks}
            before={base.content}
            after={result.theirs}
            type={type}
            beforeTitle={t.merge.base}
            afterTitle={t.edit.publishedNow}
          />
          <Changes
            title={t.merge.myChanges}
            masks={masks}
            type={type}
            {...(merged === null
              ? { before: base.content, after: mine, beforeTitle: t.merge.base, afterTitle: t.edit.unpublished }
              : { before: result.current, after: merged, beforeTitle: t.edit.publishedNow, afterTitle: t.merge.result })}
          />
        </>
      )}
    </Dialog>
  );
}
