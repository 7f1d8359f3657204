import { useQuery } from '@tanstack/react-query';
import { Eye, EyeOff } from 'lucide-react';
import { useMemo, useState, type ComponentProps } from 'react';
import { checkRewrite } from '../../api/keys';
import { withoutSecrets } from '../../app/finding';
import { useT } from '../../i18n';
import { merge3, settle, type Choice, type Piece } from '../../lib/merge3';
import { settings } from '../../lib/settings';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { CodeDiff } from '../../ui/code/lazy';
import { cx } from '../../ui/cx';
import { Dialog } from '../../ui/dialog';
import { Strip } from '../../ui/states';
import type { Base } from './edittypes';

interface Props {
  dataId: string;
  base: Base;
  theirs: Base;
  mine: string;
  type: string;
  masks: boolean;
  onClose: () => void;
  onMerged: (content: string) => void;
}

type Conflict = Extract<Piece, { kind: 'conflict' }>;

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

/** Merges a concurrent publish. Independent changes merge automatically, and the user resolves the conflicts. */
export function Merge({ dataId, base, theirs, mine, type, masks, onClose, onMerged }: Props) {
  const t = useT();
  const pieces = useMemo(() => merge3(base.content, theirs.content, mine), [base.content, theirs.content, mine]);
  const conflicts = pieces.filter((piece): piece is Conflict => piece.kind === 'conflict');
  const [choices, setChoices] = useState<(Choice | undefined)[]>(() => conflicts.map(() => undefined));
  const [hides, setHides] = useState(() => masks && settings.get().secrets);
  const hasSecrets = masks && conflicts.some((piece) => [...piece.theirs, ...piece.mine].some((line) => withoutSecrets(line) !== line));
  const merged = settle(pieces, choices);
  const left = choices.filter((choice) => !choice).length;
  const rewrite = { type, dataId, content: merged ?? '', baseContent: base.content, currentContent: theirs.content, editedContent: mine };
  const verdict = useQuery({
    queryKey: ['merge check', rewrite],
    queryFn: () => checkRewrite(rewrite),
    enabled: merged !== undefined,
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  const keys = verdict.data?.conflicts ?? [];
  const [accepted, setAccepted] = useState(false);
  // After the user has chosen between lines, some keys are expected to differ from one side.
  const mustAccept = keys.length > 0 && !conflicts.length;
  const why = (merged === undefined && t.merge.left(left)) || (verdict.isLoading && t.preview.loading) || (mustAccept && !accepted && t.merge.acceptFirst);
  return (
    <Dialog
      open
      sticky
      onClose={onClose}
      size="full"
      title={t.merge.title}
      description={theirs.exists ? t.edit.published(theirs.user) : t.merge.gone}
      footer={
        <>
          <Button onClick={onClose}>{t.edit.goOn}</Button>
          <Button look="primary" why={why} onClick={() => merged !== undefined && onMerged(merged)}>
            {t.merge.take}
          </Button>
        </>
      }
    >
      {conflicts.length > 0 && <Strip tone="info">{t.merge.conflicts(conflicts.length)}</Strip>}
      {!conflicts.length && !keys.length && !verdict.isLoading && <Strip tone="info">{t.merge.clean}</Strip>}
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
          onChoose={(choice) => setChoices(choices.map((old, at) => (at === i ? choice : old)))}
        />
      ))}
      {keys.length > 0 && <Strip tone={mustAccept ? 'bad' : 'info'}>{t.merge.values(keys.join(', '))}</Strip>}
      {mustAccept && <Checkbox checked={accepted} onChange={setAccepted} label={t.merge.accept} />}
      {theirs.exists && (
        <Changes
          title={t.merge.theirChanges}
          masks={masks}
          before={base.content}
          after={theirs.content}
          type={type}
          beforeTitle={t.merge.base}
          afterTitle={t.edit.publishedNow}
        />
      )}
      {merged === undefined ? (
        <Changes
          title={t.merge.myChanges}
          masks={masks}
          before={base.content}
          after={mine}
          type={type}
          beforeTitle={t.merge.base}
          afterTitle={t.edit.unpublished}
        />
      ) : (
        <Changes
          title={t.merge.myChanges}
          masks={masks}
          before={theirs.content}
          after={merged}
          type={type}
          beforeTitle={theirs.exists ? t.edit.publishedNow : t.history.nothing}
          afterTitle={t.merge.result}
        />
      )}
    </Dialog>
  );
}
