import { defaultKeymap, history, historyKeymap, indentWithTab } from '@codemirror/commands';
import { bracketMatching, foldGutter, foldKeymap, indentOnInput, indentUnit } from '@codemirror/language';
import { lintGutter, linter, nextDiagnostic, openLintPanel } from '@codemirror/lint';
import { unifiedMergeView } from '@codemirror/merge';
import { highlightSelectionMatches, openSearchPanel, searchKeymap } from '@codemirror/search';
import { Compartment, EditorState, Prec, type Extension } from '@codemirror/state';
import { drawSelection, EditorView, highlightActiveLine, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view';
import { useEffect, useImperativeHandle, useRef, type Ref } from 'react';
import { isValid } from '../../api/keys';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { restoreEndings, withLF } from '../../lib/endings';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { checkWithServer, lintLimit } from '../../lib/lint/check';
import type { Problem } from '../../lib/lint/found';
import { finding, highlightLine, lineStart } from './find';
import { highlighting, languageOf } from './languages';
import { look, quietChanges } from './look';
import { phrases } from './phrases';
import { hideSecrets, wholeMasks } from './secrets';

export interface EditorHandle {
  focus(): void;
  openSearch(): void;
  goTo(line: number, column: number): void;
  replace(text: string): void;
}

interface Props {
  value: string;
  type: string;
  label: string;
  readOnly?: boolean;
  /** Takes the focus after loading, unless the user has already moved to a field or a dialog. */
  autoFocus?: boolean;
  onChange?: (text: string) => void;
  onProblems?: (problems: Problem[]) => void;
  onCursor?: (line: number, column: number) => void;
  onSubmit?: () => void;
  /** The original text, for the change markers in the gutter. */
  original?: string | undefined;
  /** The label of the placeholder that hides secrets. If omitted, secrets are shown. */
  hidden?: string | undefined;
  /** A line to move the cursor to, counted from 1. A read-only editor also highlights it. */
  foundLine?: number | undefined;
  ref?: Ref<EditorHandle>;
}

function linting(type: string, words: Dictionary['lint'], report: (problems: Problem[]) => void): Extension {
  return [
    lintGutter(),
    linter(
      async (view) => {
        const text = view.state.doc.toString();
        const problems = text.length > lintLimit ? [] : await checkWithServer(type, text, isValid);
        report(problems);
        return problems.map(({ from, to, severity, code, params }) => ({
          from: Math.min(from, text.length),
          to: Math.min(Math.max(to, from), text.length),
          severity,
          message: words[code](params ?? {}),
        }));
      },
      { delay: 300 },
    ),
  ];
}

// Lets the editor insert text that is typed over a selection. The browser would wrap the text in an element with an
// inline style, which the content security policy blocks.
const plainReplacing = EditorView.domEventHandlers({
  beforeinput(event, view) {
    if (event.inputType !== 'insertText' || event.data === null || view.composing || view.state.readOnly || view.state.selection.main.empty) return false;
    event.preventDefault();
    view.dispatch(view.state.replaceSelection(event.data), { userEvent: 'input.type', scrollIntoView: true });
    return true;
  },
});

function position(state: EditorState): [number, number] {
  const head = state.selection.main.head;
  const line = state.doc.lineAt(head);
  return [line.number, head - line.from + 1];
}

/** The config editor. Pressing Escape and then Tab moves the focus out of it. */
export default function Editor({ value, type, label, readOnly, autoFocus, onChange, onProblems, onCursor, onSubmit, original, hidden, foundLine, ref }: Props) {
  const t = useT();
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(undefined);
  const calls = useRef({ onChange, onProblems, onCursor, onSubmit });
  calls.current = { onChange, onProblems, onCursor, onSubmit };
  const parts = useRef({
    language: new Compartment(),
    lint: new Compartment(),
    look: new Compartment(),
    wrap: new Compartment(),
    compare: new Compartment(),
    secrets: new Compartment(),
    found: new Compartment(),
  });
  const told = useRef<string[]>([]); // texts passed to onChange that have not yet returned as the value prop
  const given = useRef(value);
  const source = useRef(value); // the last value that did not come from the editor; edits keep its line endings
  const { wrap, editorSize } = useStore(settings);
  const compare = original !== undefined;

  const lint = () => (readOnly ? [] : linting(type, t.lint, (problems) => calls.current.onProblems?.(problems)));
  const gutter = () =>
    original === undefined
      ? []
      : [
          Prec.highest(quietChanges),
          unifiedMergeView({ original, mergeControls: false, highlightChanges: false, syntaxHighlightDeletions: false, allowInlineDiffs: false, gutter: true }),
        ];

  // biome-ignore lint/correctness/useExhaustiveDependencies: the view is created once, and the effects below reconfigure it.
  useEffect(() => {
    const { language, lint: lintPart, look: lookPart, wrap: wrapPart, compare: comparePart } = parts.current;
    const editor = new EditorView({
      parent: host.current!,
      state: EditorState.create({
        doc: value,
        extensions: [
          phrases(),
          lineNumbers(),
          foldGutter(),
          highlightSpecialChars(),
          plainReplacing,
          history(),
          drawSelection(),
          indentOnInput(),
          indentUnit.of('  '),
          bracketMatching(),
          highlightSelectionMatches(),
          finding,
          parts.current.found.of([]),
          readOnly ? [EditorState.readOnly.of(true)] : [highlightActiveLine(), wholeMasks],
          EditorState.allowMultipleSelections.of(true),
          keymap.of([
            {
              key: 'Mod-s',
              preventDefault: true,
              run: () => {
                calls.current.onSubmit?.();
                return true;
              },
            },
            { key: 'F8', run: nextDiagnostic },
            { key: 'Mod-Shift-m', run: openLintPanel },
            ...searchKeymap,
            ...historyKeymap,
            ...foldKeymap,
            ...defaultKeymap,
            indentWithTab,
          ]),
          highlighting,
          language.of(languageOf(type)),
          lintPart.of(lint()),
          lookPart.of(look(editorSize)),
          wrapPart.of(wrap ? EditorView.lineWrapping : []),
          comparePart.of(gutter()),
          parts.current.secrets.of(hidden ? hideSecrets(hidden) : []),
          EditorView.contentAttributes.of({ 'aria-label': readOnly ? label : `${label}. ${t.editor.leave}`, tabindex: '0' }),
          EditorView.updateListener.of((update) => {
            if (update.docChanged && calls.current.onChange) {
              const text = restoreEndings(source.current, update.state.doc.toString());
              told.current.push(text);
              calls.current.onChange(text);
            }
            if (update.selectionSet || update.docChanged) calls.current.onCursor?.(...position(update.state));
          }),
        ],
      }),
    });
    view.current = editor;
    if (autoFocus && !document.activeElement?.closest('input, textarea, select, [role=dialog]')) editor.focus();
    return () => editor.destroy();
  }, [readOnly]);

  // A value that the editor itself reported may be older than the latest typing, so only an external value replaces
  // the text.
  useEffect(() => {
    const editor = view.current!;
    const back = told.current.lastIndexOf(value);
    const changed = given.current !== value;
    given.current = value;
    if (back >= 0) {
      told.current.splice(0, back + 1);
    } else if (changed) {
      source.current = value;
      if (editor.state.doc.toString() === withLF(value)) return;
      editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: value } });
      told.current = [];
    }
  });
  // biome-ignore lint/correctness/useExhaustiveDependencies: lint is recreated on every render, so its inputs are listed instead.
  useEffect(
    () => view.current!.dispatch({ effects: [parts.current.language.reconfigure(languageOf(type)), parts.current.lint.reconfigure(lint())] }),
    [type, t],
  );
  useEffect(
    () =>
      view.current!.dispatch({
        effects: [parts.current.look.reconfigure(look(editorSize)), parts.current.wrap.reconfigure(wrap ? EditorView.lineWrapping : [])],
      }),
    [wrap, editorSize],
  );
  // biome-ignore lint/correctness/useExhaustiveDependencies: gutter is recreated on every render, so its inputs are listed instead.
  useEffect(() => view.current!.dispatch({ effects: parts.current.compare.reconfigure(gutter()) }), [compare, original]);

  useEffect(() => view.current!.dispatch({ effects: parts.current.secrets.reconfigure(hidden ? hideSecrets(hidden) : []) }), [hidden]);

  useEffect(() => {
    const editor = view.current!;
    editor.dispatch({ effects: parts.current.found.reconfigure(foundLine && readOnly ? highlightLine(foundLine) : []) });
    if (!foundLine) return;
    const anchor = lineStart(editor.state, foundLine);
    editor.dispatch({ selection: { anchor }, effects: EditorView.scrollIntoView(anchor, { y: 'center' }) });
  }, [foundLine, readOnly]);

  useImperativeHandle(ref, () => ({
    openSearch: () => void openSearchPanel(view.current!),
    focus: () => view.current?.focus(),
    goTo: (line, column) => {
      const editor = view.current!;
      const row = editor.state.doc.line(Math.min(line, editor.state.doc.lines));
      editor.dispatch({ selection: { anchor: Math.min(row.from + column - 1, row.to) }, scrollIntoView: true });
      editor.focus();
    },
    replace: (text) => {
      const editor = view.current!;
      editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: text } });
    },
  }));

  return <div ref={host} className="h-full min-h-0 overflow-hidden" />;
}
