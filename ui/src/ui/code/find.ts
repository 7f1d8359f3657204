import { search } from '@codemirror/search';
import type { EditorState, Extension } from '@codemirror/state';
import { Decoration, EditorView, runScopeHandlers, ViewPlugin } from '@codemirror/view';

// The editor renders only the visible lines, so the browser's own search would miss most of a long text.
const captureFind = ViewPlugin.define((view) => {
  const onKey = (event: KeyboardEvent) => {
    if (event.defaultPrevented || !(event.ctrlKey || event.metaKey) || event.altKey || event.shiftKey || event.key.toLowerCase() !== 'f') return;
    const dialog = [...document.querySelectorAll('[role=dialog], [role=alertdialog]')].at(-1);
    if ((dialog && !dialog.contains(view.dom)) || view.scrollDOM.scrollHeight <= view.scrollDOM.clientHeight) return;
    if (runScopeHandlers(view, event, 'search-panel')) event.preventDefault();
  };
  addEventListener('keydown', onKey);
  return { destroy: () => removeEventListener('keydown', onKey) };
});

/** The search panel. For a text that scrolls, Ctrl F opens it even if the editor does not have the focus. */
export const finding: Extension = [search({ top: true, scrollToMatch: (range) => EditorView.scrollIntoView(range, { y: 'center' }) }), captureFind];

/** Returns the position at which a line starts. A line beyond the end means the last line. */
export const lineStart = ({ doc }: EditorState, line: number) => doc.line(Math.min(line, doc.lines)).from;

/** Highlights a line without selecting it, because the search panel would display a selected secret. */
export const highlightLine = (line: number) =>
  EditorView.decorations.compute(['doc'], (state) => Decoration.set(Decoration.line({ class: 'cm-foundLine' }).range(lineStart(state, line))));
