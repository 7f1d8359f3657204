import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useNavigate } from '@tanstack/react-router';
import {
  Boxes,
  Cable,
  FileCog,
  FilePlus,
  FileText,
  Globe,
  Layers,
  Pause,
  Play,
  Replace,
  Settings,
  ShieldCheck,
  SunMoon,
  Trash2,
  Users,
  Workflow,
  type LucideIcon,
} from 'lucide-react';
import { useEffect, useRef, useState } from 'react';
import type { LiveHit } from '../api/generated';
import { search } from '../api/session';
import { useT } from '../i18n';
import { change, settings } from '../lib/settings';
import { handed } from '../pages/replace/link';
import { cx } from '../ui/cx';
import { Dialog } from '../ui/dialog';
import { SearchInput } from '../ui/field';
import { actionKeywords, distance, distances, hintFor, keywordsOf, withoutSecrets } from './finding';
import { placesOf, type Entry } from './nav';
import { useNamespace, useNamespaceNames } from './namespace';
import type { Search } from './query';
import { may, ownsSome, useMe, useServer } from './server';

interface Option {
  key: string;
  section: string;
  title: string;
  sub?: string;
  /** What to do on the page. It replaces sub and is never truncated. */
  hint?: string | undefined;
  icon: LucideIcon;
  run: () => void;
  keepsOpen?: boolean;
}

const icons: Record<LiveHit['kind'], LucideIcon> = {
  config: FileCog,
  content: FileText,
  service: Boxes,
  instance: Workflow,
  namespace: Layers,
  user: Users,
  deleted: Trash2,
  client: Cable,
};

function place(found: LiveHit): [to: string, search?: Search] {
  const ns = `/ns/${encodeURIComponent(found.namespaceId)}`;
  const [group, name] = [encodeURIComponent(found.groupName), encodeURIComponent(found.name)];
  switch (found.kind) {
    case 'config':
    case 'content':
      return [`${ns}/configs/${group}/${name}`, found.grayName ? { tab: 'gray' } : { line: found.line ? String(found.line) : undefined }];
    case 'service':
      return [`${ns}/services/${group}/${name}`];
    case 'instance':
      return [`${ns}/services/${group}/${name}`, { tab: 'instances' }];
    case 'deleted':
      return ['/changes', { ns: found.namespaceId, show: 'deleted', q: found.name }];
    case 'client':
      return [`${ns}/clients`, { view: 'listeners', q: found.detail }];
    case 'namespace':
      return [`${ns}/configs`];
    case 'user':
      return ['/access/users'];
  }
}

// The server truncates a long line around the match, which may remove the key that identifies a secret.
const maxSnippet = 100;
const maxQuery = 100; // bytes
const fitsQuery = (text: string) => new TextEncoder().encode(text).length <= maxQuery;

function snippetOf({ snippet, line }: LiveHit, named: (line: number) => string): string {
  if (!snippet || !settings.get().secrets) return snippet;
  return snippet.length > maxSnippet ? named(line) : withoutSecrets(snippet);
}

// Matches queries such as "restrict callers of orders", "limit who calls orders" and "谁能调用 orders".
const whoCalls = /(?:\bwho (?:may |can )?calls? |\bcallers of |谁.{0,2}调用)\s*([^\s?？]+)/i;

