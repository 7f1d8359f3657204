import { goToNextChunk, goToPreviousChunk, MergeView, unifiedMergeView } from '@codemirror/merge';
import { EditorState, type Extension } from '@codemirror/state';
import { EditorView, lineNumbers } from '@codemirror/view';
import { ChevronDown, ChevronUp, Eye, EyeOff } from 'lucide-react';
import { useEffect, useMemo, useRef, useState } from 'react';
import { maskToken } from '../../api/config';
import { useT } from '../../i18n';
import { countChanges } from '../../lib/hunks';
import { recall, remember } from '../../lib/persist';
import { secretsIn } from '../../lib/secrets';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { IconButton } from '../button';
import { cx } from '../cx';
import { highlighting, languageOf } from './languages';
import { look } from './look';
import { phrases } from './phrases';
import { hideSecrets } from './secrets';

interface Props {
  before: string;
  after: string;
  type: string;
  /** Undefined for new content, which is shown without a comparison. */
  beforeTitle: string | undefined;
  afterTitle: string;
  className?: string;
  /** Masks secrets, as the editor does, until the user chooses to show them. */
  masks?: boolean;
}

const around = { margin: 3, minSize: 6 }; // context lines around a change, and the minimum number of lines to collapse

function build(host: HTMLElement, props: Props, split: boolean, extensions: Extension[]): { shown: EditorView; end: () => void } {
  const { before, after, beforeTitle, afterTitle } = props;
  const labelled = (label: string) => [...extensions, EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' })];
  if (split && beforeTitle) {
    const view = new MergeView({
      parent: host,
      a: { doc: before, extensions: labelled(beforeTitle) },
      b: { doc: after, extensions: labelled(afterTitle) },
      collapseUnchanged: around,
      gutter: true,
    });
    return { shown: view.b, end: () => view.destroy() };
  }
  const view = new EditorView({
    parent: host,
    state: EditorState.create({
      doc: after,
      extensions: [
        ...labelled(afterTitle),
        !beforeTitle ? [] : unifiedMergeView({ original: before, mergeControls: false, collapseUnchanged: around, gutter: true }),
      ],
    }),
  });
  return { shown: view, end: () => view.destroy() };
}

/** Shows a side-by-side or unified diff of two texts. */
export default function Diff(props: Props) {
  const { before, after, type, beforeTitle, afterTitle, className, masks } = props;
  const t = useT();
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(undefined);
  const { editorSize } = useStore(settings);
  const [split, setSplit] = useState(() => recall('diff.split', innerWidth >= 900));
  const [hidden, setHidden] = useState(() => settings.get().secrets);
  const secret = useMemo(() => Boolean(masks) && [before, after].some((text) => secretsIn(text).length > 0), [masks, before, after]);
  const { added, removed } = countChanges(before, after);
  // biome-ignore lint/correctness/useExhaustiveDependencies: props is a new object on every render, so its fields are listed instead.
  useEffect(() => {
    const extensions: Extension[] = [
      phrases(),
      lineNumbers(),
      EditorState.readOnly.of(true),
      EditorView.editable.of(false),
      highlighting,
      languageOf(type),
      look(editorSize),
      EditorView.lineWrapping,
      secret && hidden ? hideSecrets(t.config.secret) : [],
    ];
    const { shown, end } = build(host.current!, props, split, extensions);
    view.current = shown;
    return end;
  }, [before, after, type, split, editorSize, beforeTitle, afterTitle, secret, hidden]);
  const choose = (next: boolean) => {
    setSplit(next);
    remember('diff.split', next);
  };
  return (
    <div className={cx('flex min-h-0 flex-col overflow-hidden rounded-lg border border-line bg-surface', className)}>
      <div className="flex flex-wrap items-center gap-x-3 gap-y-1 border-b border-line bg-sunken px-3 py-1.5 text-xs text-fg-2">
        <span className="min-w-0 wrap-anywhere">
          {beforeTitle} {beforeTitle && <span aria-hidden>→</span>} {afterTitle}
        </span>
        <span className="text-ok">+{added}</span>
        {beforeTitle && <span className="text-bad">−{removed}</span>}
        <span className="ml-auto flex">
          {secret && (
            <IconButton
              label={hidden ? t.config.secretsShow : t.config.secretsHide}
              icon={hidden ? Eye : EyeOff}
              className="size-6"
              onClick={() => setHidden(!hidden)}
            />
          )}
          {beforeTitle && (
            <>
              <IconButton data-key="[" label={t.editor.previousChange} icon={ChevronUp} className="size-6" onClick={() => goToPreviousChunk(view.current!)} />
              <IconButton data-key="]" label={t.editor.nextChange} icon={ChevronDown} className="size-6" onClick={() => goToNextChunk(view.current!)} />
            </>
          )}
        </span>
        <div hidden={!beforeTitle} role="radiogroup" aria-label={t.editor.diffView} className="flex gap-1">
          {([true, false] as const).map((value) => (
            <button
              key={String(value)}
              type="button"
              role="radio"
              aria-checked={split === value}
              onClick={() => choose(value)}
              className={cx('h-6 rounded px-2', split === value ? 'bg-surface font-medium text-fg shadow-sm' : 'hover:bg-hover')}
            >
              {value ? t.editor.split : t.editor.unified}
            </button>
          ))}
        </div>
      </div>
      {before === after && <p className="px-3 py-2 text-sm text-fg-2">{after.includes(maskToken) ? t.editor.sameMasked : t.editor.same}</p>}
      <div ref={host} className="min-h-0 flex-1 overflow-auto [&_.cm-mergeView]:h-full [&_.cm-gutters]:border-r-0 [&_.cm-gutters]:bg-transparent!" />
    </div>
  );
}
