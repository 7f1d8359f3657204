import { Outlet, useLocation, useRouterState } from '@tanstack/react-router';
import { Menu as Bars, PanelLeftClose, PanelLeftOpen, X } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { useT } from '../i18n';
import { recall, remember } from '../lib/persist';
import { useStore } from '../lib/store';
import { IconButton } from '../ui/button';
import { cx } from '../ui/cx';
import { forgetErrors } from '../ui/toast';
import { Header } from './header';
import { Keys } from './keys';
import { locate, navigation } from './nav';
import { useNamespace, useNamespaces } from './namespace';
import { usePending } from './pending';
import { extent, useScope } from './scope';
import { useMe, useServer } from './server';
import { Entries, Views } from './sidebar';
import { Strips } from './strips';

function Drawer({ onClose, children }: { onClose: () => void; children: ReactNode }) {
  const t = useT();
  useEffect(() => {
    // Listen in the capture phase, before an open dialog handles the key, so that Escape closes only the dialog.
    const close = (event: KeyboardEvent) => event.key === 'Escape' && !document.querySelector('[role=dialog], [role=menu]') && onClose();
    addEventListener('keydown', close, true);
    return () => removeEventListener('keydown', close, true);
  }, [onClose]);
  return (
    <div className="fixed inset-0 z-40 lg:hidden">
      <div aria-hidden className="absolute inset-0 bg-(--backdrop)" onClick={onClose} />
      <nav aria-label={t.nav.label} className="absolute inset-y-0 left-0 flex w-72 max-w-[85vw] flex-col overflow-y-auto border-r border-line bg-surface p-2">
        <IconButton autoFocus label={t.common.close} icon={X} onClick={onClose} className="mb-1 self-end" />
        {children}
      </nav>
    </div>
  );
}

/** The layout around every page. */
export function Shell() {
  const t = useT();
  const me = useMe();
  const has = useServer();
  const ns = useNamespace();
  const [narrow, setNarrow] = useState(() => recall('nav.narrow', false));
  const [drawer, setDrawer] = useState(false);
  const { pathname } = useLocation();
  const { at, busy } = useRouterState({ select: (state) => ({ at: state.resolvedLocation?.href, busy: state.isLoading }), structuralSharing: true });
  const chosen = useStore(extent);
  const { shown } = useScope();
  const hasSeveralNamespaces = (useNamespaces().data?.length ?? 0) > 1;
  const everywhere = chosen === 'all' && shown === 'all' && hasSeveralNamespaces;
  const entries = navigation(t, me, has, { ns, selected: chosen === 'one' ? ns : undefined, everywhere }, usePending());
  const [path = pathname, query] = at?.split('?') ?? [];
  const { entry, view } = locate(entries, path, new URLSearchParams(query));
  useEffect(() => {
    setDrawer(false);
    forgetErrors();
  }, [pathname]);
  const fold = () => {
    remember('nav.narrow', !narrow);
    setNarrow(!narrow);
  };
  return (
    <div className="flex min-h-dvh flex-col">
      <button
        type="button"
        onClick={() => document.getElementById('main')?.focus()}
        className="fixed top-2 left-2 z-50 -translate-y-16 rounded-md bg-accent px-3 py-1.5 text-sm text-accent-fg focus:translate-y-0"
      >
        {t.nav.skip}
      </button>
      <Header toggle={<IconButton label={t.nav.open} icon={Bars} onClick={() => setDrawer(true)} aria-expanded={drawer} className="lg:hidden" />} />
      <div className="flex flex-1">
        <nav
          aria-label={t.nav.label}
          className={cx(
            'sticky top-12 hidden h-[calc(100dvh-3rem)] shrink-0 flex-col overflow-y-auto border-r border-line bg-surface p-2 lg:flex',
            narrow ? 'w-13' : 'w-52',
          )}
        >
          <Entries entries={entries} current={entry} narrow={narrow} />
          <IconButton
            data-key="b"
            label={narrow ? t.nav.unfold : t.nav.fold}
            icon={narrow ? PanelLeftOpen : PanelLeftClose}
            onClick={fold}
            className="ml-0.5"
          />
        </nav>
        {drawer && (
          <Drawer onClose={() => setDrawer(false)}>
            <Entries entries={entries} current={entry} narrow={false} onGo={() => setDrawer(false)} />
          </Drawer>
        )}
        <div className="flex min-w-0 flex-1 flex-col">
          {entry && view && entry.views.length > 1 && <Views views={entry.views} current={view} />}
          {/* data-at is the URL of the rendered page, which lags slightly behind the window's URL. */}
          <main id="main" tabIndex={-1} aria-busy={busy || undefined} data-at={at} className="min-w-0 flex-1 px-4 py-4 outline-none sm:px-6 sm:py-5">
            <Strips onOverview={view?.id === 'overview'} />
            <Outlet />
          </main>
        </div>
      </div>
      <Keys entries={entries} />
    </div>
  );
}
