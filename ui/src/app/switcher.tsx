import { Link, useLocation, useNavigate } from '@tanstack/react-router';
import { Check, ChevronsUpDown, Layers, Star } from 'lucide-react';
import { Popover } from 'radix-ui';
import { useState, type KeyboardEvent } from 'react';
import type { SystemNamespaceView } from '../api/generated';
import { useT } from '../i18n';
import { recall } from '../lib/persist';
import { useStore } from '../lib/store';
import { number } from '../lib/time';
import { cx } from '../ui/cx';
import { SearchInput } from '../ui/field';
import { linkLook } from '../ui/link';
import { moveFocus } from '../ui/picker';
import { chooseNamespace, useNamespaceName, useNamespaces } from './namespace';
import { useAddress, usePath } from './query';
import { extent, isList, pinned, useScope, type Extent } from './scope';

const shown = 200; // maximum number of listed namespaces; typing finds the rest

function arrange(all: SystemNamespaceView[], starred: string[], typed: string): SystemNamespaceView[] {
  const recent = recall<string[]>('ns.recent', []);
  const rank = (id: string) => (starred.includes(id) ? 0 : recent.includes(id) ? 1 + recent.indexOf(id) : id === 'public' ? 10 : 11);
  const wanted = typed.trim().toLowerCase();
  return all
    .filter((one) => !wanted || `${one.namespace} ${one.namespaceShowName}`.toLowerCase().includes(wanted))
    .sort((a, b) => rank(a.namespace) - rank(b.namespace) || a.namespaceShowName.localeCompare(b.namespaceShowName))
    .slice(0, shown);
}

// Returns a function that opens the current page in a namespace or, without an ID, in all namespaces.
function useReopen() {
  const { pathname } = useLocation();
  const { ns, group, name } = usePath();
  const [search, change] = useAddress();
  const navigate = useNavigate();
  return (id?: string) => {
    const area = /^\/ns\/[^/]+\/([^/]+)/.exec(pathname)?.[1];
    const list: string = `/ns/${encodeURIComponent(id ?? ns)}/${area}`;
    if (pathname === '/changes') change({ ns: id }, true);
    else if (pathname === '/timemachine') change({ namespace: id }, true);
    else if (isList(pathname)) void navigate({ to: list, search: { ...search, in: id ? undefined : 'all', page: undefined } });
    else if (!area || !id || id === ns) return;
    else if (group && (area === 'configs' || area === 'services'))
      void navigate({ to: `/ns/$ns/${area}/$group/$name`, params: { ns: id, group, name }, search: { tab: search.tab } });
    else void navigate({ to: list });
  };
}

const option = 'flex min-h-8 min-w-0 flex-1 items-center gap-2 rounded-md px-2 py-1 text-left text-sm -outline-offset-2';

