import { useNavigate } from '@tanstack/react-router';
import { useLayoutEffect, useRef } from 'react';
import { useT } from '../i18n';
import type { Dictionary } from '../i18n/dictionary';
import { neighbour } from '../lib/rows';
import { change, settings } from '../lib/settings';
import { createStore, useStore } from '../lib/store';
import { Dialog } from '../ui/dialog';
import { placesOf, type Entry } from './nav';
import { Palette } from './palette';

const shown = createStore<'' | 'palette' | 'help'>('');

export const openPalette = () => shown.set('palette');
export const openHelp = () => shown.set('help');

const typing = (target: EventTarget | null) => target instanceof HTMLElement && (target.isContentEditable || /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName));

// Returns the topmost dialog, if any. Content beneath it receives no shortcuts.
const onTop = () => [...document.querySelectorAll('[role=dialog], [role=alertdialog]')].at(-1);

// Reports whether the target is in a menu or list box, where letter keys are used for type-ahead.
const choosing = (target: EventTarget | null) => target instanceof Element && Boolean(target.closest('[role=menu], [role=listbox]'));

/** Activates the visible button, link, tab or menu trigger whose data-key equals the key. */
function press(event: KeyboardEvent): void {
  const found = [...(onTop() ?? document).querySelectorAll<HTMLElement>('[data-key]')].find((one) => one.dataset.key === event.key && one.checkVisibility());
  if (!found) return;
  event.preventDefault(); // otherwise, the key is typed into the field that gets the focus
  const opens = found.getAttribute('aria-haspopup') === 'menu';
  if (opens || found.getAttribute('role') === 'tab') found.focus();
  if (opens) found.dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter', bubbles: true }));
  else found.click();
}

// Moves the focus to the next or previous row, or to the first row if no row has the focus.
function step(down: boolean): void {
  const row = document.activeElement?.closest('main tbody tr');
  const next = row ? neighbour(row, down) : document.querySelector<HTMLElement>('main tbody tr[tabindex]');
  next?.focus();
}

function single(event: KeyboardEvent): void {
  const { key } = event;
  if (onTop()) return press(event);
  switch (key) {
    case '?':
      return shown.set('help');
    case 'p':
      return change({ live: !settings.get().live });
    case 'j':
    case 'k':
      return step(key === 'j');
    case '/':
      event.preventDefault();
      return document.querySelector<HTMLInputElement>('main [data-filter]')?.focus();
    default:
      press(event);
  }
}

/** The global keyboard shortcuts. Single-character shortcuts can be disabled in the settings. */
export function Keys({ entries }: { entries: Entry[] }) {
  const state = useStore(shown);
  const navigate = useNavigate();
  const afterG = useRef(-Infinity); // a ref, because the listener is replaced whenever entries changes
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === 'k') {
        event.preventDefault();
        shown.set(shown.get() === 'palette' ? '' : 'palette');
        return;
      }
      const combined = (event.ctrlKey || event.metaKey || event.altKey) && !event.getModifierState('AltGraph');
      if (combined || event.defaultPrevented || typing(event.target) || choosing(event.target) || shown.get() || !settings.get().shortcuts) return;
      // Use the time of the key press, because a busy page may handle the event late.
      const went = !onTop() && event.timeStamp - afterG.current < 1000 && entries.flatMap(placesOf).find((item) => item.letter === event.key);
      afterG.current = event.key === 'g' ? event.timeStamp : -Infinity;
      if (went) void navigate({ to: went.to, search: went.search ?? {} });
      else single(event);
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, [entries, navigate]);
  const close = () => shown.set('');
  return (
    <>
      {state === 'palette' && <Palette entries={entries} onClose={close} />}
      {state === 'help' && <Help entries={entries} onClose={close} />}
    </>
  );
}

const combinations = (t: Dictionary): [string, string][] => [
  ['Ctrl K', t.keys.palette],
  ['Ctrl S', t.keys.publish],
  ['↑ ↓', t.keys.rows],
  ['→ ←', t.keys.unfold],
  ['Enter', t.keys.open],
  ['Esc', t.keys.close],
];

const singles = (t: Dictionary, entries: Entry[]): [string, string][] => [
  ['?', t.keys.help],
  ['/', t.keys.filter],
  ['j k', t.keys.rows],
  ['x', t.keys.select],
  ['Shift x', t.keys.selectTo],
  ['n', t.keys.create],
  ['e', t.keys.edit],
  ['h', t.keys.history],
  ['l', t.keys.listeners],
  ['c', t.keys.link],
  ['.', t.keys.more],
  ['[ ]', t.keys.changes],
  ['p', t.keys.pause],
  ['b', t.keys.fold],
  ...entries
    .flatMap(placesOf)
    .filter((item) => item.letter)
    .map((item): [string, string] => [`g ${item.letter}`, item.text]),
];

function Help({ entries, onClose }: { entries: Entry[]; onClose: () => void }) {
  const t = useT();
  const { shortcuts } = useStore(settings);
  const rows = [...combinations(t), ...(shortcuts ? singles(t, entries) : [])];
  return (
    <Dialog open onClose={onClose} title={t.nav.keys} {...(shortcuts ? {} : { description: t.keys.off })} size="medium">
      <dl className="gap-x-8 text-sm sm:columns-2">
        {rows.map(([key, text]) => (
          <div key={key} className="flex break-inside-avoid items-baseline gap-3 py-1">
            <dt className="w-16 shrink-0">
              <kbd className="rounded border border-line bg-sunken px-1.5 py-0.5 font-sans text-xs whitespace-nowrap">{key}</kbd>
            </dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}
