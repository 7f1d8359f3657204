import { RangeSetBuilder, type Extension, type Text } from '@codemirror/state';
import { Decoration, EditorView, MatchDecorator, ViewPlugin, WidgetType, type DecorationSet, type ViewUpdate } from '@codemirror/view';
import { maskToken } from '../../api/config';
import { secretsIn } from '../../lib/secrets';

class Hidden extends WidgetType {
  constructor(private readonly text: string) {
    super();
  }

  override eq(other: Hidden): boolean {
    return other.text === this.text;
  }

  toDOM(): HTMLElement {
    const element = document.createElement('span');
    element.className = 'cm-secret';
    element.textContent = '••••••••';
    element.title = this.text;
    return element;
  }

  override ignoreEvent(): boolean {
    return false;
  }
}

// Returns the start of the top-level key that encloses a position, because a parent key can make a value secret.
function blockStart(doc: Text, position: number): number {
  const maxLines = 1000;
  let line = doc.lineAt(position);
  for (let i = 0; i < maxLines && line.number > 1 && !/^[^\s#-]/.test(line.text); i++) line = doc.line(line.number - 1);
  return line.from;
}

function hide(view: EditorView, widget: Hidden): DecorationSet {
  const builder = new RangeSetBuilder<Decoration>();
  // In an editable view, the line with the cursor is unmasked, so that the user can see the input. The initial
  // position is excluded, because opening the editor must not show a secret on the first line.
  const typed = !view.state.readOnly && view.hasFocus && view.state.selection.main.head > 0 ? view.state.doc.lineAt(view.state.selection.main.head) : undefined;
  for (const { from, to } of view.visibleRanges) {
    const start = blockStart(view.state.doc, from);
    for (const secret of secretsIn(view.state.sliceDoc(start, view.state.doc.lineAt(to).to))) {
      if (start + secret.to < from) continue;
      if (!typed || start + secret.from < typed.from || start + secret.from > typed.to)
        builder.add(start + secret.from, start + secret.to, Decoration.replace({ widget }));
    }
  }
  return builder.finish();
}

/**
 * Selects the whole value if the user clicks a decoration, so that typing replaces the value. The second click of a
 * double click keeps that selection, although the first one has uncovered the text.
 */
function selectOnClick(selector: string) {
  let selected = false;
  return function mousedown(this: { decorations: DecorationSet }, event: MouseEvent, view: EditorView): boolean {
    if (event.detail === 2 && selected) return true;
    selected = false;
    const element = (event.target as Element).closest(selector);
    if (!element || event.button !== 0 || event.shiftKey || view.state.readOnly) return false;
    const at = view.posAtDOM(element);
    this.decorations.between(at, at, (from, to) => {
      const quotes = /^(["']).*\1$/.test(view.state.sliceDoc(from, to)) ? 1 : 0;
      view.dispatch({ selection: { anchor: from + quotes, head: to - quotes } });
      selected = true;
      return false;
    });
    view.focus();
    return selected;
  };
}

const maskMatcher = new MatchDecorator({ regexp: new RegExp(maskToken, 'g'), decoration: Decoration.mark({ class: 'cm-mask' }) });

/** Treats each of the server's masks as one character. A mask with a typo in it would be published as the secret. */
export const wholeMasks = ViewPlugin.define(
  (view) => ({
    decorations: maskMatcher.createDeco(view),
    update(update: ViewUpdate) {
      this.decorations = maskMatcher.updateDeco(update, this.decorations);
    },
  }),
  {
    decorations: (plugin) => plugin.decorations,
    provide: (plugin) => EditorView.atomicRanges.of((view) => view.plugin(plugin)?.decorations ?? Decoration.none),
    eventHandlers: { mousedown: selectOnClick('.cm-mask') },
  },
);

/** Displays dots over secret values. The document text is unchanged. */
export function hideSecrets(text: string): Extension {
  const widget = new Hidden(text);
  return ViewPlugin.fromClass(
    class {
      decorations: DecorationSet;

      constructor(view: EditorView) {
        this.decorations = hide(view, widget);
      }

      update(update: ViewUpdate) {
        if (update.docChanged || update.viewportChanged || update.selectionSet || update.focusChanged) this.decorations = hide(update.view, widget);
      }
    },
    { decorations: (plugin) => plugin.decorations, eventHandlers: { mousedown: selectOnClick('.cm-secret') } },
  );
}