/** The command palette. It searches pages and resources in all namespaces, and config content on request. */
export function Palette({ entries: sidebar, onClose }: { entries: Entry[]; onClose: () => void }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const has = useServer();
  const me = useMe();
  const ns = useNamespace();
  const navigate = useNavigate();
  const [typed, setTyped] = useState('');
  const [asked, setAsked] = useState('');
  const [contentQuery, setContentQuery] = useState('');
  const [at, setAt] = useState(0);
  const list = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const timer = setTimeout(() => setAsked(typed.trim()), 120);
    return () => clearTimeout(timer);
  }, [typed]);
  const called = whoCalls.exec(asked)?.[1];
  const useFound = (text: string, kinds: string, wanted: boolean) => {
    const enabled = wanted && fitsQuery(text);
    const { data, isFetching, isError, refetch } = useQuery({
      queryKey: ['search', text, kinds, ns],
      queryFn: ({ signal }) => search(text, kinds, ns, signal),
      enabled,
      refetchOnWindowFocus: false,
      ...(!kinds && { placeholderData: keepPreviousData }),
    });
    return { items: (enabled && data?.items) || [], isFetching, isError, refetch, enabled };
  };
  // The slow searches use separate requests, so that they do not delay the name matches.
  const names = useFound(called ?? asked, '', asked !== '');
  const others = useFound(asked, 'deleted,client', asked.length > 2 && has.modules.config);
  const contents = useFound(contentQuery, 'content', contentQuery !== '');

  const wanted = typed.trim();
  const go =
    (to: string, filter: Search = {}) =>
    () =>
      void navigate({ to, search: filter });
  const pages = sidebar
    .flatMap((entry) => (wanted ? placesOf(entry) : entry.views).map((one) => ({ entry, one, far: distance(wanted, one.text, keywordsOf(one.id)) })))
    .filter(({ far }) => far < Infinity)
    .map((page) => ({ ...page, hint: hintFor(t, wanted, page.one.id) }))
    .sort((a, b) => a.far - b.far || (a.hint?.rank ?? Number.MAX_SAFE_INTEGER) - (b.hint?.rank ?? Number.MAX_SAFE_INTEGER))
    .map(({ entry, one, far, hint }) => ({
      key: one.id,
      section: t.palette.pages,
      title: one.text,
      ...(wanted && entry.text !== one.text && { sub: entry.text }),
      hint: hint?.text,
      icon: entry.icon,
      run: go(one.to, one.search),
      far,
    }));
  const things = (section: string, items: LiveHit[]): Option[] =>
    items.map((found, i) => {
      const addressed = found.kind === 'instance' || found.kind === 'client';
      const detail = addressed ? found.name : found.kind === 'deleted' ? t.palette.deleted : snippetOf(found, t.secrets.line) || found.detail;
      return {
        key: `${section}${i}`,
        section,
        title: addressed ? found.detail : found.name || found.namespaceId,
        sub: [
          found.kind === 'namespace' ? found.namespaceId : found.namespaceId && nameOf(found.namespaceId),
          found.groupName,
          found.grayName && t.gray.named(found.grayName),
          detail,
        ]
          .filter(Boolean)
          .join(' › '),
        icon: icons[found.kind],
        run: go(...place(found)),
      };
    });
  const { live } = settings.get();
  const action = (key: string, title: string, icon: LucideIcon, run: () => void): Option => ({ key, section: t.palette.actions, title, icon, run });
  const actions = [
    ...(may(me, ns, 'config', 'w') ? [action('new', `${t.configs.create} (${nameOf(ns)})`, FilePlus, go(`/ns/${encodeURIComponent(ns)}/configs/new`))] : []),
    ...(ownsSome(me) ? [action('approval', t.changeRequests.setUp, ShieldCheck, go('/namespaces', { approval: '*' }))] : []),
    action('settings', t.nav.settings, Settings, go('/settings')),
    action('live', live ? t.nav.pause : t.nav.resume, live ? Pause : Play, () => change({ live: !live })),
    ...(['light', 'dark', 'contrast'] as const).map((theme) => action(theme, `${t.nav.theme}: ${t.nav.themes[theme]}`, SunMoon, () => change({ theme }))),
    action('zh', `${t.nav.language}: 中文`, Globe, () => change({ language: 'zh' })),
    action('en', `${t.nav.language}: English`, Globe, () => change({ language: 'en' })),
  ].filter((one) => wanted && distance(wanted, one.title, actionKeywords[one.key]) < Infinity);
  const services = called ? names.items.filter((found) => found.kind === 'service') : [];
  const limits = things(t.intentions.title, services).map((one, i) => ({
    ...one,
    title: t.intentions.limit(one.title),
    icon: ShieldCheck,
    run: go(place(services[i]!)[0], { tab: 'callers' }),
  }));
  const named = [...names.items, ...others.items];
  const exact = named.filter((found) => !found.near);
  const found = exact.length ? things(t.palette.things, exact) : things(t.palette.near, named);
  // A whole word of a page title most likely means the page. A partial word more often belongs to a resource name.
  const meansPage = (pages[0]?.far ?? Infinity) <= distances.synonym || !exact.length;
  // This search skips secrets, so an empty result does not prove that the value is unused. Offer the value search
  // instead.
  const findValue = () => {
    handed.set(wanted);
    go('/keys')();
  };
  const waits = wanted !== asked || names.isFetching || others.isFetching;
  // A content search reads every config, so typing never starts one.
  const contentStatus = contents.isFetching ? t.common.loading : contents.isError ? t.palette.contentFailed : t.palette.noContent;
  const searchContent: Option = {
    key: 'content',
    section: t.palette.contents,
    title: contents.enabled ? contentStatus : t.palette.searchContent,
    icon: FileText,
    run: () => (contents.enabled ? void contents.refetch({ cancelRefetch: false }) : setContentQuery(wanted)),
    keepsOpen: true,
  };
  const offersContent = has.features.contentSearch && has.modules.config && wanted.length > 2 && fitsQuery(wanted) && !waits && !contents.items.length;
  const deeper =
    wanted.length > 2 && !waits && sidebar.some((entry) => entry.views.some((one) => one.id === 'keys'))
      ? [{ key: 'value', section: t.palette.contents, title: t.palette.findValue, sub: t.palette.secretsToo, icon: Replace, run: findValue }]
      : [];
  const entries: Option[] = [
    ...limits,
    ...(meansPage ? [...pages, ...actions, ...found] : [...found, ...pages, ...actions]),
    ...things(t.palette.contents, contents.items),
    ...(offersContent ? [searchContent] : []),
    ...deeper,
  ];
  const active = Math.min(at, entries.length - 1);

  const choose = (entry?: Option) => {
    if (!entry) return;
    if (!entry.keepsOpen) onClose();
    entry.run();
  };
  const onKeyDown = (event: React.KeyboardEvent) => {
    if (event.key === 'ArrowDown' || event.key === 'ArrowUp') {
      const next = (active + (event.key === 'ArrowDown' ? 1 : -1) + entries.length) % Math.max(1, entries.length);
      setAt(next);
      list.current?.querySelectorAll('[role=option]')[next]?.scrollIntoView({ block: 'nearest' });
      event.preventDefault();
    } else if (event.key === 'Enter') {
      choose(entries[active]);
      event.preventDefault();
    }
  };

  return (
    <Dialog open onClose={onClose} title={t.nav.search} size="medium">
      <SearchInput
        label={t.palette.placeholder}
        value={typed}
        autoFocus
        role="combobox"
        aria-expanded
        aria-controls="palette-list"
        aria-activedescendant={entries[active] ? `palette-${active}` : undefined}
        onKeyDown={onKeyDown}
        onChange={(text) => {
          setTyped(text);
          setContentQuery('');
          setAt(0);
        }}
      />
      <div ref={list} id="palette-list" role="listbox" aria-label={t.palette.results} className="-mx-2 max-h-[55vh] min-h-24 overflow-y-auto">
        {entries.map(({ key, section, title, sub, hint, icon: Icon }, i) => (
          <div key={key} role="presentation">
            {section !== entries[i - 1]?.section && (
              <p role="presentation" className="px-2 pt-2 pb-1 text-xs font-medium text-fg-3">
                {section}
              </p>
            )}
            {/* biome-ignore lint/a11y/useFocusableInteractive lint/a11y/useKeyWithClickEvents: the input keeps the focus and handles the keys. */}
            <div
              id={`palette-${i}`}
              role="option"
              aria-selected={i === active}
              onClick={() => choose(entries[i])}
              onMouseDown={(event) => event.preventDefault()}
              onMouseMove={() => i !== at && setAt(i)}
              className={cx('flex min-h-9 cursor-pointer items-center gap-2.5 rounded-md px-2 py-1', i === active && 'bg-selected')}
            >
              <Icon size={16} aria-hidden className="shrink-0 text-fg-3" />
              <span className="min-w-0 flex-1">
                <span className="block text-sm wrap-anywhere">{title}</span>
                {hint ? (
                  <span className="block text-xs text-fg-2">{hint}</span>
                ) : (
                  sub && <span className="line-clamp-2 text-xs wrap-anywhere text-fg-3">{sub}</span>
                )}
              </span>
            </div>
          </div>
        ))}
        {!entries.length && (
          <p className="px-2 py-6 text-center text-sm text-fg-3">{names.isFetching || others.isFetching ? t.common.loading : t.states.noMatch}</p>
        )}
      </div>
    </Dialog>
  );
}