/** The namespace selector. It keeps the open page, config or service. */
export function NamespaceSwitch() {
  const t = useT();
  const scope = useScope();
  const current = scope.shown === 'one' ? scope.ns : undefined;
  const names = { one: useNamespaceName(scope.ns), pinned: t.nav.pinned, all: t.nav.everywhere };
  const name = names[scope.shown];
  const { data = [] } = useNamespaces();
  const reopen = useReopen();
  const [open, setOpen] = useState(false);
  const [typed, setTyped] = useState('');
  const starred = useStore(pinned);

  const choose = (next: Extent, id?: string) => {
    setOpen(false);
    setTyped('');
    extent.set(next);
    if (id) chooseNamespace(id);
    reopen(id);
  };
  const star = (id: string) => pinned.set(starred.includes(id) ? starred.filter((one) => one !== id) : [...starred, id]);
  const list = arrange(data, starred, typed);
  // While the user types, a matching namespace takes precedence over "All namespaces".
  const wanted = typed.trim().toLowerCase();
  const wider = wanted && list.length ? [] : scope.offered.filter((one) => one !== 'one' && names[one].toLowerCase().includes(wanted));
  const chooseOnlyMatch = (event: KeyboardEvent) => {
    if (event.key !== 'Enter' || list.length + wider.length !== 1) return;
    event.preventDefault(); // the focus returns to the trigger, which the same key would press
    choose(wider[0] ?? 'one', list[0]?.namespace);
  };

  if (!scope.offered.includes('one'))
    return (
      <span title={t.nav.alwaysEverywhere} className="flex h-8 min-w-0 items-center gap-2 px-2.5 text-sm text-fg-2">
        <Layers size={15} aria-hidden className="shrink-0" />
        <span className="truncate">{name}</span>
      </span>
    );
  return (
    <Popover.Root open={open} onOpenChange={setOpen}>
      <Popover.Trigger asChild>
        <button
          type="button"
          aria-label={current ? t.nav.namespaceIs(name) : t.nav.extentIs(name)}
          className="flex h-8 max-w-56 min-w-0 items-center gap-2 rounded-md border border-line bg-surface px-2.5 text-sm hover:border-line-strong hover:bg-hover"
        >
          <Layers size={15} aria-hidden className="shrink-0 text-accent-text" />
          <span className="truncate font-medium">{name}</span>
          <ChevronsUpDown size={14} aria-hidden className="shrink-0 text-fg-3" />
        </button>
      </Popover.Trigger>
      <Popover.Portal>
        <Popover.Content
          align="start"
          sideOffset={4}
          collisionPadding={8}
          aria-label={t.nav.chooseNamespace}
          onKeyDown={moveFocus}
          className="z-50 flex max-h-[70vh] w-80 max-w-[92vw] flex-col rounded-lg border border-line bg-raised p-2 shadow-pop"
        >
          <SearchInput label={t.nav.findNamespace} value={typed} onChange={setTyped} onKeyDown={chooseOnlyMatch} />
          <ul className="mt-2 min-h-0 overflow-y-auto">
            {wider.map((one) => (
              <li key={one} className="flex rounded-md hover:bg-hover">
                <button type="button" data-option onClick={() => choose(one)} className={option}>
                  <Check size={15} aria-hidden className={cx('shrink-0', one === scope.shown ? 'text-accent-text' : 'invisible')} />
                  {names[one]}
                </button>
              </li>
            ))}
            {list.map((one) => (
              <li key={one.namespace} className="group flex items-center rounded-md hover:bg-hover">
                <button type="button" data-option onClick={() => choose('one', one.namespace)} className={option}>
                  <Check size={15} aria-hidden className={cx('shrink-0', one.namespace === current ? 'text-accent-text' : 'invisible')} />
                  <span className="min-w-0 flex-1">
                    <span className="block truncate">{one.namespaceShowName || one.namespace}</span>
                    {one.namespace !== one.namespaceShowName && <span className="block truncate font-mono text-xs text-fg-3">{one.namespace}</span>}
                  </span>
                  <span className="text-xs text-fg-3 tabular-nums">{number(one.configCount)}</span>
                </button>
                <button
                  type="button"
                  aria-pressed={starred.includes(one.namespace)}
                  aria-label={t.nav.star(one.namespaceShowName)}
                  onClick={() => star(one.namespace)}
                  className="flex size-7 items-center justify-center rounded-md text-fg-3 hover:text-fg"
                >
                  <Star size={14} aria-hidden fill={starred.includes(one.namespace) ? 'currentColor' : 'none'} />
                </button>
              </li>
            ))}
            {!list.length && !wider.length && <li className="px-2 py-3 text-sm text-fg-3">{t.states.noMatch}</li>}
          </ul>
          <Link to="/namespaces" onClick={() => setOpen(false)} className={cx(linkLook, 'mt-1 border-t border-line px-2 pt-2 text-sm')}>
            {t.nav.manageNamespaces}
          </Link>
        </Popover.Content>
      </Popover.Portal>
    </Popover.Root>
  );
}
